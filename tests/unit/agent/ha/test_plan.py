"""Guests are put under HA, groups are made: the commands, and everything that is refused."""

from __future__ import annotations

from dataclasses import replace
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker.guard import plan_target_role
from agent.core.command_plan import format_plan
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.ha.model import HaGroup, HaResource, parse_ha_resources
from agent.ha.plan import (
    HaCandidate,
    HaClusterState,
    plan_ha_add,
    plan_ha_remove,
    plan_remove_group,
    plan_set_group,
)
from agent.ownership.keys import OwnershipClaim

ONE, TWO = "1" * 64, "2" * 64
PROD = HaGroup(name="prod", nodes={"node1": 300, "node3": 200}, restricted=False)
ONLY = HaGroup(name="only", nodes={"node1": 300, "node3": 200}, restricted=True)
HERE = HaClusterState(
    "node1",
    frozenset({"node1", "node2", "node3"}),
    groups={"prod": PROD, "only": ONLY},
    disks={"vm-web": frozenset({"node1"})},
)
WEB = HaCandidate("vm-web", OwnershipClaim("node1", (ONE,)))
LOCAL = replace(WEB, local=("vda (/dev/zvol/rpool/guests/web)",), copied=("vda",))
UNDER_HA = HaResource("vm-web", "prod", "started", failback=False, local=False)


def refusal(candidate: HaCandidate, situation: HaClusterState, group: str | None = None) -> str:
    with pytest.raises(SlipwayError) as error:
        plan_ha_add(candidate, group, situation, failback=False)
    return str(error.value)


@pytest.fixture
def cib(tmp_path):
    """Runs a plan's writes with Pacemaker's tools on a file, and returns the configuration."""
    (path := tmp_path / "cib.xml").write_text(run(["cibadmin", "--empty"]).stdout)

    def write(*commands):
        for each in commands:
            if each.argv[0] in ("cibadmin", "crm_attribute", "crm_resource"):
                run(each.argv, input=each.input or None, env={"CIB_file": str(path)})
        return ElementTree.parse(path).getroot()

    return write


def read_settings(root, path: str) -> dict[str, str]:
    return {each.get("name"): each.get("value") for each in root.iterfind(f".//{path}//nvpair")}


def test_a_machine_gets_a_resource_and_its_definition_is_the_copy(cib) -> None:
    root = cib(*(commands := plan_ha_add(WEB, None, HERE, failback=False)))
    assert (
        root.find(".//primitive[@id='vm-web'][@provider='slipway']").get("type") == "VirtualDomain"
    )
    assert {
        "config": "/var/lib/slipway/definitions/vm-web.xml",
        "migration_transport": "tls",
        "start_resources": "1",
        "resource-stickiness": "1000",
        "allow-migrate": "true",
        "migrate_options": "--p2p --unsafe --tunnelled",
    }.items() <= read_settings(root, "primitive").items()
    assert format_plan(commands).endswith("&& virsh undefine web --keep-nvram --keep-tpm")
    assert root.find(".//rsc_location") is None
    with pytest.raises(CommandFailed):
        cib(*commands)


@pytest.mark.parametrize("stopped", [True, False])
def test_a_guest_can_be_added_without_being_started(cib, stopped) -> None:
    root = cib(*plan_ha_add(WEB, None, HERE, failback=False, stopped=stopped))
    assert parse_ha_resources(root)["vm-web"].wanted == ("stopped" if stopped else "started")
    for _ in range(2):
        root = cib(plan_target_role("vm-web", started=stopped))
        assert parse_ha_resources(root)["vm-web"].wanted == ("started" if stopped else "stopped")


def test_a_group_is_one_rule_and_failback_is_asked_for(cib) -> None:
    root = cib(*plan_ha_add(WEB, "prod", HERE, failback=True))
    (rule,) = root.iterfind(".//rsc_location[@rsc='vm-web']/rule")
    assert rule.get("score-attribute") == rule[0].get("attribute") == "slipway-group-prod"
    assert rule[0].get("operation") == "defined"
    assert parse_ha_resources(root)["vm-web"] == replace(UNDER_HA, failback=True)


