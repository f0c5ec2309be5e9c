"""Jobs of a member: syncoid copies disks to another node, past the guard there."""

from __future__ import annotations

import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor, wait
from datetime import datetime
from itertools import count
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.core import process
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.guest_model.lxc.model import ContainerDisk, ContainerMetadata
from agent.guest_model.lxc.record import with_disks
from agent.guests import operations as guest_operations
from agent.guests.vm.migration.channel import Channel
from agent.ha import query as ha
from agent.ha.model import HaGroup, HaResource
from agent.ha.plan import HaClusterState
from agent.ha.replication import jobs, plan, reconcile, ssh_keys
from agent.ha.replication.reconcile import reconcile_replication
from agent.node import config, guest_lock
from agent.ownership.keys import definition_copy_path
from agent.ownership.replication_records import (
    Divergence,
    parse_replication_outcomes,
    plan_divergence_record,
    select_divergence_record,
    select_outcome_record,
)
from tests.accidents.actions import PowerCut
from tests.accidents.chance import SEED, seconds
from tests.accidents.node import HOWS
from tests.accidents.tools import Accident, Programs
from tests.root.agent.ha.replication.samples import GUARD, HERE, MACHINE, THERE, cib
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import ACTIVE, stand_in

__all__ = ["cib"]

SECONDS = seconds(1)
NODES = ("node1", "node2", "node3")
TIMER = "slipway-replicate-vm-web.timer"


@pytest.fixture
def unguarded(cib: Memory) -> None:
    """The guard starts ten programs for each of syncoid's; other tests send the same past it."""
    GUARD.write_text('eval "$SSH_ORIGINAL_COMMAND"')


def replica() -> str:
    return (THERE / "web/data").read_text()


