"""Copies backups from one repository to another, which is usually off-site."""

from __future__ import annotations

from dataclasses import replace
from urllib.parse import quote

from agent.core.progress import report_note
from agent.guests.backup.repository.access import make_options
from agent.guests.backup.repository.restic import Restic
from agent.guests.backup.repository.retention import select_uncopied
from agent.guests.backup.repository.snapshots import MAX_IDS, list_snapshots


def copy_backups(source: Restic, target: Restic) -> int:
    """Copy the backups that the target lacks, and return their number. Raises SlipwayError."""
    missing = select_uncopied(list_snapshots(source), list_snapshots(target), target.settings)
    both = replace(target, options=make_options(source.settings, target.settings))
    for start in range(0, len(missing), MAX_IDS):
        report_note(f"copying {len(missing) - start} backups from {source.name} to {target.name}")
        ids = (each.id for each in missing[start : start + MAX_IDS])
        both.run("copy", *ids, env=_make_source_variables(source))
    return len(missing)


def _make_source_variables(source: Restic) -> dict[str, str]:
    variables, address = source.environment(), source.address
    if source.settings.kind == "rest":
        # restic would send the login in its variables to both servers.
        login = (variables.pop(f"RESTIC_REST_{each}", "") for each in ("USERNAME", "PASSWORD"))
        address = address.replace("://", f"://{':'.join(quote(x, safe='') for x in login)}@", 1)
    password = variables.pop("RESTIC_PASSWORD")
    return variables | {"RESTIC_FROM_REPOSITORY": address, "RESTIC_FROM_PASSWORD": password}
