"""Released functions of agent.storage, which printed their plans."""

from __future__ import annotations

from agent.core.operation import Plan
from agent.storage import connection
from agent.storage.model import Storage


def connect(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Activate a storage, or print the commands."""
    _print(connection.connect_storage(name, storage, dry_run=explain))


def disconnect(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Deactivate an unused storage, or print the commands."""
    _print(connection.disconnect_storage(name, storage, dry_run=explain))


def take_back(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Deactivate a storage even if it is used, or print the commands."""
    _print(connection.force_disconnect(name, storage, dry_run=explain))


def _print(plan: Plan) -> None:
    for line in plan.commands:
        print(line)