def test_all_changes_of_the_cib_are_one(cib) -> None:
    write, _undefine = plan_ha_add(WEB, "only", HERE, failback=False)
    (test,) = cib(write).iterfind(".//rule[@score='-INFINITY']/expression")
    assert (test.get("operation"), test.get("attribute")) == ("not_defined", "slipway-only-only")


@pytest.mark.parametrize("decided", [{}, {"no-quorum-policy": "stop", "migration-limit": "9"}])
def test_a_moment_without_quorum_stops_no_guest_unless_somebody_wants_it(cib, decided) -> None:
    root = cib(*plan_ha_add(WEB, None, replace(HERE, properties=decided), failback=False))
    wanted = {} if decided else {"no-quorum-policy": "freeze", "migration-limit": "2"}
    assert read_settings(root, "crm_config") == wanted


def test_a_container_is_started_with_patience(cib) -> None:
    candidate = HaCandidate("container-db", OwnershipClaim("node1", (ONE,)))
    (write,) = plan_ha_add(candidate, None, HERE, failback=False)
    root = cib(write)
    assert root.find(".//primitive[@type='lxc']//op[@name='start']").get("timeout") == "180s"
    assert read_settings(root, "primitive")["config"].endswith("/definitions/container-db.conf")


def test_no_ha_without_fencing() -> None:
    said = refusal(WEB, replace(HERE, why_off="fencing is off: switch it on"))
    assert "HA is off: fencing is off" in said and "two nodes at once" in said


def test_what_is_under_ha_already() -> None:
    said = refusal(WEB, replace(HERE, resources={"vm-web": UNDER_HA}))
    assert "vm web is already HA-managed" in said and "slipway ha set web" in said


def test_a_guest_that_nobody_knows_or_that_is_elsewhere() -> None:
    assert "the cluster knows no vm web" in refusal(replace(WEB, claim=None), HERE)
    elsewhere = replace(WEB, claim=OwnershipClaim("node2", (ONE,)))
    assert "vm web belongs to node2" in refusal(elsewhere, HERE)


def test_a_definition_that_others_do_not_have_yet() -> None:
    said = refusal(replace(WEB, claim=OwnershipClaim("node1", (ONE, TWO))), HERE)
    assert "still being sent" in said


def test_what_ties_a_machine_to_its_node() -> None:
    said = refusal(replace(WEB, ties=("it has the snapshot before",)), HERE)
    assert "cannot move to another node: it has the snapshot before" in said


def test_groups_must_exist_and_failback_needs_one() -> None:
    assert "there is no group test" in refusal(WEB, HERE, "test")
    with pytest.raises(SlipwayError, match="--failback requires an HA group"):
        plan_ha_add(WEB, None, HERE, failback=True)


def test_local_disks_need_replicas_wherever_the_guest_may_start() -> None:
    said = refusal(LOCAL, HERE, "prod")
    assert "no replica on node2, node3: vda (/dev/zvol/rpool/guests/web)" in said
    assert "slipway replicate create web node2 node3" in said
    assert "no replica on node3" in refusal(LOCAL, HERE, "only")
    some = replace(HERE, disks={"vm-web": frozenset({"node1", "node3"})})
    assert "no replica on node2" in refusal(LOCAL, some, "prod")
    said = format_plan(plan_ha_add(LOCAL, "only", some, failback=False))
    assert '"migrate_options" value="--p2p --unsafe --copy-storage-all --migrate-disks vda"' in said
    assert '"migrateuri" value="tcp://%n"' in said


def test_a_guest_leaves_ha_and_goes_on(cib) -> None:
    for each in (WEB, replace(WEB, key="vm-web2")):
        cib(*plan_ha_add(each, "only", HERE, failback=False))
    there = replace(HERE, resources={"vm-web": UNDER_HA})
    done = plan_ha_remove("vm-web", there, node="node1", copied=True)
    define, keep, delete = done.begin
    assert str(define) == "virsh define /var/lib/slipway/definitions/vm-web.xml"
    assert read_settings(cib(keep), "crm_config")["stop-orphan-resources"] == "false"
    assert {x.get("rsc") for x in cib(delete).iter("rsc_location")} == {"vm-web2"}
    assert list(parse_ha_resources(cib())) == ["vm-web2"]
    refresh, usual = done.finish
    assert str(refresh) == "crm_resource --refresh --resource vm-web" and keep.undo == usual.argv
    assert "stop-orphan-resources" not in read_settings(cib(usual), "crm_config")


