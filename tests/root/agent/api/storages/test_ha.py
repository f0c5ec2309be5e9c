"""HA resources and groups. The planners are real, and their results replace Pacemaker's state."""

from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from xml.etree.ElementTree import XML

import pytest

from agent.api.ha import state
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.files import write_atomically
from agent.core.operation import Plan
from agent.ha import operations, plan, query
from agent.ha.model import HaOverview, HaResource, _shown
from agent.ha.placement import operations as placement
from agent.ownership.keys import OwnershipClaim
from agent.ownership.query import HA_MARKER_DIR, list_ha_markers
from tests.root.agent.api.storages.conftest import MAIL, WEB, give_pool

pytestmark = pytest.mark.usefixtures("node")
GROUPS, RESOURCES = "/cluster/ha/groups", "/cluster/ha/resources"
RULES = "/cluster/ha/rules"
CLAIM = OwnershipClaim("node1", ("1" * 64,))
ANSIBLE = {"comment": "", "max_relocate": 1, "max_restart": 1, "state": "started"}


@pytest.fixture
def cluster(monkeypatch):
    now = plan.HaClusterState("node1", frozenset({"node1", "node2"}))
    commands = []

    def follow(name, effect):
        real = getattr(plan, name)

        def planned(*words, **options):
            result = real(*words, **options)
            effect(*words, **options)
            return result

        monkeypatch.setattr(plan, name, planned)

    def add(guest, group, _now, *, failback, stopped, max_restarts, version):
        wanted = "stopped" if stopped else "started"
        now.resources[guest.key] = HaResource(
            guest.key, group, wanted, failback, False, max_restarts
        )

    def read_overview(*_):
        guests = [_shown(key, each, None) for key, each in now.resources.items()]
        return HaOverview(enabled=True, why_off="", guests=guests, groups=now.groups.values())

    follow("plan_ha_add", add)
    follow("plan_ha_change", lambda key, new, _: now.resources.update({key: new}))
    follow("plan_ha_remove", lambda key, *_, **__: now.resources.pop(key))
    follow("plan_set_group", lambda group, _: now.groups.update({group.name: group}))
    follow("plan_remove_group", lambda name, _: now.groups.pop(name))
    for module, name, value in (
        (state, "local_daemons", SimpleNamespace(is_cluster_configured=lambda: True)),
        (query, "read_ha_cluster_state", lambda *_: replace(now, groups=dict(now.groups))),
        (query, "read_ha_overview", read_overview),
        (query, "read_ha_candidate", lambda name, _: plan.HaCandidate(f"vm-{name}", CLAIM)),
        (query, "find_guest_claim", lambda name, _: (f"vm-{name}", CLAIM)),
        (ClusterSnapshot, "status", XML("<status/>")),
        (query, "read_placement", lambda *_: None),
        (query, "locate_if_responding", lambda *_: ""),
        (operations.definitions, "read_copy_digest", {"vm-web": ""}.get),
        (operations, "lock_ha_configuration", lambda *_, **__: nullcontext()),
        (operations, "apply_plan", lambda steps, **_: commands.extend(map(str, steps)) or Plan()),
        (operations, "change_in_one_write", lambda _name, _guest, change, _cluster: change(False)),
        (operations, "publish", lambda *_: None),
        (ClusterSnapshot, "texts", lambda _: {}),
        (operations, "read_ha_network_needs", lambda _: ()),
        (operations, "check_networks_on_members", lambda *_: None),
        (operations.handover, "send_firmware_to_members", lambda *_: None),
        (operations.handover, "refresh_copy_before_ha_removal", lambda *_: None),
    ):
        monkeypatch.setattr(module, name, value)
    return SimpleNamespace(groups=now.groups, resources=now.resources, commands=commands)


def test_a_standalone_node_has_no_resources(api):
    assert api.get(RESOURCES).data == api.get(GROUPS).data == []
    assert api.get(f"{RESOURCES}/vm:{WEB}").message.startswith("no such resource")
    assert api.get("/cluster/ha/status/manager_status").data["quorum"]["quorate"] == 1
    assert [each["status"] for each in api.get("/cluster/ha/status/current").data] == ["OK"]


def test_a_group_is_read_back_as_it_was_written(api, cluster):
    values = {"group": "prod", "nodes": "node2,node1:5", "nofailback": 0, "comment": "<a> & 'b'"}
    assert api.post(GROUPS, values, restricted=1, type="group").data is None
    assert api.get(GROUPS).data == [{**values, "restricted": 1, "type": "group"}]
    assert cluster.groups["prod"].nodes == {"node2": 1, "node1": 6}
    assert "already exists" in api.post(GROUPS, values).message
    assert list(api.put(f"{GROUPS}/prod", nodes="node1:1000").errors) == ["nodes"]
    cluster.groups["prod"] = cluster.groups["prod"].model_copy(update={"nodes": {"node1": 7}})
    assert api.get(f"{GROUPS}/prod").data["nodes"] == "node1:7"
    assert api.delete(f"{GROUPS}/prod").data is None
    assert api.get(f"{GROUPS}/prod").message.startswith("no such ha group")


