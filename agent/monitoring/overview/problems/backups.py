"""Guests and settings that could not be restored, and the problems of backup targets."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from datetime import timedelta
from typing import Any

from agent.monitoring.overview.model import NodeReport, Overview, Problem
from agent.monitoring.overview.problems.common import format_guest, get_section_value
from agent.ownership.keys import make_guest_key

# A problem names this many guests.
MAX_NAMES = 20


def evaluate_backups(node: str, answer: NodeReport) -> Iterator[Problem]:
    """Yield the problems of a node's guests, and of the targets that it maintains."""
    backups = get_section_value(answer, "backups") or {}
    optional = set((get_section_value(answer, "coverage") or {}).get("optional", ()))
    yield from _evaluate_unscheduled(node, backups.get("guests", ()), optional)
    yield from _evaluate_guests(node, backups.get("guests", ()))
    yield from _evaluate_backup_targets(node, backups)


def evaluate_saved_settings(found: Overview) -> Iterator[Problem]:
    """Yield one problem for the cluster, which the settings of any member can restore.

    Without a job, the warning about its guests asks for one.
    """
    rows = [
        row | {"node": node}
        for node, answer in sorted(found.nodes.items())
        for row in (get_section_value(answer, "coverage") or {}).get("settings", ())
    ]
    failed = [row for row in rows if row["failure"]]
    if not failed and not (rows and all(row["late"] for row in rows)):
        return
    row = (failed or [row for row in rows if row["possible"]] or rows)[0]
    todo = f"slipway backup run --cluster --to {row['target']}"
    if failed:
        what = f"{row['node']} could not save the settings to {row['target']}: {row['failure']}"
        todo = f"on {row['node']}, run: {todo}"
    else:
        what = f"the settings have no recent backup: {_explain_lateness(row)}"
    if not row["possible"]:
        todo = (
            "Back up to a repository: slipway backup repository create vault LOCATION. "
            "Or run: slipway backup key CERTIFICATE"
        )
    yield Problem(name="settings/backup", level="warning", what=what, todo=todo)


def _explain_lateness(row: dict[str, Any]) -> str:
    if not row["possible"]:
        return f"they contain secrets, and the target of the job {row['job']} is not encrypted"
    return str(row["error"] or _describe_age(row["age"]))


def _describe_age(age: int | None) -> str:
    return "none exists" if age is None else f"the latest is {timedelta(seconds=age)} old"


def _evaluate_unscheduled(
    node: str, rows: Sequence[dict[str, Any]], optional: Collection[str]
) -> Iterator[Problem]:
    guests = ((x["kind"].replace("machine", "vm"), x["guest"]) for x in rows if not x["schedules"])
    if needy := [
        (kind, name) for kind, name in guests if make_guest_key(kind, name) not in optional
    ]:
        names = ", ".join(name for _, name in needy[:MAX_NAMES])
        more = f" (and {len(needy) - MAX_NAMES} more)" if needy[MAX_NAMES:] else ""
        kind, name = needy[0]
        yield Problem(
            name=f"{node}/unscheduled",
            level="warning",
            what=f"{node}: no backup schedule includes {names}{more}",
            todo="slipway backup job create nightly --on daily --to REPOSITORY. "
            f"If {name} needs no backup, run: slipway {kind} set {name} --backup-optional",
            node=node,
        )


def _evaluate_guests(node: str, rows: Sequence[dict[str, Any]]) -> Iterator[Problem]:
    for row in rows:
        failure = row.get("failure")
        if row["schedules"] and (row["late"] or row["error"] or failure):
            last = _describe_age(row["age"])
            why = f"the last run failed: {failure}" if failure else row["error"] or last
            yield Problem(
                name=f"{row['kind']}/{row['guest']}/backup",
                level="danger" if failure or row.get("very_late") else "warning",
                what=f"{format_guest(row['kind'], row['guest'])} has no recent backup: {why}",
                todo=f"journalctl -u slipway-backup-{row['schedules'][0]}",
                node=node,
            )


def _evaluate_backup_targets(node: str, backups: dict[str, Any]) -> Iterator[Problem]:
    for row in backups.get("repositories", ()):
        name = row["name"]
        if row["damage"]:
            yield Problem(
                name=f"repository/{name}/damage",
                level="danger",
                what=f"the backup repository {name} is damaged: {row['damage']}",
                todo=f"slipway backup repository repair {name}",
                node=node,
            )
        if row["error"]:
            yield Problem(
                name=f"repository/{name}/maintenance",
                level="warning",
                what=f"the backup repository {name} is not maintained: {row['error']}",
                todo=f"slipway backup repository maintain {name}",
                node=node,
            )
        for vm, error in row.get("failed_tests", {}).items():
            yield Problem(
                name=f"repository/{name}/restore-test/{vm}",
                level="warning",
                what=f"the restore test of {vm} from {name} has failed: {error}",
                todo=f"slipway backup test {vm} --from {name}",
                node=node,
            )
    if damaged := list(backups.get("damaged", {}).values()):
        more = f" (and {len(damaged) - 1} more)" if damaged[1:] else ""
        yield Problem(
            name=f"{node}/damaged-backups",
            level="danger",
            what=f"{node}: {damaged[0]}{more}",
            todo="slipway backup delete GUEST TIME --from TARGET",
            node=node,
        )
