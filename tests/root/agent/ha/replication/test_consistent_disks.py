"""A VM with two disks is replicated by the real syncoid, and starts from one instant."""

import os
import sys
import time
from dataclasses import replace
from pathlib import Path

import pytest

from agent.__main__ import dispatch
from agent.cluster.pacemaker.guard import Membership
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.process import ENVIRONMENT, run
from agent.core.template import TEMPLATES
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.ha import plan as ha_plan
from agent.ha import query as ha
from agent.ha.replication import jobs, plan, transfer
from agent.ha.replication.align import find_common_snapshot
from agent.ha.replication.diverged_disks import DatasetState
from agent.ha.transfers.model import Route
from agent.node.storage import Zfs
from agent.ownership import start_guard
from agent.ownership.replication_records import parse_replica_nodes
from agent.storage.volumes.model import VolumeInfo
from tests.root.agent.ha.replication.samples import HERE, MACHINE, THERE, cib
from tests.unit.agent.cluster.memory_snapshot import MemorySnapshot
from tests.unit.agent.own_node import PROGRAMS, stand_in

__all__ = ["cib"]

DISKS = ("web", "log")
LOG = "<disk type='block'><source dev='/dev/zvol/tank/log'/><target dev='vdb'/></disk></devices>"
SYNCOID = "/usr/sbin/syncoid"


def add_second_disk(pool="tank"):
    disk = LOG.replace("tank", pool)
    Path("/etc/libvirt/qemu/web.xml").write_text(MACHINE.replace("</devices>", disk))
    told = Path("/var/lib/pacemaker/cib/cib.xml")
    told.write_text(told.read_text().replace("tank/web", f"tank/web,{pool}/log"))
    (folder := HERE.with_name(pool) / "log").mkdir(parents=True)
    (folder / "data").write_text("first")


@pytest.fixture
def job(cib):
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    return cib


def write(text):
    for disk in DISKS:
        (HERE / disk / "data").write_text(text)


def read_replica():
    return [(THERE / disk / "data").read_text() for disk in DISKS]


def list_snapshots(place):
    return {each.name[1:] for each in (place / "web").glob("@*")}


def replicate():
    jobs.replicate_guest("web", ClusterSnapshot())


def test_only_the_final_run_has_no_bandwidth_limit(job, monkeypatch):
    monkeypatch.setattr(jobs, "find_route", lambda *_: Route("2001:db8::2", 50))
    calls = Path("/var/tmp/mbuffer")
    stand_in("mbuffer", f'echo "$*" >>{calls}; exec /usr/bin/mbuffer "$@"')
    replicate()
    assert "-R 50M" in calls.read_text()
    calls.unlink()
    (HERE / "web/data").write_text("last")
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert "-R" not in calls.read_text() and (THERE / "web/data").read_text() == "last"


def test_both_disks_are_from_one_instant_also_after_a_failure_between_them(job, monkeypatch):
    add_second_disk()
    # The guest writes while the first disk is sent.
    stand_in("syncoid", f'{SYNCOID} "$@" && echo later > {HERE}/log/data')
    replicate()
    assert read_replica() == ["first", "first"]
    write("second")
    stand_in("syncoid", f'case "$*" in *tank/log) exit 2;; esac; {SYNCOID} "$@"')
    with pytest.raises(SlipwayError, match="not replicated"):
        replicate()
    assert read_replica() == ["second", "first"]
    with monkeypatch.context() as patched:
        patched.setitem(ENVIRONMENT, "ZFS", str(THERE.parent))
        for _ in range(2):
            dispatch(["replicate", "align", "vm-web"])
    assert read_replica() == ["first", "first"]
    (PROGRAMS / "syncoid").unlink()
    replicate()
    assert read_replica() == ["second", "second"]


