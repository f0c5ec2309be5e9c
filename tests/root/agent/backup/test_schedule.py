"""Schedules: what systemd does with them, now and after the next start."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from agent.__main__ import main, make_parser
from agent.backup import executor, operations, schedule, status
from agent.backup.schedule import BackupSchedule
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.process import run
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems.node import evaluate_node
from tests.accidents.actions import CUTS, Incident
from tests.places import TOP
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import ACTIVE, install, own_folders, stand_in

UNITS = Path("/etc/systemd/system")


@pytest.fixture(autouse=True)
def node(tmp_path: Path) -> Iterator[None]:
    with own_folders(tmp_path):
        install("systemctl")
        yield


def begin(calendar: str, *guests: str, keep: int = 7) -> list[str]:
    """Begin or change the schedule `nightly`; gives what its service runs."""
    run_plan(schedule.plan_add_schedule("nightly", guests, "/srv/backups", keep, calendar))
    lines = (UNITS / "slipway-backup-nightly.service").read_text().splitlines()
    return next(shlex.split(line) for line in lines if line.startswith("ExecStart="))


def test_a_schedule_comes_due_now_and_after_a_start_of_the_node() -> None:
    for calendar in ("daily", "Mon..Fri 22:30"):
        begin(calendar)
        runs = (ACTIVE / "slipway-backup-nightly.timer").read_text()
        assert f"OnCalendar={calendar}\n" in runs and "Persistent=true\n" in runs
        assert (UNITS / "timers.target.wants/slipway-backup-nightly.timer").exists()
    said = run(["systemd-analyze", "verify", UNITS / "slipway-backup-nightly.timer"], check=False)
    assert "Unknown" not in said.stderr and "Failed" not in said.stderr


def test_it_runs_a_command_that_there_is() -> None:
    program, *words = begin("daily", "web", "mail", keep=3)
    assert program == "ExecStart=/usr/bin/slipway"
    options = make_parser("backup").parse_args(words)
    assert (options.guests, options.all, options.keep) == (["web", "mail"], False, 3)
    assert options.place == "/srv/backups"
    options = make_parser("backup").parse_args(begin("daily")[1:])
    assert (options.guests, options.all) == ([], True)


def test_a_backup_that_fails_is_a_problem_until_one_works(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def dangers() -> list[str]:
        answer = NodeReport(
            parts={"backups": ReportSection(value=status.read_backup_status().model_dump())}
        )
        return [each.what for each in evaluate_node("node1", answer, "") if each.level == "danger"]

    def back_up(*words: str, failed: tuple[str, ...] = ()) -> None:
        monkeypatch.setattr(executor, "back_up_guests", lambda *_words, **_options: failed)
        main(["backup", "run", *words])

    monkeypatch.setattr(executor, "list_kinds_to_back_up", lambda: [("vm", "web"), ("vm", "db")])
    place = tmp_path / "nas"
    run_plan(schedule.plan_add_schedule("nightly", (), str(place), 7, "daily"))
    back_up("--all", "--to", "/mistyped")
    assert dangers() == []
    back_up("--all", "--to", str(place))
    assert ["directory does not exist" in what for what in dangers()] == [True, True]
    place.mkdir()
    back_up("--all", "--to", str(place), failed=("db: write: no space left",))
    back_up("web", "--to", str(place))
    back_up("db", "--to", str(tmp_path))
    assert dangers() == ["VM db has no recent backup: the last run failed: write: no space left"]
    back_up("db", "--to", str(place))
    assert dangers() == []


def test_an_ended_schedule_leaves_nothing() -> None:
    before = sorted(UNITS.rglob("*"))
    begin("daily")
    run_plan(schedule.plan_remove_schedule("nightly"))
    assert sorted(UNITS.rglob("*")) == before and list(ACTIVE.iterdir()) == []
    assert not list(Path("/etc/systemd/loaded").glob("slipway-backup-*"))


@pytest.mark.parametrize("how", CUTS)
def test_a_schedule_whose_end_was_cut_off_can_be_ended(how: str) -> None:
    """Or there is none any more."""
    before, number, happened = sorted(UNITS.rglob("*")), 0, True
    while happened:
        begin("daily")
        incident = Incident(number, how)
        for end in (incident.meet, lambda function: function()):
            with suppress(SlipwayError, KeyboardInterrupt):
                end(lambda: run_plan(schedule.plan_remove_schedule("nightly")))
        assert sorted(UNITS.rglob("*")) == before and list(ACTIVE.iterdir()) == []
        number, happened = number + 1, incident.happened
    assert number > 3


@pytest.mark.parametrize(
    ("name", "guests", "place"),
    [
        ("a b", [], "/b"),
        ("a", ["x y"], "/b"),
        ("a", [], "/b c"),
        ("a", [], "/b%n"),
        ("..", [], "/b"),
    ],
)
def test_what_a_unit_would_read_otherwise(name: str, guests: list[str], place: str) -> None:
    with pytest.raises(SlipwayError):
        schedule.plan_add_schedule(name, guests, place, 7, "daily")


def test_a_schedule_that_is_not_there() -> None:
    with pytest.raises(SlipwayError, match="no schedule never"):
        schedule.plan_remove_schedule("never")


def test_every_member_has_the_schedules_of_its_cluster() -> None:
    """A schedule that was made on this node before the cluster stays."""
    begin("daily", "web")
    shared = Memory()
    made = BackupSchedule(3, "nas", ("db",), "Sat 03:00")
    schedule.publish_schedule("weekly", made, show=False, shared=shared)
    schedule.publish_schedule(
        "all", BackupSchedule(7, "nas", (), "daily"), show=False, shared=shared
    )
    schedule.reconcile_units(shared.texts())
    assert "OnCalendar=Sat 03:00\n" in (ACTIVE / "slipway-backup-weekly.timer").read_text()
    assert set(schedule.list_local_schedules()) == {"nightly", "weekly", "all"}
    assert schedule.list_local_schedules()["weekly"] == made
    service = (UNITS / "slipway-backup-all.service").read_text()
    words = next(line.split()[1:] for line in service.splitlines() if line.startswith("ExecStart"))
    options = make_parser("backup").parse_args(words)
    assert options.all and options.here
    shared.delete("schedule-weekly")
    schedule.reconcile_units(shared.texts())
    assert set(schedule.list_local_schedules()) == {"nightly", "all"}


def test_a_command_and_the_reconciler_change_units_one_at_a_time(monkeypatch):
    def check_lock(*_commands, **_options):
        with pytest.raises(RuntimeError), file_lock(schedule.LOCK, Mock(side_effect=RuntimeError)):
            pass
        checked.append(True)

    checked = []
    begin("daily")
    monkeypatch.setattr(schedule, "run_plan", check_lock)
    monkeypatch.setattr(operations, "apply_plan", check_lock)
    schedule.reconcile_units({"schedule-all": "3|nas||daily"})
    operations.remove_schedule(operations.RemoveScheduleRequest(name="nightly"))
    assert len(checked) == 2


def test_times_are_systemds() -> None:
    schedule.check_calendar("Mon..Fri 22:30")
    with pytest.raises(SlipwayError, match="invalid calendar expression"):
        schedule.check_calendar("whenever")


def test_a_schedule_of_the_cluster_ends_for_all_and_is_begun_once() -> None:
    """A timer that starts anew would forget when it is due."""
    shared, made = Memory(), BackupSchedule(3, "nas", (), "daily")
    corosync_conf.PATH.touch()
    schedule.publish_schedule("all", made, show=True, shared=shared)
    assert not shared.texts()
    schedule.publish_schedule("all", made, show=False, shared=shared)
    schedule.reconcile_units(shared.texts())
    (ACTIVE / "slipway-backup-all.timer").unlink()
    schedule.reconcile_units(shared.texts())
    assert not list(ACTIVE.iterdir())
    schedule.delete_cluster_schedule("all", show=True, shared=shared)
    assert shared.texts()
    schedule.delete_cluster_schedule("all", show=False, shared=shared)
    assert not shared.texts()


def test_no_member_is_told_of_a_schedule_that_none_can_have() -> None:
    shared = Memory()
    with pytest.raises(SlipwayError, match="invalid schedule name: 'a b'"):
        schedule.publish_schedule(
            "a b", BackupSchedule(3, "nas", (), "daily"), show=False, shared=shared
        )
    assert not shared.texts()


def test_units_of_the_clusters_schedule_stay_when_its_timer_does_not_start() -> None:
    """It does at the next start of the node."""
    stand_in("systemctl", '[ "$1" != restart ]')
    with pytest.raises(SlipwayError, match="systemctl"):
        schedule.reconcile_units({"schedule-all": "3|nas||daily"})
    assert schedule.list_local_schedules() == {"all": BackupSchedule(3, "nas", (), "daily")}


@pytest.mark.parametrize("calendar", ["--help", "1970-01-01", "*-02-30", "daily\n"])
def test_a_schedule_that_would_never_run_is_rejected(calendar: str) -> None:
    with pytest.raises(SlipwayError, match="invalid calendar expression|never run"):
        schedule.check_calendar(calendar)


@pytest.fixture
def records(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The records of the cluster that this node is a member of."""
    shared = Memory()
    corosync_conf.PATH.touch()
    for method in ("texts", "replace", "delete"):
        monkeypatch.setattr(Cib, method, staticmethod(getattr(shared, method)))
    return shared.kept


