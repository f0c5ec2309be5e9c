"""Backup jobs: what systemd does with them, now and after the next boot."""

from __future__ import annotations

import re
import shlex
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from agent.__main__ import main, make_parser
from agent.backup import executor, schedule, status
from agent.backup.job_model import BackupJob
from agent.backup.section import SECTION, read_jobs
from agent.configuration import change_section
from agent.configuration.model import StoredSection
from agent.configuration.records import ORIGINS, SECTIONS
from agent.configuration.store import open_local_store, read_snapshot
from agent.configuration.sync import synchronize
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems.node import evaluate_node
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from tests.accidents.actions import CUTS, Incident
from tests.places import DATA, TOP
from tests.unit.agent.own_node import ACTIVE, install, own_folders, stand_in

UNITS = Path("/etc/systemd/system")
SERVICE = UNITS / "slipway-backup-nightly.service"
STORED_UNITS = DATA / "released/0.1.0/node1/etc/systemd/system"
STORED_JOBS = {
    "nightly": BackupJob(on="Sat 03:00", to="nas"),
    "web": BackupJob(on="*:0/15", to="/srv/backups", keep=2, guests=("web", "mail")),
}


@pytest.fixture(autouse=True)
def node(tmp_path: Path) -> Iterator[None]:
    with own_folders(tmp_path):
        install("systemctl")
        yield


def apply(**jobs: BackupJob) -> list[str]:
    return list(schedule.apply_jobs(jobs, "node1"))


def begin(calendar: str = "daily", **values) -> None:
    assert apply(nightly=BackupJob(on=calendar, to="/srv/backups", **values)) == []


def list_commands() -> list[list[str]]:
    return [shlex.split(x) for x in re.findall("(?m)^ExecStart=(.*)", SERVICE.read_text())]


def copy_stored_units() -> None:
    for path in STORED_UNITS.glob("slipway-backup-*"):
        shutil.copy(path, UNITS)


def test_a_schedule_comes_due_now_and_after_a_start_of_the_node() -> None:
    for calendar in ("daily", "Mon..Fri 22:30"):
        begin(calendar)
        runs = (ACTIVE / "slipway-backup-nightly.timer").read_text()
        assert f"OnCalendar={calendar}\n" in runs and "Persistent=true\n" in runs
        assert (UNITS / "timers.target.wants/slipway-backup-nightly.timer").exists()
    said = run(["systemd-analyze", "verify", UNITS / "slipway-backup-nightly.timer"], check=False)
    assert "Unknown" not in said.stderr and "Failed" not in said.stderr


def test_it_runs_a_command_that_there_is() -> None:
    begin()
    [[program, *words]] = list_commands()
    options = make_parser("backup").parse_args(words)
    assert (program, options.name, options.here) == ("/usr/bin/slipway", "nightly", True)


@pytest.mark.parametrize("has_rolled_back", [True, False])
def test_a_job_keeps_running_after_a_rollback(has_rolled_back) -> None:
    ROLLBACK_SNAPSHOT_MARKER.parent.mkdir(parents=True)
    ROLLBACK_SNAPSHOT_MARKER.touch()
    begin(guests=("web", "mail"), keep=3)
    stand_in("slipway", f'[ "$2" != job ] || exit {2 * has_rolled_back}; echo "$*"')
    expected = "backup run web mail --to /srv/backups --keep 3\n" * has_rolled_back
    assert run(list_commands()[1]).stdout == expected
    assert not read_jobs(), "the fallback must not count as a job in the earlier format"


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
    change_section(SECTION, lambda _: {"nightly": BackupJob(on="daily", to=str(place))})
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
    begin()
    apply()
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
                end(apply)
        assert sorted(UNITS.rglob("*")) == before and list(ACTIVE.iterdir()) == []
        number, happened = number + 1, incident.happened
    assert number > 3


@pytest.mark.parametrize(
    ("name", "guest", "folder", "reason"),
    [
        ("a b", "web", "b", "a job's name"),
        ("..", "web", "b", "a job's name"),
        ("a", "x y", "b", "x y"),
        ("a", "Büro", "b", "Büro"),
        ("a", "web", "b c", "may contain only"),
        ("a", "web", "b%n", "may contain only"),
    ],
)
def test_what_a_unit_would_read_otherwise(tmp_path, capsys, name, guest, folder, reason) -> None:
    (tmp_path / folder).mkdir()
    words = [name, guest, "--on", "daily", "--to", str(tmp_path / folder)]
    assert main(["backup", "job", "create", *words]) == 1
    assert reason in capsys.readouterr().err and not read_jobs() and not schedule.read_services()