def test_disks_in_two_pools_get_no_snapshot_unless_libvirt_says_whether_the_vm_runs(job):
    add_second_disk("fast")
    with pytest.raises(SlipwayError, match=r"libvirt \(qemu:///system\) failed"):
        replicate()
    assert not list(HERE.parent.glob("*/*/@*"))


@pytest.mark.parametrize("runs", [True, False])
def test_disks_in_two_pools_get_their_snapshots_while_the_vm_is_paused(job, monkeypatch, runs):
    add_second_disk("fast")
    monkeypatch.setattr(transfer, "list_active_vms", lambda: {"web": runs})
    calls = Path("/var/tmp/virsh")
    calls.touch()
    stand_in("virsh", f'echo "$1" $(find {HERE.parent} -name "@*" | wc -l) >>{calls}')
    replicate()
    # A VM that its user has paused is not resumed.
    assert calls.read_text().splitlines() == ["suspend 0", "resume 2"] * runs
    assert (THERE.with_name("fast") / "log/data").read_text() == "first"


def seen(*names, written=0):
    return DatasetState(tuple((name, "1") for name in names), written)


ONE, TWO, OLD = "syncoid_a_1.instant", "syncoid_a_2.instant", "syncoid_a_b_2026-01-01:00:00:00"


@pytest.mark.parametrize(
    ("first", "second", "instant"),
    [
        (seen(TWO, ONE), seen(TWO, ONE), TWO),
        (seen(TWO, "mine", ONE), seen("mine", ONE), ONE),
        (seen(TWO, ONE), seen(ONE, written=4096), None),
        (seen(OLD, ONE), seen(OLD, ONE), None),
        (seen(TWO, "last-year"), seen("last-year"), None),
    ],
)
def test_only_an_instant_that_loses_nothing_else_is_chosen(first, second, instant):
    assert find_common_snapshot({"a": first, "b": second}) == instant


def test_the_hook_aligns_once_and_never_after_a_migration(cib):
    marker, calls = start_guard.FROM_REPLICA_DIR / "vm-web", Path("/etc/calls")
    marker.parent.mkdir(parents=True)
    stand_in("slipway", f'echo "$*" >> {calls}')
    for actions in (("restore", "restore"), ("begin", "restore")):
        marker.touch()
        for action in actions:
            run(["sh", TEMPLATES / "package/usr/lib/slipway/half-copied", action, "vm-web"])
        assert calls.read_text() == "replicate align vm-web\n"


def test_a_replica_with_syncoids_own_snapshots_continues(job):
    add_second_disk()
    for each in plan.plan_send(jobs.read_guest_disks("web", ClusterSnapshot()), "node2"):
        run([word.replace("--no-sync-snap", "--identifier=node2") for word in each.argv])
    stand_in("syncoid", f'{SYNCOID} "$@" | tee -a /etc/said')
    write("second")
    replicate()
    assert read_replica() == ["second", "second"]
    assert Path("/etc/said").read_text().count("Sending incremental") == 2
    (only,) = list_snapshots(THERE)
    assert list_snapshots(HERE) == {only} and only.endswith(plan.ATOMIC_SNAPSHOT_SUFFIX)


def test_removed_snapshots_leave_the_replica_and_names_can_be_used_again(job):
    for name in ("nightly", "removed"):
        run(["zfs", "snapshot", f"tank/web@{name}"])
    replicate()
    for name in ("nightly", "removed"):
        run(["zfs", "destroy", f"tank/web@{name}"])
    (HERE / "web/data").write_text("second")
    run(["zfs", "snapshot", "tank/web@nightly"])
    replicate()
    assert (THERE / "web/@nightly/data").read_text() == "second"
    assert list_snapshots(THERE) == list_snapshots(HERE) and "removed" not in list_snapshots(THERE)


def test_the_snapshots_of_another_guests_disk_stay(job):
    (THERE / "web").mkdir(parents=True)
    (THERE / "web/data").write_text("another guest")
    for place in (HERE, THERE):
        run(["zfs", "snapshot", "tank/web@nightly"], env={"ZFS": str(place.parent)})
    with pytest.raises(SlipwayError):
        replicate()
    assert list_snapshots(THERE) == {"nightly"}