@pytest.mark.parametrize(("folder", "guest"), [("my backups", "web"), ("backups", "Büro")])
def test_a_rejected_schedule_is_not_stored(records, tmp_path: Path, folder, guest) -> None:
    (tmp_path / folder).mkdir()
    words = ["nightly", guest, "--on", "daily", "--to", str(tmp_path / folder)]
    assert main(["backup", "schedule", *words]) == 1
    assert records == {}


@pytest.mark.parametrize("record", ["7|/my backups||daily", "7|/a|b||daily", "7|nas||--help", "x"])
def test_an_invalid_record_is_skipped_and_can_be_removed(records, caplog, record: str) -> None:
    """Earlier releases stored such records."""
    records.update({"schedule-bad": record, "schedule-good": "3|nas||daily"})
    schedule.reconcile_units(records)
    assert set(schedule.list_local_schedules()) == {"good"}
    assert "slipway backup job delete bad" in caplog.text
    assert main(["backup", "schedule", "bad", "--remove"]) == 0
    assert set(records) == {"schedule-good"}


def test_viewers_may_run_backup_status() -> None:
    rules = (TOP / "config-templates/package/etc/sudoers.d/slipway-roles").read_text()
    patterns = re.findall(r"\^.*\$", rules.partition("SLIPWAY_OPERATE")[0])
    commands = ("backup status", "backup status --json", "backup list --from /", "backup run --all")
    allowed = [each for each in commands if any(re.match(one, each) for one in patterns)]
    assert allowed == ["backup status", "backup status --json"]
