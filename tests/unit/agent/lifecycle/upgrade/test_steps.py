"""A node that upgrades itself loses power at any moment: it ends in one system, and says why."""

from __future__ import annotations

import errno
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from agent.cluster.pacemaker.guard import NoQuorumError
from agent.core.errors import SlipwayError
from agent.lifecycle.first_boot import status
from agent.lifecycle.maintenance.model import MaintenanceRecord
from agent.lifecycle.upgrade import steps
from agent.lifecycle.upgrade.checks import FailedCheck
from agent.lifecycle.upgrade.model import (
    PLAN,
    PROGRESS,
    UpgradePlan,
    UpgradeProgress,
    parse_upgrade_progress,
)
from agent.ownership.replication_records import REPLICATION_JOBS, ReplicationJob
from tests.unit.agent.cluster.shared import Memory

OWN, DEAD = "node1", "node2"
READY = status.AgentStatus(stage="ready", ready=True, unmet=())
STUCK = status.AgentStatus(stage="failed", ready=False, unmet=("cluster: it does not take part",))
# More than an upgrade has, with a way back.
ACTIONS = 40


class Off(BaseException):
    """The node restarts, or its power fails."""


@dataclass
class World:
    """A node with a root, and maybe a copy of it; versions are "old", "new", and "half".

    cut: the number of the action before or after which the power fails; broken: the new system does
    not get ready; room: for a copy; full: the
    number of the action for which the disk has none; stuck: why the node does not become empty.
    """

    cut: float = 1000
    broken: bool = False
    copies: bool = True
    room: bool = True
    full: int = 0
    stuck: str = ""
    root: str = "old"
    copy: str = ""
    loaders: str = "old"
    next: str = ""
    begun: int = 0
    back: bool = False
    enabled: bool = True
    done: int = 0
    texts: Memory = field(default_factory=Memory)

    def act(self, change: Callable[[], object]) -> None:
        self.done += 1
        if self.done == self.cut + 0.5:
            raise Off
        if self.done == self.full:
            raise OSError(errno.ENOSPC, "No space left on device")
        change()
        if self.done == self.cut:
            raise Off

    def set(self, **values: object) -> None:
        self.act(lambda: self.__dict__.update(values))

    def boot(self) -> None:
        """As GRUB does it, and the program in the copy."""
        if self.next == "new":
            self.next = "old"
        elif self.next == "old" and self.copy:
            self.back, self.root, self.copy = True, self.copy, ""

    # What agent.lifecycle.upgrade.steps asks of agent.lifecycle.upgrade.rollback.

    def detect_root_volume(self) -> object:
        return self if self.copies else None

    def create_root_snapshot(self, _root: object, begun: int) -> None:
        if self.begun != begun:
            self.set(copy=self.root)
            self.set(next="old")
            self.set(begun=begun)

    def verify_and_prepare_snapshot(self) -> None:
        assert self.copy

    def delete_root_snapshot(self, _root: object) -> None:
        self.set(copy="", next="", begun=0)

    def has_rollback_failed(self) -> bool:
        return False

    def read_snapshot_time(self) -> int:
        return self.begun

    def has_unreported_rollback(self) -> bool:
        return self.back

    def select_next_boot_system(self, system: str) -> None:
        self.set(next=system)

    def confirm_new_system(self) -> None:
        self.set(next="")

    def finish_rollback(self) -> None:
        self.set(next="", begun=0)

    def sync_boot(self) -> None:
        self.loaders = self.root

    def delete_rollback_marker(self) -> None:
        self.set(back=False)

    # And of others.

    def run(self, argv: Sequence[str], **_options: object) -> None:
        if "reboot" in argv:
            raise Off
        if steps.UNIT in argv:
            self.set(enabled=False)

    def install(self, **_options: object) -> None:
        assert "maintenance-node1" in self.texts.kept, "guests are on the node"
        self.set(root="half")
        self.set(root="new")

    def seen(self, _path: Path) -> status.AgentStatus:
        return STUCK if self.broken and self.root == "new" else READY


