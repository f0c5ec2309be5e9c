"""Plan the preflight for modules and options that would otherwise fail after the wipe."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from installer.plan.model import PlanAction
from installer.plan.storage_actions import (
    CreateContainer,
    CreateRaid,
    CreateThinPool,
    CreateZpool,
    MakeFilesystem,
    StoragePreflight,
)


def plan_storage_preflight(prepare: Iterable[PlanAction]) -> StoragePreflight:
    """Return the preflight action for the storage that these actions create."""
    planned = tuple(prepare)
    testable = (action for action in planned if isinstance(action, MakeFilesystem | CreateZpool))
    return StoragePreflight(
        modules=tuple(dict.fromkeys(_modules(planned))),
        # Equivalent actions, such as the ESPs of a mirror, are tested only once.
        tried=tuple({_kind(action): action for action in testable}.values()),
    )


def _modules(actions: Iterable[PlanAction]) -> Iterator[str]:
    for action in actions:
        match action:
            case MakeFilesystem():
                yield action.filesystem
            case CreateZpool():
                yield "zfs"
            case CreateRaid():
                yield action.level
            case CreateContainer():
                yield "dm-crypt"
            case CreateThinPool():
                yield "dm-thin-pool"


def _kind(action: MakeFilesystem | CreateZpool) -> tuple[object, ...]:
    if isinstance(action, CreateZpool):
        return (action.name,)
    return action.filesystem, action.options, len(action.devices)
