"""A change of the permissions in a cluster."""

from types import SimpleNamespace

import pytest

from agent.access import changes, plan
from agent.access.model import Pool
from agent.access.rights import read_rights
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.guests.settings import events


@pytest.fixture
def cluster(members, monkeypatch):
    monkeypatch.setattr(changes.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(changes, "local_node_name", lambda: members.name)
    monkeypatch.setattr(changes.router, "call_in_parallel", members._call_all)
    view = SimpleNamespace(online=members.online)
    monkeypatch.setattr(changes.crm_mon, "read_pacemaker", lambda: view)
    for name in ("node2", "node1"):
        members.use(name)
        changes.change_access(lambda config: config, "take over")
    pool = Pool(guests=("container/db",))
    changes.change_access(lambda config: plan.with_pool(config, "shop", pool), "create")
    return members


def test_another_member_applies_a_change_before_the_command_returns(cluster):
    cluster.use("node2")
    assert read_rights().pool_of("container-db") == "shop"


def test_without_quorum_no_guest_is_created_with_a_name_that_has_old_permissions(cluster):
    cluster.quorate = False
    with pytest.raises(SlipwayError, match="quorum"):
        with events.creating("container", "db", None, ClusterSnapshot()):
            pytest.fail("the guest was created")