def upgrade(world: World, monkeypatch: pytest.MonkeyPatch, *failed: FailedCheck) -> UpgradeProgress:
    """Let the node do it, with all its restarts."""
    texts = world.texts
    what = UpgradePlan(release="2", source="x", order=(DEAD, OWN), begun=7)
    texts.replace(PLAN.name, what.model_dump_json())
    steps.publish_progress(DEAD, "skipped", texts)
    for name, fake in {
        "rollback": world,
        "run": world.run,
        "READY_SECONDS": 0,
        "SETTLE_SECONDS": 0,
        "local_daemons": type("Member", (), {"is_cluster_configured": lambda: True}),
    }.items():
        monkeypatch.setattr(steps, name, fake)
    monkeypatch.setattr(steps.query, "run_cluster_checks", lambda _own: failed)
    for name in ("run_node_checks", "run_release_checks"):
        monkeypatch.setattr(steps.query, name, lambda *_words, **_options: ())
    monkeypatch.setattr(
        steps.query, "explain_no_snapshot_space", lambda _root: "" if world.room else "none"
    )
    monkeypatch.setattr(steps.releases, "download_release", lambda *_words, **_options: None)
    monkeypatch.setattr(steps.releases, "install_release", world.install)
    monkeypatch.setattr(steps.releases, "has_zfs", lambda: False)
    monkeypatch.setattr(steps.installed, "pause_apt_daily_jobs", nullcontext)
    monkeypatch.setattr(steps.status, "load", world.seen)
    empty = str(MaintenanceRecord("emptying" if world.stuck else "empty", 1, why=world.stuck))
    monkeypatch.setattr(
        steps.maintenance,
        "enter_maintenance",
        lambda own, place, stay: place.replace(f"maintenance-{own}", empty),
    )
    monkeypatch.setattr(steps.maintenance, "start_maintenance_if_needed", lambda *_words: None)
    monkeypatch.setattr(
        steps.maintenance,
        "leave_maintenance",
        lambda own, place: place.delete(f"maintenance-{own}"),
    )
    for _ in range(10):
        try:
            steps.run_upgrade_steps(OWN, texts)
            break
        except Off:
            world.boot()
    assert "maintenance-node1" not in texts.kept
    assert not world.enabled and not world.back
    return parse_upgrade_progress(texts.texts(), OWN)


@pytest.mark.parametrize("broken", [False, True])
def test_it_ends_whole(broken: bool) -> None:
    for cut in (x / 2 for x in range(2, 2 * ACTIONS)):
        print(f"{cut=}")
        world = World(cut=cut, broken=broken)
        with pytest.MonkeyPatch.context() as patched:
            end = upgrade(world, patched)
        if end.step == "done":
            assert not broken and world.root == "new" and world.next == ""
        else:
            assert end.step == "failed" and end.why and world.root == "old" and world.next == ""


