"""Runs backup jobs at their times, with one systemd service and timer for each job."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

from agent.backup import schedule_formats
from agent.backup.job_model import BackupJob, BackupJobs
from agent.core.command_plan import Command, command, plan_write_file, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.file_calls import delete_files
from agent.core.process import run
from agent.core.template import render
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER

UNIT_DIR = Path("/etc/systemd/system")
PREFIX = "slipway-backup-"
RUN_COMMAND = "slipway backup job run"


def check_calendar(calendar: str) -> None:
    """Raise SlipwayError unless the calendar expression is valid and occurs in the future."""
    argv = ["systemd-analyze", "calendar", "--", calendar]
    result = run(argv, check=False) if calendar.isprintable() else None
    if result is None or result.status != 0:
        reason = f"invalid calendar expression: {calendar!r}"
    elif "Next elapse: never" in result.stdout:
        reason = f"the job would never run: {calendar!r} is in the past"
    else:
        return
    hint = 'write "daily" or "Mon..Fri 22:30"'
    raise SlipwayError(reason, hint=hint, code=ErrorCode.INVALID, field="calendar")


def find_next_run(calendar: str) -> int:
    """Return the next time of a calendar expression, or 0 if it has none."""
    answer = run(["systemd-analyze", "calendar", "--", calendar], check=False).stdout
    found = re.search(
        r"^ *(?:Next elapse|\(in UTC\)): \w+ ([0-9: -]{19}) UTC$", answer, re.MULTILINE
    )
    return int(datetime.fromisoformat(f"{found[1]}Z").timestamp()) if found else 0


def read_services() -> dict[str, str]:
    """Return the text of each job's service on this node, by the job's name."""
    paths = sorted(UNIT_DIR.glob(f"{PREFIX}*.service"))
    return {path.stem.removeprefix(PREFIX): path.read_text() for path in paths}


def read_timer(name: str) -> str:
    """Return the text of a job's timer; empty if this node has none."""
    path = UNIT_DIR / f"{PREFIX}{name}.timer"
    return path.read_text() if path.exists() else ""


def apply_jobs(jobs: BackupJobs, node: str) -> Iterator[str]:
    """Give this node the units of its jobs, and yield a sentence for each job that lacks them."""
    own, services = {x: job for x, job in jobs.items() if job.runs_on(node)}, read_services()
    for name, service in services.items():
        is_managed = RUN_COMMAND in service or schedule_formats.is_cluster_service(service)
        if is_managed and name not in own:
            run_plan(_plan_remove_units(name), undo=False)
    for name, job in own.items():
        try:
            # A timer that is restarted forgets when it is due.
            if (units := _render_units(name, job)) != (services.get(name), read_timer(name)):
                run_plan(_plan_install_units(name, *units), undo=True)
        except SlipwayError as error:
            yield f"the job {name} is not scheduled: {error}"


def _render_units(name: str, job: BackupJob) -> tuple[str, str]:
    fallback = schedule_formats.format_arguments(job) if ROLLBACK_SNAPSHOT_MARKER.exists() else ""
    return (
        render("agent/etc/systemd/system/backup.service", name=name, fallback=fallback),
        render("agent/etc/systemd/system/backup.timer", name=name, calendar=job.on),
    )


def _plan_install_units(name: str, service: str, timer: str) -> tuple[Command, ...]:
    unit = f"{PREFIX}{name}"
    return (
        plan_write_file(UNIT_DIR / f"{unit}.service", service, "0644"),
        plan_write_file(UNIT_DIR / f"{unit}.timer", timer, "0644"),
        command("systemctl", "daemon-reload"),
        command("systemctl", "enable", f"{unit}.timer"),
        # An active timer keeps its old time until it is restarted.
        command("systemctl", "restart", f"{unit}.timer"),
    )


def _plan_remove_units(name: str) -> Iterator[Command]:
    unit = f"{PREFIX}{name}"
    if read_timer(name):
        yield command("systemctl", "disable", "--now", f"{unit}.timer")
    # Without its unit file, a running service would be killed and could not clean up.
    yield command("systemctl", "stop", f"{unit}.service")
    yield Command(delete_files(UNIT_DIR / f"{unit}.timer", UNIT_DIR / f"{unit}.service"))
    yield command("systemctl", "daemon-reload")
