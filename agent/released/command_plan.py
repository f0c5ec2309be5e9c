"""The plan executor of 0.1.0 and 0.2.0, which printed a dry run itself."""

from __future__ import annotations

from collections.abc import Iterable

from agent.core.command_plan import Command
from agent.core.operation import apply_plan


def execute(commands: Iterable[Command], *, explain: bool = False, undo: bool = False) -> None:
    """Run a plan, or only print it if `explain` is set."""
    for line in apply_plan(commands, dry_run=explain, undo=undo).commands:
        print(line)
