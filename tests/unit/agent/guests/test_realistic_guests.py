"""Each realistic definition goes through the planners that move a guest to another node."""

from dataclasses import replace
from types import SimpleNamespace
from xml.etree.ElementTree import Element

import pytest

from agent.cluster.pacemaker.crm_mon import NodeState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import format_plan
from agent.core.errors import SlipwayError
from agent.guest_model.lxc.model import ContainerMetadata
from agent.guests.vm.migration import plan as migration
from agent.guests.vm.migration import query as migration_query
from agent.guests.vm.migration.query import read_migrating_guest
from agent.ha import plan as ha_plan
from agent.ha import query as ha
from agent.ha.model import HaResource
from agent.lifecycle.maintenance import query as maintenance
from agent.network.guest_networks.needs import NodeNetworks
from agent.node import hypervisor
from agent.ownership import query as definitions
from agent.ownership.keys import OwnershipClaim
from agent.ownership.replication_records import Divergence, select_divergence_record
from tests.unit.agent.guest_model.samples import CONTAINER, STORAGES, VMS

MEMBERS = frozenset({"node1", "node2"})
CLUSTER = migration.MigrationMembers(
    "node1", MEMBERS, {name: NodeState(name, True, False, False, False) for name in MEMBERS}
)
TARGET = migration.MigrationTarget(pools=frozenset({"local", "local-zfs"}))
TEXTS = {f"vm-{name}": vm.xml for name, vm in VMS.items()} | {"container-mounts": CONTAINER.text}
# What ties each guest to its node.
TIES = {
    "windows11": (),
    "several-disks": (),
    "cloud-image": ("cloud-image-seed.iso",),
    "linked-clone": ("template.qcow2",),
    "lun": ("LUN sda",),
    "passthrough": (
        "PCI 0000:3b:00.0",
        "PCI 0000:5e:02.1",
        "USB",
        "/srv/media",
        "hugepages",
        "pin",
    ),
}
PLUGGED = "<disk><source file='/var/lib/libvirt/images/extra'/><target dev='vdz'/></disk></devices>"


@pytest.fixture
def node(monkeypatch):
    """All guests are defined on node1. running: the XML of the VMs that run."""
    here = SimpleNamespace(running={name: vm.xml for name, vm in VMS.items()}, snapshots="")
    here.texts, here.managed, here.cib = dict(TEXTS), {}, {}

    def known(name, _cluster):
        return next(key for key in TEXTS if key.endswith(f"-{name}")), OwnershipClaim(
            "node1", ("0" * 64,)
        )

    def volume(place):
        return hypervisor.Volume("local-zfs", str(place).rpartition("/")[2], 10**12, "raw")

    record = SimpleNamespace(
        record=ContainerMetadata(
            storage=STORAGES["local-zfs"], disk_bytes=1 << 30, template="debian/13"
        )
    )
    started = SimpleNamespace(node="node1", state="started")
    for module, name, value in (
        (ha, "find_guest_claim", known),
        (ha, "read_storage_kinds", lambda: STORAGES),
        (ClusterSnapshot, "configuration", Element("cib")),
        (ClusterSnapshot, "status", Element("status")),
        (ClusterSnapshot, "texts", lambda _: here.cib),
        (definitions, "read_local_definition", lambda key: here.texts.get(key)),
        (ha, "read_owned_container", lambda _name, managed: record),
        (definitions, "read_local_definitions", lambda: here.texts),
        (definitions, "list_autostart_guests", frozenset),
        (
            definitions,
            "read_active_guests",
            lambda keys: dict.fromkeys(set(keys) - here.managed.keys(), True),
        ),
        (hypervisor, "read_definition", lambda name, *_: here.running.get(name)),
        (hypervisor, "list_active_vms", lambda: here.running),
        (hypervisor, "list_vm_snapshots_and_saved_state", lambda *_: ()),
        (hypervisor, "find_volume", volume),
        (migration_query, "parse_ha_resources", lambda _cib: here.managed),
        (migration_query, "build_ha_status", lambda *_: (started,)),
        (migration_query, "run", lambda _argv: SimpleNamespace(stdout=here.snapshots)),
        (maintenance, "check_encryption", lambda _node: None),
        (maintenance, "read_migration_members", lambda *_: CLUSTER),
        (maintenance, "survey_cluster", lambda _: SimpleNamespace(layout=None)),
        (maintenance, "read_migration_target", lambda *_: TARGET),
        (maintenance, "list_local_ha_guests", lambda *_: frozenset(here.managed)),
        (maintenance, "parse_replica_nodes", lambda _texts: dict.fromkeys(TEXTS, MEMBERS)),
    ):
        monkeypatch.setattr(module, name, value)
    return here


def add_to_ha(name):
    situation = ha_plan.HaClusterState("node1", MEMBERS, disks=dict.fromkeys(TEXTS, MEMBERS))
    return format_plan(
        ha_plan.plan_ha_add(
            ha.read_ha_candidate(name, ClusterSnapshot()), None, situation, failback=False
        )
    )


def migrate(name):
    return format_plan(
        migration.plan_migration(
            migration_query.read_migrating_guest(name, ClusterSnapshot()), "node2", CLUSTER, TARGET
        ).begin
    )


def fates():
    return {row.name: row for row in maintenance.read_drain_plan("node1", ClusterSnapshot()).rows}