def test_a_replica_follows_its_disk_and_is_kept_when_a_run_fails(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    assert "OnUnitActiveSec=900\n" in (ACTIVE / TIMER).read_text()
    (row,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert (row.guest, row.source, row.target) == ("web", "node1", "node2")
    assert (row.last, row.age, row.bytes, row.error) == (None, None, None, "")
    begin = int(time.time())
    jobs.replicate_guest("web", ClusterSnapshot())
    assert replica() == "first"
    (before,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert before.last and datetime.fromisoformat(before.last).timestamp() >= begin
    assert before.age is not None and before.age <= time.time() - begin
    assert (before.bytes, before.error) == (4096, "")
    (HERE / "web/data").write_text("second")
    arrived = Path("/run/slipway/taken/web")
    arrived.parent.mkdir(parents=True, exist_ok=True)
    arrived.touch()
    try:
        with pytest.raises(SlipwayError, match="web: not replicated to node2: tank/web is in use"):
            jobs.replicate_guest("web", ClusterSnapshot())
    finally:
        arrived.unlink()
    assert replica() == "first"
    (after,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert (after.last, after.bytes) == (before.last, before.bytes)
    assert "tank/web is in use" in after.error
    jobs.replicate_guest("web", ClusterSnapshot())
    assert (
        replica() == "second"
        and jobs.read_replication_status(ClusterSnapshot()).jobs[0].error == ""
    )


@pytest.mark.usefixtures("unguarded")
def test_replicas_to_a_node_in_maintenance_pause(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    (HERE / "web/data").write_text("second")
    cib.replace("maintenance-node2", "empty:5:return:")
    jobs.replicate_guest("web", ClusterSnapshot())
    assert (
        replica() == "first" and jobs.read_replication_status(ClusterSnapshot()).jobs[0].error == ""
    )
    cib.delete("maintenance-node2")
    jobs.replicate_guest("web", ClusterSnapshot())
    assert replica() == "second"


def test_a_disk_that_is_no_replica_is_not_written_over(cib: Memory) -> None:
    (THERE / "web").mkdir(parents=True)
    (THERE / "web/data").write_text("another machine")
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    with pytest.raises(SlipwayError, match="not replicated to node2"):
        jobs.replicate_guest("web", ClusterSnapshot())
    assert replica() == "another machine"
    (row,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert row.last is None and row.error


@pytest.mark.usefixtures("unguarded")
def test_a_disk_that_left_zfs_makes_replication_fail(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    (before,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    moved = MACHINE.replace("dev='/dev/zvol/tank/web'", "file='/var/lib/libvirt/images/web.qcow2'")
    Path("/etc/libvirt/qemu/web.xml").write_text(moved.replace("'block'", "'file'"))
    with pytest.raises(SlipwayError, match="disks that are not on ZFS: vda"):
        jobs.replicate_guest("web", ClusterSnapshot())
    (after,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert after.last == before.last and "not on ZFS: vda" in after.error


def test_a_disk_that_returns_is_kept_before_a_replica_is_received_over_it(cib: Memory) -> None:
    """The guest ran on node2, which failed; it has started here from the replica."""
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    (THERE / "web/data").write_text("written after the last replica")
    cib.replace("guest-vm-web__2", "node2:" + "1" * 64)
    newer = plan_divergence_record(
        cib.texts() | {"replicated-vm-web__node1": "node2:940:1:"}, "vm-web", "node1", 1000
    )
    assert newer is not None
    cib.replace(select_divergence_record("vm-web", "node2").name, str(newer))
    cib.replace("guest-vm-web__3", "node1:" + "1" * 64)
    (HERE / "web/data").write_text("goes on")
    (row,) = jobs.read_replication_status(ClusterSnapshot()).newer
    assert (row.guest, row.node, row.lost, row.kept) == ("web", "node2", 60, ())
    jobs.replicate_guest("web", ClusterSnapshot())
    assert replica() == "goes on"
    kept = THERE / "web.returned-19700101T001640Z"
    assert (kept / "data").read_text() == "written after the last replica"
    assert jobs.read_replication_status(ClusterSnapshot()).newer[0].kept == (
        "tank/web.returned-19700101T001640Z",
    )
    (HERE / "web/data").write_text("and on")
    jobs.replicate_guest("web", ClusterSnapshot())
    assert replica() == "and on" and (kept / "data").exists()


def test_a_disk_that_returns_is_kept_before_the_guest_fails_back(cib, monkeypatch, capsys):
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    (THERE / "web/data").write_text("written after the last replica")
    cib.replace(select_divergence_record("vm-web", "node2").name, str(Divergence(1000, 940)))
    # The other node was the last one to replicate.
    cib.replace("disks-vm-web", "node2:tank/web")
    monkeypatch.setattr(guest_operations, "prepare_channel", lambda *_, **__: Channel())
    argv = ("guest", "prepare-migration", "node2", "--options=--p2p", "--resource=vm-web")
    assert (main(argv), capsys.readouterr().out) == (0, "--p2p\n")
    assert replica() == "first" and cib.texts()["disks-vm-web"] == "node1:tank/web"
    kept = THERE / "web.returned-19700101T001640Z"
    assert (kept / "data").read_text() == "written after the last replica"
    assert jobs.read_replication_status(ClusterSnapshot()).newer[0].kept == (f"tank/{kept.name}",)


@pytest.mark.usefixtures("unguarded")
def test_a_kept_disk_is_still_reported_when_its_guest_has_returned(cib):
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    left = Divergence(1000, 940, ("tank/web.returned",))
    cib.replace(select_divergence_record("vm-web", "node1").name, str(left))
    jobs.replicate_guest("web", ClusterSnapshot())
    assert [row.kept for row in jobs.read_replication_status(ClusterSnapshot()).newer] == [
        left.kept
    ]


def test_a_disk_that_returns_with_nothing_newer_is_not_told_of(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    cib.replace(select_divergence_record("vm-web", "node2").name, str(Divergence(1000, 940)))
    jobs.replicate_guest("web", ClusterSnapshot())
    assert jobs.read_replication_status(ClusterSnapshot()).newer == () and list(
        THERE.iterdir()
    ) == [THERE / "web"]


def test_timers_that_were_written_stay_when_one_does_not_start(cib: Memory) -> None:
    """They run after the next start of the node."""
    cib.replace("replica-vm-web", "900:node1,node2")
    stand_in("systemctl", '[ "$1" != restart ]')
    with pytest.raises(SlipwayError, match="systemctl"):
        reconcile_replication()
    assert Path("/etc/systemd/system", TIMER).exists()


@pytest.mark.parametrize(
    "runs", [3, pytest.param(100, marks=[pytest.mark.lab, pytest.mark.matrix])]
)
def test_snapshots_stay_as_many_as_needed(cib: Memory, runs: int) -> None:
    """syncoid leaves each target a snapshot of the other's for every run, and all nodes those that
    the guest's nodes before have made.
    """
    for before in ("node8", "node9"):
        process.run(["zfs", "snapshot", f"tank/web@syncoid_node2_{before}_2026-01-01:00:00:00"])
    jobs.save_job("web", ["node2", "node3"], 900, ClusterSnapshot())
    for _ in range(runs):
        jobs.replicate_guest("web", ClusterSnapshot())
        seen = [len(list(Path(f"/etc/zfs/{node}/tank/web").glob("@*"))) for node in NODES]
        assert seen == [2, 1, 2]


def test_a_member_with_a_job_tells_its_keys_and_lets_the_others_in(cib: Memory) -> None:
    cib.replace("ssh-node2", "AAAAkey AAAAother")
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    assert cib.texts()["ssh-node1"].endswith(" AAAAhost")
    assert "AAAAkey" in ssh_keys.AUTHORIZED_KEYS.read_text()


@pytest.mark.usefixtures("unguarded")
def test_a_run_holds_the_guest_and_its_transfer(
    cib: Memory, monkeypatch: pytest.MonkeyPatch
) -> None:
    locks = (guest_lock.FOLDER / "web.lock", jobs.TRANSFER_LOCKS / "vm-web")
    held = []

    def transfer(*_: object) -> int:
        tries = (["flock", "--nonblock", path, "true"] for path in locks)
        held.append([bool(process.run(each, check=False).status) for each in tries])
        return 0

    monkeypatch.setattr(jobs, "update_replica", transfer)
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert held == [[True, True], [False, True]]


@pytest.mark.usefixtures("unguarded")
def test_what_a_guest_wrote_last_is_replicated_when_it_has_been_stopped(cib: Memory) -> None:
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    (HERE / "web/data").write_text("last")
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert replica() == "last"


def test_an_ended_job_leaves_the_replica_alone(cib: Memory) -> None:
    jobs.save_job("web", ["node2", "node3"], 900, ClusterSnapshot())
    for node in ("node2", "node3"):
        cib.replace(select_outcome_record("vm-web", node).name, "node1:1:4096:")
    (THERE / "web").mkdir(parents=True)
    (THERE / "web/data").write_text("first")
    jobs.save_job("web", ["node2"], 60, ClusterSnapshot())
    assert "OnUnitActiveSec=60\n" in (ACTIVE / TIMER).read_text()
    assert set(parse_replication_outcomes(cib.texts())) == {("vm-web", "node2")}
    cib.replace("disks-vm-web", "node1:tank/web")
    jobs.delete_job("web", ClusterSnapshot())
    assert replica() == "first"
    assert (
        list(ACTIVE.iterdir()) == [] and jobs.read_replication_status(ClusterSnapshot()).jobs == ()
    )
    assert not [name for name in cib.texts() if name.startswith(("replica", "disks"))]


def test_what_would_be_done_is_only_told(cib: Memory) -> None:
    said = str(jobs.save_job("web", ["node2"], 900, ClusterSnapshot(), dry_run=True).commands)
    assert f"systemctl enable {TIMER}" in said and "root@node2:tank/web" in said
    assert jobs.read_replication_status(ClusterSnapshot()).jobs == ()
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    assert "root@node2:tank/web" in str(
        jobs.replicate_guest("web", ClusterSnapshot(), dry_run=True).commands
    )
    assert not THERE.exists()
    assert f"systemctl disable --now {TIMER}" in str(
        jobs.delete_job("web", ClusterSnapshot(), dry_run=True).commands
    )
    assert len(jobs.read_replication_status(ClusterSnapshot()).jobs) == 1


def test_containers_on_zfs_are_replicated(cib: Memory) -> None:
    cib.replace("guest-container-mail__1", "node1:" + "1" * 64)
    # It came from another node: its record stayed there, and its disk is where the node's own are.
    assert jobs.read_guest_disks("mail", ClusterSnapshot()).datasets == ("tank/container-mail",)
    cib.replace("guest-container-mail__2", "node2:" + "1" * 64)
    assert jobs.read_guest_disks("mail", ClusterSnapshot()).datasets == ()
    text = config.PATH.read_text().replace('"zfs"', '"directory"').replace("dataset", "path")
    config.PATH.write_text(text.replace('"tank"', '"/tank"'))
    cib.replace("guest-container-mail__3", "node1:" + "1" * 64)
    assert jobs.read_guest_disks("mail", ClusterSnapshot()).others == (
        "the container's files (directory)",
    )


def test_a_container_that_runs_from_a_replica_in_an_extra_pool_is_replicated(cib: Memory) -> None:
    cib.replace("guest-container-mail__2", "node1:" + "1" * 64)
    cib.replace("disks-container-mail", "node2:extra/container-mail")
    assert jobs.read_guest_disks("mail", ClusterSnapshot()).datasets == ("extra/container-mail",)


def test_a_volume_that_an_ha_container_got_on_another_node_is_replicated(cib, monkeypatch):
    cib.replace("guest-container-mail__1", "node1:" + "1" * 64)
    storage, copy = config.load().storage, definition_copy_path("container-mail")
    volume = ContainerDisk(id="disk1", path="/srv", storage=storage, size_bytes=1)
    record = ContainerMetadata(storage=storage, disk_bytes=1, template="", volumes=(volume,))
    old = "lxc.uts.name = mail\n"
    write_atomically(Path("/var/lib/lxc/mail/config"), old)
    write_atomically(copy, with_disks(old, "mail", record))
    monkeypatch.setattr(jobs, "parse_ha_resources", lambda _: {"container-mail"})
    datasets = ("tank/container-mail", "tank/container-mail_disk1")
    assert jobs.read_guest_disks("mail", ClusterSnapshot()).datasets == datasets


def cut() -> None:
    raise PowerCut


def test_nothing_is_lost_by_random_runs(cib: Memory, monkeypatch: pytest.MonkeyPatch) -> None:
    """The machine works, fails over to node2 and back, and runs of its job have accidents."""
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    chance, newest, only_there, even = random.Random(SEED), "first", set(), False
    end = time.monotonic() + SECONDS
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    for number in count():
        step = chance.choice(["write", "fail over", "run", "run"])
        if step == "write":
            newest = f"here {number}"
            (HERE / "web/data").write_text(newest)
        elif step == "run":
            how = chance.choice(HOWS)
            accident = Accident(chance.randrange(12), how) if how else Accident(99, "fails")
            with monkeypatch.context() as patched:
                patched.setattr(process, "execute", Programs(accident, bytearray(1), cut))
                try:
                    jobs.replicate_guest("web", ClusterSnapshot())
                    even = replica() == newest
                    assert even
                except (SlipwayError, PowerCut):
                    even = False
        elif even:
            only_there.add(f"there {number}")
            (THERE / "web/data").write_text(f"there {number}")
            cib.replace(
                select_divergence_record("vm-web", "node2").name,
                str(Divergence(1000 + number, 940)),
            )
            even = False
        there = {path.read_text() for path in THERE.glob("web*/data")}
        assert only_there <= there and (HERE / "web/data").read_text() == newest
        if time.monotonic() > end:
            print(f"{number} steps, {len(only_there)} disks were kept")
            return


@pytest.mark.usefixtures("unguarded")
def test_when_all_targets_were_reached_the_source_keeps_what_they_need(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    for before in ("node8", "node9"):
        process.run(["zfs", "snapshot", f"tank/web@syncoid_node2_{before}_2026-01-01:00:00:00"])
    jobs.replicate_guest("web", ClusterSnapshot())
    (here,), (there,) = ((place / "web").glob("@*") for place in (HERE, THERE))
    assert here.name == there.name and here.name.startswith("@syncoid_node2_node1_")


def test_a_replica_that_never_came_has_no_time(cib: Memory) -> None:
    cib.replace("replica-vm-web", "900:node1,node2")
    cib.replace(select_outcome_record("vm-web", "node2").name, "node1:0:0:no route")
    (row,) = jobs.read_replication_status(ClusterSnapshot()).jobs
    assert (row.last, row.age, row.bytes, row.error) == (None, None, None, "no route")


def test_newer_disks_are_told_of_until_somebody_has_removed_them(cib: Memory) -> None:
    (HERE / "web.returned").mkdir()
    (HERE / "web.returned/data").write_text("newer")
    cib.replace(
        select_divergence_record("vm-web", "node1").name,
        str(Divergence(1000, 940, ("tank/web.returned",))),
    )
    cib.replace(
        select_divergence_record("vm-web", "node2").name,
        str(Divergence(1000, 940, ("tank/elsewhere",))),
    )
    reconcile_replication()
    assert [row.node for row in jobs.read_replication_status(ClusterSnapshot()).newer] == [
        "node1",
        "node2",
    ]
    shutil.rmtree(HERE / "web.returned")
    reconcile_replication()
    assert [row.node for row in jobs.read_replication_status(ClusterSnapshot()).newer] == ["node2"]
    assert "ssh-node1" not in cib.texts()


def test_the_job_of_another_members_guest_is_not_run_here(cib: Memory) -> None:
    cib.replace("replica-vm-web", "900:node1,node2")
    cib.replace("guest-vm-web__2", "node2:" + "1" * 64)
    with pytest.raises(SlipwayError, match="vm web belongs to node2"):
        jobs.replicate_guest("web", ClusterSnapshot())
    reconcile_replication()
    assert not list(Path("/etc/systemd/system").glob("slipway-replicate-*"))


def test_nothing_is_told_twice(cib: Memory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each change of the CIB has every member look."""
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    cib.replace("disks-vm-web", "node1:tank/web")
    cib.replace("maintenance-node2", "empty:5:return:")
    monkeypatch.setattr(Cib, "replace", lambda _, name, _text: pytest.fail(name))
    reconcile_replication()
    jobs.replicate_guest("web", ClusterSnapshot())


def test_a_guest_under_ha_needs_its_disks_where_it_may_start(
    cib: Memory, monkeypatch: pytest.MonkeyPatch
) -> None:
    pair = HaGroup(name="pair", nodes={"node1": 2, "node3": 1}, restricted=True)
    guests = {"vm-web": ("pair", True), "vm-any": (None, True), "vm-shared": (None, False)}
    resources = {
        key: HaResource(key, group, "started", False, local)
        for key, (group, local) in guests.items()
    }
    seen = HaClusterState("node1", frozenset(NODES), groups={"pair": pair}, resources=resources)
    monkeypatch.setattr(ha, "read_ha_cluster_state", lambda *_: seen)
    assert jobs.read_replication_cluster_state("node1", ClusterSnapshot()).needed == {
        "vm-web": {"node1", "node3"},
        "vm-any": set(NODES),
    }


def test_times_of_a_member_whose_clock_is_ahead(cib: Memory) -> None:
    cib.replace("replica-vm-web", "900:node1,node2")
    cib.replace(select_outcome_record("vm-web", "node2").name, f"node1:{2**32}:7:")
    cib.replace(select_divergence_record("vm-web", "node2").name, str(Divergence(60, 61)))
    cib.replace(select_divergence_record("vm-web", "node3").name, str(Divergence(60, 0)))
    found = jobs.read_replication_status(ClusterSnapshot())
    assert [(row.every, row.age, row.bytes) for row in found.jobs] == [(900, 0, 7)]
    assert [(row.started, row.lost) for row in found.newer] == [
        ("1970-01-01T00:01:00+00:00", 0),
        ("1970-01-01T00:01:00+00:00", None),
    ]
    jobs.delete_job("web", ClusterSnapshot())
    assert [row.node for row in jobs.read_replication_status(ClusterSnapshot()).newer] == ["node3"]


def test_every_target_that_fails_is_told_of_in_a_line(cib: Memory) -> None:
    """Also when the guest has been stopped. Nothing is removed that one of them may need."""
    stand_in("syncoid", "printf '%0400d' 0 | tr 0 x >&2; exit 2")
    process.run(["zfs", "snapshot", "tank/web@syncoid_node9_node1_2026-01-01:00:00:00"])
    jobs.save_job("web", ["node2", "node3"], 900, ClusterSnapshot())
    cib.replace(select_divergence_record("vm-web", "node1").name, str(Divergence(1000, 940)))
    for run in (
        lambda: jobs.replicate_guest("web", ClusterSnapshot()),
        lambda: jobs.run_final_replication("vm-web", ClusterSnapshot()),
    ):
        with pytest.raises(SlipwayError) as raised:
            run()
        said = [f"web: not replicated to {node}: {'x' * 300}" for node in NODES[1:]]
        assert str(raised.value).splitlines() == said
    assert list((HERE / "web").glob("@syncoid_node9_*"))
    assert (
        cib.texts()["disks-vm-web"] == "node1:tank/web"
        and not jobs.read_replication_status(ClusterSnapshot()).newer
    )


def test_a_command_and_the_reconciler_change_timers_one_at_a_time(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    for path in plan.UNIT_DIR.glob(f"{plan.UNIT_PREFIX}*"):
        path.unlink()
    with ThreadPoolExecutor(1) as pool, file_lock(reconcile.LOCK):
        other = pool.submit(reconcile.reconcile_replication, cib)
        assert not wait([other], timeout=0.5).done
    other.result()
    assert list(plan.UNIT_DIR.glob(f"{plan.UNIT_PREFIX}*"))


def test_only_root_reads_who_may_come(cib: Memory) -> None:
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    assert ssh_keys.AUTHORIZED_KEYS.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("program", ["false", "no-such-program"])
def test_snapshots_that_cannot_be_removed_fail_no_run(cib, monkeypatch, caplog, program):
    monkeypatch.setattr(jobs.snapshots, "prune", lambda *_: process.run([program]))
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    assert "snapshots of vm web stay until the next run" in caplog.text


def test_a_machine_under_ha_that_is_off_has_the_disks_of_its_copy(cib: Memory) -> None:
    definition_copy_path("vm-web").parent.mkdir(parents=True, exist_ok=True)
    definition_copy_path("vm-web").write_text(MACHINE)
    Path("/etc/libvirt/qemu/web.xml").unlink()
    assert jobs.read_guest_disks("web", ClusterSnapshot()).datasets == ("tank/web",)


def test_a_key_is_made_wherever_its_folder_is_or_is_not(cib: Memory, tmp_path: Path) -> None:
    for name in ("first", "second"):
        assert ssh_keys.ensure_local_keys(tmp_path / "a/b" / name).endswith(" AAAAhost")
