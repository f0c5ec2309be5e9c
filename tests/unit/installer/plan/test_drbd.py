"""The disk of a mirror in an answer file."""

import tomllib

import pytest

from agent.cluster.kit_tables import create_kit_tables
from agent.core.errors import SlipwayError
from installer.plan.formatting import format_installation_plan
from installer.plan.model import OfferMirrorDisk
from tests.unit.installer.plan.kit_samples import NOW, list_nodes
from tests.unit.installer.plan.member_samples import answer, plan

ENTRY = {"name": "mirror", "layout": "drbd", "disk-list": ["sdb"], "network": "10.9.0.0/24"}


def kit(nodes=2, ha=True):
    return tomllib.loads(create_kit_tables("lab", list_nodes(nodes), NOW, ha=ha)["node1"])[
        "cluster"
    ]


def test_the_disk_is_offered_to_the_mirror():
    made = plan(answer(ENTRY, cluster=kit()))
    assert OfferMirrorDisk(name="mirror", disk="/dev/sdb", network="10.9.0.0/24") in made.actions
    assert "give /dev/sdb to the mirror mirror" in format_installation_plan(made)


@pytest.mark.parametrize(
    "entry, cluster, reason",
    [
        ({}, {"ha": False}, "two members, and fencing"),
        ({"disk-list": ["sdb", "sdc"]}, {}, "exactly one disk"),
        ({"cephfs": True}, {}, "no meaning"),
        ({"network": "10.8.0.0/24"}, {}, "no address in the network"),
        ({"name": "local"}, {}, "own pool"),
    ],
)
def test_a_mirror_that_cannot_work_is_refused(entry, cluster, reason):
    with pytest.raises(SlipwayError, match=reason):
        plan(answer(ENTRY | entry, cluster=kit(**cluster)))