def test_a_removed_guest_loses_its_marker_before_the_reconciler_runs(api, cluster):
    assert api.post(RESOURCES, sid=WEB).data is None
    write_atomically(HA_MARKER_DIR / "vm-web", "")
    operations.remove_ha_guest(operations.HaGuestRequest(guest="web", dry_run=True))
    assert list_ha_markers() == {"vm-web"}
    assert api.post(RESOURCES, sid=WEB).data is None
    assert api.delete(f"{RESOURCES}/{WEB}").data is None
    assert not list_ha_markers()


def test_a_resource_is_added_changed_and_removed(api, cluster):
    path = f"{RESOURCES}/{WEB}"
    assert api.post(GROUPS, group="prod", nodes="node1:200,node2:100").data is None
    assert list(api.post(RESOURCES, sid=f"ct:{WEB}").errors) == ["sid"]
    assert api.post(RESOURCES, ANSIBLE, sid=WEB, group="prod").data is None
    assert api.get(RESOURCES).data == [{**ANSIBLE, "sid": "vm:101", "type": "vm", "group": "prod"}]
    assert '"migration-threshold" value="2"' in str(cluster.commands)
    assert cluster.resources["vm-web"].failback
    assert api.put(f"{GROUPS}/prod", nofailback=1).data is None
    assert not cluster.resources["vm-web"].failback
    assert api.put(path, state="disabled", comment="a", delete="group,max_restart").data is None
    assert "constraint delete vm-web-group" in cluster.commands[-4]
    assert cluster.commands[-3].endswith("meta vm-web target-role=Stopped migration-threshold=")
    read = {"sid": "vm:101", "type": "vm", "state": "disabled", "comment": "a", "max_relocate": 1}
    assert api.get(path).data == read
    assert list(api.put(path, state="ignored").errors) == ["state"]
    assert api.delete(f"{RESOURCES}/vm:{WEB}").data is None and cluster.resources == {}


def test_a_pools_user_manages_only_the_pools_resources(api, cluster):
    shop = api.as_caller(give_pool("shop", "nobody", "web"))
    office = api.as_caller(give_pool("office", "daemon", "mail"))
    assert shop.post(RESOURCES, sid=WEB, comment="ours").data is None
    assert shop.put(f"{RESOURCES}/{WEB}", state="stopped").data is None
    assert shop.post(GROUPS, group="prod", nodes="node1").status == 403
    assert office.get(RESOURCES).data == []
    assert office.post(RESOURCES, sid=WEB).status == 403
    assert office.delete(f"{RESOURCES}/{WEB}").status == 500 and cluster.resources


def test_a_rule_of_resource_affinity(api, monkeypatch):
    monkeypatch.setattr(placement, "require_corosync_conf", lambda: None)
    kind = {"type": "resource-affinity"}
    values = {"rule": "Far_1", "resources": f"ct:{MAIL},vm:{WEB}", "affinity": "negative"} | kind
    assert api.post(RULES, values, comment="<a>").data is None
    (found,) = api.get(RULES, resource=WEB).data
    assert found.items() >= (values | {"comment": "<a>"}).items()
    assert api.get(RULES, type="node-affinity").data == []
    assert "already defined" in api.post(RULES, values).message
    assert "kept apart" in api.post(RULES, values | {"rule": "b", "affinity": "positive"}).message
    path = f"{RULES}/Far_1"
    assert list(api.put(path, kind, resources="vm:999").errors) == ["resources"]
    api.put(path, kind, disable=1, delete="comment", digest=found["digest"])
    assert api.get(path).data.keys() ^ found.keys() == {"disable", "comment"}
    assert list(api.put(path, kind, digest=found["digest"]).errors) == ["digest"]
    api.delete(path)
    assert api.get(path).message.startswith("no such ha rule")


def test_a_rule_of_node_affinity_is_a_group(api, cluster):
    kind, path = {"type": "node-affinity"}, f"{RULES}/left"
    values = {"rule": "left", "resources": f"vm:{WEB}", "nodes": "node1:2,node2"} | kind
    assert "not HA-managed" in api.post(RULES, values).errors["resources"]
    api.post(RESOURCES, sid=WEB)
    api.post(RULES, values)
    assert api.get(path).data.items() >= (values | {"strict": 0}).items()
    assert "node9" in api.put(path, kind, strict=1, nodes="node9").message
    api.put(path, kind, strict=1)
    assert cluster.groups["left"].restricted and cluster.resources["vm-web"].group == "left"
    api.delete(path)
    assert not cluster.groups and cluster.resources["vm-web"].group is None


def test_the_state_started_retries_a_guest_that_could_start_nowhere(api, cluster, monkeypatch):
    history = '<resource_history id="vm-web" migration-threshold="2" fail-count="1000000"/>'
    status = XML(f"<status><node_history><node>{history}</node></node_history></status>")
    monkeypatch.setattr(ClusterSnapshot, "status", status)
    assert api.post(RESOURCES, sid=WEB).data is None
    assert api.put(f"{RESOURCES}/{WEB}", max_restart=3).data is None
    assert "--cleanup" not in str(cluster.commands)
    assert api.put(f"{RESOURCES}/{WEB}", state="started").data is None
    assert cluster.commands[-1] == "crm_resource --cleanup --resource vm-web"