@pytest.mark.parametrize("verb", ["delete", "run"])
def test_a_job_that_is_not_there(capsys, verb) -> None:
    assert main(["backup", "job", verb, "never"]) == 1
    assert "no backup job never" in capsys.readouterr().err


def test_a_job_of_other_members_has_no_units() -> None:
    begin(nodes=("node1", "node2"))
    assert SERVICE.exists()
    begin(nodes=("node2",))
    assert not SERVICE.exists()


def test_every_change_of_a_job_is_a_revision(tmp_path, capsys) -> None:
    file = tmp_path / "cluster.toml"
    file.write_text("[backup-jobs]\n")
    for line in (f"create nightly --on daily --to {tmp_path}", "set nightly --keep 60"):
        revision = str(read_snapshot().revision)
        assert main(["backup", "job", *line.split()]) == 0
        assert main(["config", "apply", "--if-revision", revision, str(file)]) == 1
    assert main(["backup", "job", "delete", "nightly"]) == 0 and not SERVICE.exists()
    assert main(["config", "revert", str(read_snapshot().revision - 1)]) == 0
    assert read_jobs()["nightly"].keep == 60 and SERVICE.exists()


def test_the_jobs_in_a_standalone_nodes_units_are_migrated() -> None:
    """`slipway backup job` of 0.4.0 changed the units, but not the section."""
    copy_stored_units()
    outdated = {name: {"on": "daily", "to": "/old"} for name in ("web", "deleted")}
    SECTIONS[SECTION.name].write(open_local_store(), StoredSection(value=outdated))
    ORIGINS.write(open_local_store(), {SECTION.name: ""})
    assert read_jobs() == STORED_JOBS
    assert not synchronize([SECTION]).list_obstacles()
    assert read_snapshot().read(SECTION) == STORED_JOBS
    assert [x[1:] for x in list_commands()] == ["backup job run nightly --here".split()]


def test_what_was_changed_after_a_rollback_survives_the_second_upgrade() -> None:
    change_section(SECTION, lambda _: {"web": BackupJob(on="daily", to="/srv", keep=1)})
    copy_stored_units()
    synchronize([SECTION])
    assert read_snapshot().read(SECTION) == STORED_JOBS


def test_times_are_systemds() -> None:
    schedule.check_calendar("Mon..Fri 22:30")
    with pytest.raises(SlipwayError, match="invalid calendar expression"):
        schedule.check_calendar("whenever")


def test_an_unchanged_timer_is_not_restarted() -> None:
    """It would forget when it is due."""
    begin()
    (ACTIVE / "slipway-backup-nightly.timer").unlink()
    begin()
    assert not list(ACTIVE.iterdir())


def test_a_timer_that_does_not_start_is_reported_and_tried_again() -> None:
    job = BackupJob(on="daily", to="nas")
    stand_in("systemctl", '[ "$1 $2" != "restart slipway-backup-bad.timer" ]')
    for _ in range(2):
        [problem] = apply(bad=job, good=job)
        assert "the job bad is not scheduled" in problem and schedule.read_timer("good")


@pytest.mark.parametrize("calendar", ["--help", "1970-01-01", "*-02-30", "daily\n"])
def test_a_schedule_that_would_never_run_is_rejected(calendar: str) -> None:
    with pytest.raises(SlipwayError, match="invalid calendar expression|never run"):
        schedule.check_calendar(calendar)


def test_viewers_may_run_backup_status() -> None:
    rules = (TOP / "config-templates/package/etc/sudoers.d/slipway-roles").read_text()
    patterns = re.findall(r"\^.*\$", rules.partition("SLIPWAY_OPERATE")[0])
    commands = ("backup status", "backup status --json", "backup list --from /", "backup run --all")
    allowed = [each for each in commands if any(re.match(one, each) for one in patterns)]
    assert allowed == ["backup status", "backup status --json"]
