"""Released functions of migration."""

from __future__ import annotations

from agent.core.cli_progress import printing_messages
from agent.guests.vm.migration.executor import migrate_guest


def migrate(name: str, node: str, own: str, *, show: bool) -> None:
    """Migrate a guest, or with `show` only print the commands. Raises SlipwayError."""
    with printing_messages():
        for line in migrate_guest(name, node, own, dry_run=show).commands:
            print(line)