def test_a_vm_that_is_named_like_an_id_is_undefined_by_its_uuid():
    uuid = "8f1c3c52-52c1-4b0e-9d53-0d5c4f0c7a11"
    _, added = plan_ha_add(replace(WEB, key="vm-7", uuid=uuid), None, HERE, failback=False)
    there = replace(HERE, resources={"vm-7": UNDER_HA})
    define, *_ = plan_ha_remove("vm-7", there, node=None, copied=True, uuid=uuid).begin
    assert added.argv == define.undo == ("virsh", "undefine", uuid, "--keep-nvram", "--keep-tpm")


def test_what_is_not_taken_out_of_ha() -> None:
    there = replace(HERE, resources={"vm-web": UNDER_HA})
    for situation, node, copied, words in (
        (HERE, "node1", True, "vm web is not HA-managed"),
        (there, "node2", True, "vm web runs on node2"),
        (there, None, False, "has no copy"),
    ):
        with pytest.raises(SlipwayError, match=words):
            plan_ha_remove("vm-web", situation, node=node, copied=copied)


def test_a_group_is_an_attribute_of_its_nodes() -> None:
    said = format_plan(plan_set_group(PROD, replace(HERE, groups={})))
    assert "node attribute node1 slipway-group-prod=300" in said
    changed = PROD.model_copy(update={"nodes": {"node2": 100}})
    lines = format_plan(plan_set_group(changed, HERE)).splitlines()[3:-2]
    assert [line.partition("attribute ")[2] for line in lines] == [
        "node1 slipway-group-prod=",
        "node3 slipway-group-prod=",
        "node2 slipway-group-prod=100",
    ]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"name": "Prod"}, "cannot be called 'Prod'"),
        ({"nodes": {}}, "a group needs at least one node"),
        ({"nodes": {"node9": 1}}, "not a member of the cluster: node9"),
        ({"nodes": {"node1": 0}}, "the priority of node1 is 0"),
        ({"nodes": {"node1": 1000}}, "the priority of node1 is 1000"),
    ],
)
def test_groups_that_cannot_work(change: dict[str, object], words: str) -> None:
    with pytest.raises(SlipwayError, match=words):
        plan_set_group(PROD.model_copy(update=change), HERE)


def test_a_group_with_guests_stays_what_it_is() -> None:
    used = replace(HERE, resources={"vm-web": UNDER_HA})
    with pytest.raises(SlipwayError, match="cannot become restricted while it has guests"):
        plan_set_group(PROD.model_copy(update={"restricted": True}), used)
    with pytest.raises(SlipwayError, match="the group prod has guests: web"):
        plan_remove_group("prod", used)
    plan_set_group(PROD.model_copy(update={"nodes": {"node1": 1}}), used)


def test_a_group_does_not_get_a_node_without_the_replica_of_its_guest() -> None:
    local = replace(UNDER_HA, group="only", local=True)
    disks = {"vm-web": frozenset({"node1", "node3"})}
    used = replace(HERE, resources={"vm-web": local}, disks=disks)
    # Whichever member is asked, the one without the disks too.
    for own in ("node1", "node2"):
        asked = replace(used, own=own)
        with pytest.raises(SlipwayError, match="no replica on node2"):
            plan_set_group(ONLY.model_copy(update={"nodes": {"node1": 1, "node2": 2}}), asked)
        plan_set_group(ONLY, asked)


def test_a_group_without_guests_goes() -> None:
    said = format_plan(plan_remove_group("only", HERE))
    assert "node1 slipway-only-only=\n" in said and "node3 slipway-only-only=\n" in said
    with pytest.raises(SlipwayError, match="there is no group test"):
        plan_remove_group("test", HERE)