@pytest.mark.parametrize("planner", [add_to_ha, migrate])
@pytest.mark.parametrize("name", VMS)
def test_a_vm_is_planned_or_refused_with_every_tie_named(node, planner, name):
    if not TIES[name]:
        assert name in planner(name)
        return
    with pytest.raises(SlipwayError, match="cannot move to another node") as refusal:
        planner(name)
    assert [tie for tie in TIES[name] if tie not in refusal.value.message] == []


@pytest.mark.parametrize("managed", [False, True])
def test_maintenance_promises_a_move_only_to_vms_without_ties(node, managed):
    if managed:
        node.managed = {
            f"vm-{name}": HaResource(name, None, "started", False, False) for name in VMS
        }
    rows = fates()
    for name, ties in TIES.items():
        assert (rows[name].fate == "cannot move") == bool(ties)
        assert all(tie in rows[name].why for tie in ties)


@pytest.mark.parametrize("managed", [False, True])
def test_a_drain_sends_no_local_disks_unencrypted(node, monkeypatch, managed):
    def refuse(_node):
        raise SlipwayError("the migration cannot be encrypted")

    def replicated(*arguments, **options):
        return replace(read_migrating_guest(*arguments, **options), keeps=MEMBERS)

    name = "several-disks"
    if managed:
        node.managed = {f"vm-{name}": HaResource(name, None, "started", False, local=True)}
        monkeypatch.setattr(maintenance, "read_migrating_guest", replicated)
        monkeypatch.setattr(maintenance, "list_copy_needs", lambda _guest: [])
    assert fates()[name].fate.startswith("moves")
    monkeypatch.setattr(maintenance, "check_encryption", refuse)
    assert fates()["windows11"].fate == "moves"
    row = fates()[name]
    assert row.fate == "cannot move" and "cannot be encrypted" in row.why


def test_a_container_does_not_start_elsewhere_without_its_mount(node):
    with pytest.raises(SlipwayError, match="/srv/family photos") as refusal:
        add_to_ha("mounts")
    assert "nas/media" not in refusal.value.message
    assert fates()["mounts"].fate == "is shut down"
    node.texts["container-mounts"] = CONTAINER.text.replace("lxc.mount.entry = /srv", "#")
    assert "container-mounts" in add_to_ha("mounts")
    assert fates()["mounts"].fate == "moves"


def test_no_guest_moves_to_a_node_without_its_network(node, monkeypatch):
    bare = migration.MigrationTarget(pools=TARGET.pools, networks=NodeNetworks())
    monkeypatch.setattr(maintenance, "read_migration_target", lambda *_: bare)
    node.texts["container-mounts"] = CONTAINER.text.replace("lxc.mount.entry = /srv", "#")
    monkeypatch.setattr(definitions, "read_local_definition", node.texts.get)
    rows = fates()
    assert rows["windows11"].fate == "cannot move"
    assert "node2 lacks the network vmbr0" in rows["windows11"].why
    assert rows["mounts"].fate == "is shut down"


def test_a_disk_that_only_the_running_vm_has_is_copied(node):
    node.running["windows11"] = VMS["windows11"].xml.replace("</devices>", PLUGGED)
    assert "--migrate-disks vdz" in migrate("windows11")
    assert "--migrate-disks vdz" in add_to_ha("windows11")


def test_a_local_disk_that_only_the_next_start_has_is_not_left_behind(node):
    node.texts["vm-windows11"] = VMS["windows11"].xml.replace("</devices>", PLUGGED)
    with pytest.raises(SlipwayError, match="vdz .* only from its next start"):
        migrate("windows11")


def test_zfs_snapshots_keep_a_vm_here_unless_its_volumes_stay_as_replicas(node, monkeypatch):
    node.snapshots = "rpool/data/several-disks-0@before\n"
    with pytest.raises(SlipwayError, match="ZFS snapshot rpool/data/several-disks-0@before"):
        migrate("several-disks")
    job = SimpleNamespace(nodes=MEMBERS)
    monkeypatch.setattr(
        migration_query, "parse_replication_jobs", lambda _texts: {"vm-several-disks": job}
    )
    assert "virsh migrate" in migrate("several-disks")


def test_only_an_offline_migration_sends_the_firmware_state_itself(node):
    assert "send-firmware" not in migrate("windows11")
    del node.running["windows11"]
    assert migrate("windows11").startswith("slipway guest send-firmware windows11 node2\nvirsh")


@pytest.mark.parametrize("managed", [False, True])
def test_a_migration_to_a_diverged_disk_begins_with_replication(node, managed):
    if managed:
        node.managed = {"vm-windows11": HaResource("vm-windows11", None, "started", False, False)}
    node.cib[select_divergence_record("vm-windows11", "node2").name] = str(Divergence(1000, 940))
    assert migrate("windows11").startswith("slipway replicate run windows11\n")


def test_the_time_limit_of_a_migration_grows_with_its_disks(node):
    limits = [
        migration.compute_migration_timeout(
            migration_query.read_migrating_guest(name, ClusterSnapshot())
        )
        for name in ("windows11", "several-disks")
    ]
    assert limits == [3600, 3600 + 200_000]


def test_a_requested_live_migration_leaves_hugepages_and_pinning_to_the_target(node):
    ties = " ".join(read_migrating_guest("passthrough", ClusterSnapshot(), may_fail=True).ties)
    assert [part for part in TIES["passthrough"] if part not in ties] == ["hugepages", "pin"]
