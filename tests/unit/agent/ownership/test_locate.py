"""Finding a guest's node from node1 of three."""

from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker.crm_mon import ResourceState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError, TransientError
from agent.ownership import owner
from agent.ownership.keys import definition_copy_path

RESOURCES = f"""<resources><primitive id="db"><instance_attributes>
<nvpair name="config" value="{definition_copy_path("vm-db")}"/>
</instance_attributes></primitive></resources>"""


@pytest.fixture(autouse=True)
def cluster(monkeypatch):
    state = SimpleNamespace(claims={}, defined={"node1": (), "node2": ()}, resources=())

    def call(_operation, _request, node):
        if node not in state.defined:
            raise TransientError(f"{node} is down")
        return state.defined[node]

    def read_texts(_self):
        if state.claims is None:
            raise CommandFailed(("cibadmin",), 102, "")
        return {f"guest-{key}": f"{node}:1:{'0' * 64}::" for key, node in state.claims.items()}

    monkeypatch.setattr(owner.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(owner, "local_node_name", lambda: "node1")
    monkeypatch.setattr(owner, "list_members", lambda: {"node1", "node2", "node3"})
    monkeypatch.setattr(ClusterSnapshot, "texts", read_texts)
    monkeypatch.setattr(ClusterSnapshot, "get_section", lambda *_: ElementTree.XML(RESOURCES))
    monkeypatch.setattr(ClusterSnapshot, "status", None)
    monkeypatch.setattr(owner.crm_mon, "parse_resources", lambda _: state.resources)
    monkeypatch.setattr(owner, "list_local_keys", lambda _: state.defined["node1"])
    monkeypatch.setattr(owner.router, "call", call)
    return state


@pytest.mark.parametrize(
    ("claims", "defined", "kind", "expected"),
    [
        pytest.param({}, {}, None, "", id="unknown"),
        pytest.param(None, {"node1": ["vm-web"]}, None, "", id="no CIB"),
        pytest.param({"vm-web": "node3"}, {}, None, "node3", id="claimed"),
        pytest.param({"vm-web": "node3"}, {}, "container", "", id="other kind"),
        pytest.param({"vm-web": "node3"}, {"node1": ["vm-web"]}, None, "node3", id="replica"),
        pytest.param({"vm-web": "gone"}, {"node1": ["vm-web"]}, None, "node1", id="removed owner"),
        pytest.param({}, {"node1": ["vm-web"]}, None, "node1", id="new here"),
        pytest.param({}, {"node2": ["container-web"]}, None, "node2", id="new elsewhere"),
        pytest.param({"vm-web": "node2", "container-web": "node1"}, {}, None, "node1", id="twin"),
        pytest.param({"vm-web": "node2", "container-web": "node1"}, {}, "vm", "node2", id="kind"),
    ],
)
def test_locating(cluster, claims, defined, kind, expected):
    cluster.claims = claims
    cluster.defined |= defined
    assert owner.locate_guest("web", kind, ClusterSnapshot()) == expected


def test_a_name_on_two_other_members_is_ambiguous(cluster):
    cluster.claims = {"vm-web": "node2", "container-web": "node3"}
    with pytest.raises(SlipwayError, match="on node2 and node3"):
        owner.locate_guest("web", None, ClusterSnapshot())


def test_pacemakers_status_overrides_the_claim(cluster):
    cluster.claims = {"vm-db": "node2"}
    cluster.resources = [ResourceState("db", False, "stopped", "")]
    assert owner.locate_guest("db", None, ClusterSnapshot()) == "node2"
    cluster.resources = [ResourceState("db", True, "started", "node3")]
    assert owner.locate_guest("db", None, ClusterSnapshot()) == "node3"


def test_a_name_is_used_if_another_member_claims_or_defines_it(cluster):
    cluster.claims = {"vm-web": "node3", "container-own": "node1"}
    cluster.defined["node2"] = ["container-new"]
    owner.check_name_unused_elsewhere("own", ClusterSnapshot())
    for name, node in (("web", "node3"), ("new", "node2")):
        with pytest.raises(SlipwayError, match=f"already exists on {node}") as raised:
            owner.check_name_unused_elsewhere(name, ClusterSnapshot())
        assert raised.value.code == ErrorCode.CONFLICT
