"""A machine moves to another member: the commands, and everything that is refused."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.cluster.pacemaker.crm_mon import NodeState
from agent.core.command_plan import format_plan
from agent.core.errors import SlipwayError
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import SavedFile, Snapshot, with_snapshot
from agent.guests.vm.migration import offline
from agent.guests.vm.migration.plan import (
    MigratingGuest,
    MigrationTarget,
    check_migration,
    plan_migration,
)
from agent.guests.vm.migration.query import list_zfs_snapshots
from agent.ha.model import HaGroup, HaResource
from agent.ownership.keys import OwnershipClaim
from agent.storage.sources import DeviceSource
from tests.unit.agent.guests.vm.migration.samples import BOTH, HERE, READY, SHARED, WEB, node

UNDER_HA = replace(
    WEB, resource=HaResource("vm-web", None, "started", False, False), state="started"
)
PROD = HaGroup(name="prod", nodes={"node1": 300, "node2": 200}, restricted=True)


def refusal(moving: MigratingGuest, node: str = "node2", target: MigrationTarget = READY) -> str:
    with pytest.raises(SlipwayError) as error:
        plan_migration(moving, node, HERE, target)
    return str(error.value)


def test_a_machine_on_shared_storage_moves_through_libvirts_own_connection() -> None:
    move = plan_migration(WEB, "node2", HERE, MigrationTarget())
    assert format_plan(move.begin) == (
        "virsh migrate --live --auto-converge --p2p --unsafe --tunnelled --persistent web "
        "qemu+tls://node2/system"
    )
    assert format_plan(move.finish).splitlines() == [
        "slipway guest give vm web node2",
        "virsh undefine web --keep-nvram --keep-tpm",
    ]


def test_a_machine_that_starts_with_its_node_goes_on_to() -> None:
    move = plan_migration(replace(WEB, autostart=True), "node2", HERE, MigrationTarget())
    assert "virsh --connect qemu+tls://node2/system autostart web" in format_plan(move.finish)


def test_local_disks_are_copied_and_no_others() -> None:
    move = plan_migration(BOTH, "node2", HERE, READY)
    create, migrate = move.begin
    assert str(create) == ": 'create local/data.qcow2 with 1073741824 bytes on node2'"
    assert create.undo[-4:] == ("vol-delete", "--pool", "local", "data.qcow2")
    copied = "--copy-storage-all --migrate-disks vdb --migrateuri tcp://node2"
    assert f"--p2p --unsafe {copied}" in str(migrate)
    assert str(move.forget[-1]) == "virsh vol-delete --pool local data.qcow2"


def test_replicas_are_written_over_and_stay_behind() -> None:
    keeps = replace(BOTH, keeps=frozenset({"node1", "node2"}))
    move = plan_migration(
        keeps, "node2", HERE, replace(READY, volumes=frozenset({"local/data.qcow2"}))
    )
    assert len(move.begin) == 1
    assert move.forget == ()


def test_zfs_snapshots_move_only_with_a_current_replica() -> None:
    kept = replace(BOTH, keeps=frozenset({"node1", "node3"}), zfs_snapshots=("one", "two"))
    assert "would lose its snapshots on ZFS: one, two" in refusal(kept)
    assert "slipway replicate create web node2 node3" in refusal(replace(kept, runs=False))
    for moving in (kept, replace(UNDER_HA, zfs_snapshots=("one",))):
        moving = replace(moving, keeps=frozenset({"node1", "node2"}))
        begin = plan_migration(moving, "node2", HERE, READY).begin
        assert str(begin[0]) == "slipway replicate run web" and len(begin) > 1


def test_a_live_migration_to_a_diverged_disk_replicates_first():
    back = replace(BOTH, keeps=frozenset({"node1", "node2"}), diverged=frozenset({"node2"}))
    assert str(plan_migration(back, "node2", HERE, READY).begin[0]) == "slipway replicate run web"
    other = replace(back, diverged=frozenset({"node3"}))
    assert "replicate" not in format_plan(plan_migration(other, "node2", HERE, READY).begin)


def test_only_snapshots_with_a_zfs_volume_need_a_replica() -> None:
    vm = Vm("<domain><name>web</name></domain>")
    for name, path in (("zfs", "/dev/zvol/tank/web-vda"), ("nas", SHARED.place)):
        disks, state = (DeviceSource(path),), SavedFile(volume=DeviceSource(SHARED.place))
        parts = {"disks": disks, "state": state, "complete": True}
        vm = with_snapshot(vm, Snapshot(name=name, label=f"slipway-{name}", created=1, **parts))
    assert list_zfs_snapshots(vm) == ("zfs",)


def test_a_machine_that_is_off_moves_without_local_disks() -> None:
    move = plan_migration(replace(WEB, runs=False), "node2", HERE, MigrationTarget())
    assert "virsh migrate --offline --persistent web" in format_plan(move.begin)


def test_a_stopped_vm_moves_to_its_replica_by_replication(monkeypatch) -> None:
    stopped = replace(BOTH, runs=False, keeps=frozenset({"node1", "node2"}))
    there = MigrationTarget(frozenset({"local"}), frozenset({"local/data.qcow2"}))
    move = plan_migration(stopped, "node2", HERE, there)
    assert str(move.begin[0]) == "slipway replicate run web" and move.forget == ()
    # A run succeeds without sending anything to a member that is shutting down.
    monkeypatch.setattr(offline, "replicate_guest", lambda *_: None)
    monkeypatch.setattr(offline.Cib, "texts", lambda _self: {})
    with pytest.raises(SlipwayError, match="on node2 could not be brought up to date"):
        move.begin[0].call()


@pytest.mark.parametrize(
    ("where", "words"),
    [
        ("node9", "node9 is not a member"),
        ("node3", "node3 is in standby"),
        ("node4", "node4 is offline"),
        ("node5", "node5 is offline"),
        ("node1", "is on node1 already"),
    ],
)
def test_nodes_that_take_nothing(where: str, words: str) -> None:
    assert words in refusal(WEB, where)


@pytest.mark.parametrize("seen", [node("node2", unclean=True), node("node2", pending=True)])
def test_a_node_that_does_not_take_part_fully(seen: NodeState) -> None:
    cluster = replace(HERE, nodes={"node2": seen})
    with pytest.raises(SlipwayError, match="node2 is offline"):
        check_migration(WEB, "node2", cluster)


def test_guests_that_do_not_move() -> None:
    container = replace(WEB, key="container-db")
    assert "LXC has no live migration" in refusal(container)
    assert "vm web is on node3" in refusal(replace(WEB, claim=OwnershipClaim("node3", ("1" * 64,))))
    tied = replace(WEB, ties=("it has the snapshot before",))
    assert "cannot move to another node: it has the snapshot before" in refusal(tied)


def test_what_the_other_node_lacks_or_has() -> None:
    assert "node2 has no storage local" in refusal(BOTH, target=MigrationTarget())
    taken = replace(READY, volumes=frozenset({"local/data.qcow2"}))
    assert "node2 has a disk data.qcow2 in local already" in refusal(BOTH, target=taken)
    assert "in no pool of libvirt" in refusal(replace(BOTH, volumes={}))
    assert "node2 already has a VM named web" in refusal(
        WEB, target=replace(READY, guests=frozenset({"web"}))
    )


def test_a_guest_under_ha_moves_through_pacemaker_from_anywhere() -> None:
    moving = replace(UNDER_HA, claim=OwnershipClaim("node3", ("1" * 64,)))
    move = plan_migration(moving, "node2", HERE, MigrationTarget())
    assert format_plan(move.begin) == "pcs resource move vm-web node2 --wait=3600"
    assert move.finish == ()


def test_ha_refuses_what_pacemaker_would_undo() -> None:
    failback = HaResource("vm-web", "prod", "started", failback=True, local=False)
    moving = replace(UNDER_HA, resource=failback, group=PROD)
    assert "would fail back at once: its group prod prefers node1" in refusal(moving)
    more = replace(HERE, nodes=HERE.nodes | {"node4": node("node4")})
    group = HaGroup(name="prod", nodes={"node1": 100, "node2": 200}, restricted=False)
    with pytest.raises(SlipwayError, match="prefers node2, node1"):
        plan_migration(replace(moving, group=group), "node4", more, MigrationTarget())
    stays = replace(moving, resource=replace(failback, failback=False))
    plan_migration(stays, "node2", HERE, MigrationTarget())
    other = PROD.model_copy(update={"nodes": {"node1": 1}})
    assert "is restricted to its group prod" in refusal(replace(stays, group=other))
    assert "vm web is failed" in refusal(replace(UNDER_HA, state="failed"))
    assert "vm web is on node1 already" in refusal(UNDER_HA, "node1")


def test_only_a_guest_that_was_stopped_is_to_be_started() -> None:
    disabled = replace(UNDER_HA.resource, wanted="stopped")
    assert "guest start web" in refusal(replace(UNDER_HA, resource=disabled, state="stopped"))
    assert refusal(replace(UNDER_HA, state="migrating")).endswith("see: slipway ha list")


def test_ha_with_local_disks_needs_a_replica_there() -> None:
    local = replace(UNDER_HA, resource=HaResource("vm-web", None, "started", False, local=True))
    assert "has local disks and no replica on node2" in refusal(local)
    plan_migration(replace(local, keeps=frozenset({"node2"})), "node2", HERE, MigrationTarget())