def test_without_a_cut_it_is_upgraded(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World()
    assert upgrade(world, monkeypatch).step == "done"
    assert world.root == "new" and world.copy == "old" and world.done < ACTIONS
    assert world.loaders == "new"


@pytest.mark.parametrize(
    ("boots_choice", "root", "why"),
    [(True, "old", "the administrator requested"), (False, "new", "the old system did not boot")],
)
def test_a_requested_rollback_reboots_once(boots_choice, root, why, monkeypatch, tmp_path):
    """The firmware may boot a replaced disk, whose menu has not been told of the choice."""
    world = World()
    upgrade(world, monkeypatch)
    monkeypatch.setattr(steps, "REBOOT_PENDING", tmp_path / "pending")
    steps.publish_progress(OWN, "returning", world.texts)
    for _ in ("the first run", "another before the reboot"):
        with pytest.raises(Off):
            steps.run_upgrade_steps(OWN, world.texts)
    steps.REBOOT_PENDING.unlink()
    if boots_choice:
        world.boot()
    steps.run_upgrade_steps(OWN, world.texts)
    end = parse_upgrade_progress(world.texts.texts(), OWN)
    assert (end.step, world.root, world.next) == ("failed", root, "") and why in end.why


@pytest.mark.parametrize("cut", [x / 2 for x in range(2, 20)])
def test_without_a_copy_the_installation_goes_on(
    cut: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = World(cut=cut, copies=False)
    assert upgrade(world, monkeypatch).step == "done" and world.root == "new"


def test_without_room_for_a_copy_none_is_made(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(room=False)
    assert upgrade(world, monkeypatch).step == "done" and (world.root, world.copy) == ("new", "")


# At the copy, at the first package and the last, at the boot menu.
@pytest.mark.parametrize("full", [1, 4, 5, 6])
def test_a_full_disk_is_the_reason(full: int, monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(full=full)
    end = upgrade(world, monkeypatch)
    assert end.step == "failed" and "No space left" in end.why and world.root == "old"


def test_a_node_alone_comes_back_from_a_disk_that_takes_no_reason(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = World(full=5)
    write = world.texts.replace

    def replace(name: str, text: str) -> None:
        if world.root == "half":
            raise OSError(errno.ENOSPC, "No space left on device")
        write(name, text)

    monkeypatch.setattr(world.texts, "replace", replace)
    end = upgrade(world, monkeypatch)
    assert end.why == f"the old system is back: {steps.INTERRUPTED}" and world.root == "old"


def test_a_guest_that_cannot_move_is_the_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(stuck="machine db cannot move")
    end = upgrade(world, monkeypatch)
    assert (end.step, end.why) == ("failed", "node1 was not drained: machine db cannot move")
    assert (world.root, world.copy) == ("old", "")


@pytest.mark.parametrize(("off", "step"), [(DEAD, "done"), ("node3", "failed")])
def test_only_who_is_skipped_may_be_off(
    off: str, step: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    failed = FailedCheck(name="members", what=f"{off} is off", node=off)
    assert upgrade(World(), monkeypatch, failed).step == step


def test_the_node_before_has_time_to_be_a_member(monkeypatch: pytest.MonkeyPatch) -> None:
    looks = [
        [FailedCheck(name="space", what="accepted")],
        [FailedCheck(name="members", what="node2 is off")],
    ]
    monkeypatch.setattr(steps.query, "run_cluster_checks", lambda _own: looks.pop())
    monkeypatch.setattr(steps.query, "run_node_checks", lambda _own: ())
    monkeypatch.setattr(steps, "POLL_SECONDS", 0)
    what = UpgradePlan(release="2", source="x", order=(OWN,), accepted=("space",))
    assert steps.STEPS["checking"](OWN, what, Memory()) == "fetching" and not looks


def test_a_release_that_cannot_be_fetched_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World()

    def away(*_words: object, **_options: object) -> None:
        raise SlipwayError("the server does not answer")

    texts = world.texts
    what = UpgradePlan(release="2", source="x", order=(OWN,), begun=7)
    texts.replace(PLAN.name, what.model_dump_json())
    texts.replace(PROGRESS.prefix + OWN, UpgradeProgress(step="fetching").model_dump_json())
    monkeypatch.setattr(steps.releases, "download_release", away)
    monkeypatch.setattr(steps.query, "run_release_checks", lambda *_words, **_options: ())
    monkeypatch.setattr(steps, "rollback", world)
    monkeypatch.setattr(steps, "run", world.run)
    steps.run_upgrade_steps(OWN, texts)
    end = parse_upgrade_progress(texts.texts(), OWN)
    assert (end.step, end.why) == ("failed", "the server does not answer") and world.root == "old"


def test_a_lost_quorum_is_no_reason_to_roll_back(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World()
    write, refusals = world.texts.replace, [NoQuorumError()]

    def replace(name: str, text: str) -> None:
        if "starting" in text and refusals:
            raise refusals.pop()
        write(name, text)

    monkeypatch.setattr(world.texts, "replace", replace)
    with pytest.raises(NoQuorumError):
        upgrade(world, monkeypatch)
    assert upgrade(world, monkeypatch).step == "done" and world.root == "new"


def test_damaged_progress_stops_the_upgrade():
    assert parse_upgrade_progress({"upgrade-node1": "{"}, "node1").step == "failed"


def test_an_outdated_replica_may_catch_up_in_its_next_run(monkeypatch):
    answers, texts = [(), *[(FailedCheck(name="disks", what="overdue"),)] * 3], Memory()
    monkeypatch.setattr(steps, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(steps, "POLL_SECONDS", 0)
    monkeypatch.setattr(steps.query, "run_cluster_checks", lambda _own: answers.pop())
    monkeypatch.setattr(steps.query, "run_node_checks", lambda _own: ())
    with pytest.raises(SlipwayError, match="overdue"):
        steps.STEPS["checking"](OWN, steps.EMPTY_PLAN, texts)
    REPLICATION_JOBS["vm-web"].write(texts, ReplicationJob(300, (OWN, DEAD)))
    assert steps.STEPS["checking"](OWN, steps.EMPTY_PLAN, texts) == "fetching"
