"""Copies backups from one repository to another, which is usually off-site."""

from __future__ import annotations

from dataclasses import replace
from urllib.parse import quote

from agent.backup.repository.access import make_options
from agent.backup.repository.restic import LOCKED, Restic, ResticError
from agent.backup.repository.retention import select_uncopied
from agent.backup.repository.snapshots import MAX_IDS, list_counted_snapshots
from agent.core.progress import report_note

# After this many backups have failed, the cause is not in single backups.
MAX_FAILURES = 20


def copy_backups(source: Restic, target: Restic) -> int:
    """Copy the backups that the target lacks, and return their number. Raises SlipwayError."""
    target.check_writable()
    # For `copy`, restic's --no-lock applies only to the source.
    options = (*make_options(source.settings, target.settings), *source.choose_reading_options())
    both = replace(target, options=options)
    variables = _make_source_variables(source)

    def list_missing() -> list[str]:
        found = select_uncopied(
            list_counted_snapshots(source),
            list_counted_snapshots(target),
            target.name,
            target.settings,
        )
        return [each.id for each in found]

    missing = list_missing()
    try:
        for start in range(0, len(missing), MAX_IDS):
            left = len(missing) - start
            report_note(f"copying {left} backups from {source.name} to {target.name}")
            both.run("copy", *missing[start : start + MAX_IDS], env=variables)
    except ResticError as error:
        # restic stops at the first damaged backup, which must not keep the others from the copy.
        failures = MAX_FAILURES if error.status == LOCKED else 0
        for each in reversed(list_missing()):
            if failures < MAX_FAILURES:
                failures += both.run("copy", each, env=variables, accept=[1]).status
        raise
    return len(missing)


def _make_source_variables(source: Restic) -> dict[str, str]:
    variables, address = source.environment(), source.address
    if source.settings.kind == "rest":
        # restic would send the login in its variables to both servers.
        login = (variables.pop(f"RESTIC_REST_{each}", "") for each in ("USERNAME", "PASSWORD"))
        address = address.replace("://", f"://{':'.join(quote(x, safe='') for x in login)}@", 1)
    password = variables.pop("RESTIC_PASSWORD")
    return variables | {"RESTIC_FROM_REPOSITORY": address, "RESTIC_FROM_PASSWORD": password}