def test_a_replicated_container_can_be_rolled_back(cib):
    storage, disk = Zfs(dataset="tank"), HERE / "container-mail"
    disk.mkdir()
    for label in ("before", ONE):
        (disk / "data").write_text(label)
        run(["zfs", "snapshot", f"tank/container-mail@{label}"])
    assert containers.list_snapshots("mail", storage) == ("before",)
    for each in ContainerVolumes(storage)["mail"].plan_rollback(
        VolumeInfo(0, "", ("before",)), "before"
    ):
        run(each.argv)
    assert (disk / "data").read_text() == "before"


@pytest.mark.parametrize("cause", ["property", "clock"])
def test_a_syncoid_that_succeeds_without_sending_is_a_failure(job, cause):
    replicate()
    if cause == "property":
        run(["zfs", "set", "syncoid:sync=false", "tank/web"])
    else:
        (guid,) = HERE.glob("web/@*/guid")
        os.utime(guid, (0, time.time() + 3600))
    with pytest.raises(SlipwayError, match="syncoid did not send the new snapshot of tank/web"):
        replicate()


def test_a_final_replication_that_is_killed_is_listed_as_failed(job, monkeypatch):
    replicate()
    with monkeypatch.context() as patched, pytest.raises(SystemExit):
        patched.setattr(jobs, "update_replica", lambda *_: sys.exit())
        jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert jobs.read_replication_status(ClusterSnapshot()).jobs[0].error == jobs.UNFINISHED_MESSAGE
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert jobs.read_replication_status(ClusterSnapshot()).jobs[0].error == ""


def test_no_replica_is_complete_after_a_disk_was_added(job):
    replicate()
    add_second_disk()
    job.replace("maintenance-node2", "empty:5:return:")
    replicate()
    assert parse_replica_nodes(job.texts()) == {"vm-web": set()}


@pytest.mark.parametrize("owner", ["node1", "node2"])
def test_only_a_start_from_a_replica_is_marked_for_the_hook(job, monkeypatch, owner):
    job.replace("guest-vm-web__2", f"{owner}:{'1' * 64}")
    monkeypatch.setattr(start_guard.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(start_guard, "read_membership", lambda: Membership(5, quorate=True))
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: True)
    monkeypatch.setattr(start_guard, "check_takeover", lambda _: None)
    start_guard.authorize_start("vm", "web", None, MemorySnapshot(job, ["vm-web"]))
    assert (start_guard.FROM_REPLICA_DIR / "vm-web").exists() == (owner == "node2")


def test_ha_needs_a_successful_replica_of_todays_disks(job, monkeypatch):
    monkeypatch.setattr(ha.hypervisor, "read_definition", lambda _: "")
    monkeypatch.setattr(ha.hypervisor, "list_vm_snapshots_and_saved_state", lambda _: ())

    def add():
        pair = frozenset({"node1", "node2"})
        situation = replace(
            ha.read_ha_cluster_state("node1", ClusterSnapshot()), members=pair, why_off=""
        )
        return ha_plan.plan_ha_add(
            ha.read_ha_candidate("web", ClusterSnapshot()), None, situation, failback=False
        )

    job.replace("disks-vm-web", "node1:tank/web")
    job.replace("replicated-vm-web__node2", "node1:1000:4096:")
    assert add()
    add_second_disk()
    with pytest.raises(SlipwayError, match=r"lacks vdb \(/dev/zvol/tank/log\)"):
        add()
    job.replace("disks-vm-web", "node1:tank/web,tank/log")
    job.replace("replicated-vm-web__node2", "node1:1000:4096:out of space")
    with pytest.raises(SlipwayError, match="to node2 failed: out of space"):
        add()
