"""Plans atomic CIB changes: pcs edits a file, and then pushes the difference."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from agent.cluster.pacemaker.guard import plan_pcs_cib_write
from agent.core.command_plan import THIS_RUN, Command, command
from agent.core.preconditions import Precondition, require_output

# Only root can read it. Each run has its own files, so runs cannot overwrite each other's changes.
FOLDER = Path("/run/slipway/cib")
BEFORE, AFTER = FOLDER / f"before-{THIS_RUN}.xml", FOLDER / f"after-{THIS_RUN}.xml"


def plan_cib_file_change(words: Iterable[str], file: Path = AFTER) -> Command:
    """Return a pcs command that changes the file instead of the live CIB."""
    return command("pcs", "-f", file, *words)


def plan_cib_transaction(changes: Iterable[Iterable[str]]) -> tuple[Command, ...]:
    """Return the commands that apply the changes atomically. Each change is pcs's arguments."""
    clean_up = ("rm", "--force", BEFORE, AFTER)
    return (
        command("install", "--directory", "--mode=0700", FOLDER, undo=clean_up),
        command("pcs", "cluster", "cib", BEFORE),
        command("cp", BEFORE, AFTER),
        *(plan_cib_file_change(words) for words in changes),
        plan_pcs_cib_write("cluster", "cib-push", AFTER, f"diff-against={BEFORE}"),
        command(*clean_up),
    )


def make_resource_exists_check(resource: str) -> Precondition:
    """Verify that the live CIB has the resource."""
    query = ("cibadmin", "--query", "--xpath", f"//resources//primitive[@id='{resource}']")
    missing = f"Pacemaker has no resource {resource}, so the guest is not HA-managed"
    return require_output(*query, contains=f'id="{resource}"', otherwise=missing)
