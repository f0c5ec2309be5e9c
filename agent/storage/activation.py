"""Keeps the volumes of shared volume groups active only on the node that uses them.

An active volume is a mapping to extents, which goes stale when another node resizes or deletes the
volume. A VM claims its volumes while it runs, and an operation claims those that it works on until
it ends. A volume that is neither claimed nor open is deactivated.

libvirt's hook calls this module, so it must not call libvirt.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import call_after_operation
from agent.core.process import run
from agent.storage import registry
from agent.storage.model import SharedGroup
from agent.storage.sources import DeviceSource
from agent.storage.states import list_connected_without_pool

# A file for each VM or process, with the paths of the volumes that it has claimed.
CLAIMS = Path("/run/slipway/active-volumes")
LOCK = Path("/run/slipway/active-volumes.lock")
VM_PREFIX, PROCESS_PREFIX = "vm-", "process-"
# During a resize, a volume has this tag, followed by the offset at which its new space begins.
UNZEROED_TAG = "slipway-unzeroed-"


def plan_activate(storage: SharedGroup, volume: str, *, for_resize: bool = False) -> Command:
    """Plan to activate a volume with its current size, until the operation ends."""
    argv = _lvchange_argv(storage, volume, "--activate", "y")
    return Command(argv, call=partial(_activate_for_operation, storage, volume, for_resize))


def plan_activate_sources(sources: Iterable[DeviceSource]) -> dict[str, Command]:
    """Plan `plan_activate` for each source in a shared volume group, by path."""
    return {str(_path(*found)): plan_activate(*found) for found in _list_volumes(sources)}


def activate_sources(vm_name: str, sources: Iterable[DeviceSource]) -> None:
    """Activate the volumes of a VM that starts or arrives. Raises SlipwayError."""
    for storage, volume in _list_volumes(sources):
        _check_zeroed(storage, volume)
        _activate(storage, volume, VM_PREFIX + vm_name)


def deactivate_for_vm(name: str) -> None:
    """Deactivate the volumes of a VM that has stopped or left."""
    _release(VM_PREFIX + name)


def deactivate_unused() -> None:
    """Deactivate every volume that is neither claimed nor open."""
    with file_lock(LOCK):
        claimed = set(_read_claims())
        for storage in _list_groups():
            for path in Path(storage.device_folder()).glob("*"):
                # Unlike lvchange, this works without the LUN. It refuses an open volume.
                if str(path) not in claimed:
                    run(["dmsetup", "remove", path], check=False)


def read_unzeroed_offset(storage: SharedGroup, volume: str) -> int | None:
    """Return the start of the space that a resize has not zeroed, if any. Raises SlipwayError."""
    fields = ("--noheadings", "--units", "b", "--nosuffix", "--options", "lv_size,lv_tags")
    output = run(storage.lvm_argv("lvs", *fields, f"{storage.volume_group}/{volume}")).stdout
    offsets = [int(each) for each in re.findall(rf"{UNZEROED_TAG}(\d+)", output)]
    return min((each for each in offsets if each < int(output.split()[0])), default=None)


def _check_zeroed(storage: SharedGroup, volume: str) -> None:
    if read_unzeroed_offset(storage, volume) is not None:
        raise SlipwayError(
            f"the resize of {_path(storage, volume)} has not finished, so its new space may hold "
            "other guests' data",
            hint="Repeat the command `slipway vm disk resize`.",
            code=ErrorCode.CONFLICT,
        )


def _activate_for_operation(storage: SharedGroup, volume: str, for_resize: bool) -> None:
    if not for_resize:
        _check_zeroed(storage, volume)
    owner = f"{PROCESS_PREFIX}{os.getpid()}"
    call_after_operation(partial(_release, owner))
    _activate(storage, volume, owner)


def _activate(storage: SharedGroup, volume: str, owner: str) -> None:
    path = _path(storage, volume)
    with file_lock(LOCK):
        CLAIMS.mkdir(exist_ok=True)
        with (CLAIMS / owner).open("a") as claims:
            claims.write(f"{path}\n")
    if path.exists():
        run(_lvchange_argv(storage, volume, "--refresh"))
    run(_lvchange_argv(storage, volume, "--activate", "y"))


def _release(owner: str) -> None:
    with file_lock(LOCK):
        (CLAIMS / owner).unlink(missing_ok=True)
    deactivate_unused()


def _read_claims() -> Iterator[str]:
    for file in CLAIMS.glob("*"):
        is_process = file.name.startswith(PROCESS_PREFIX)
        if is_process and not Path("/proc", file.name.removeprefix(PROCESS_PREFIX)).exists():
            file.unlink()
        else:
            yield from file.read_text().splitlines()


def _list_groups() -> list[SharedGroup]:
    connected = list_connected_without_pool()
    storages = registry.load() if connected else {}
    return [x for name, x in storages.items() if isinstance(x, SharedGroup) and name in connected]


def _list_volumes(sources: Iterable[DeviceSource]) -> Iterator[tuple[SharedGroup, str]]:
    paths = dict.fromkeys(Path(os.path.normpath(x.path)) for x in sources)
    for storage in _list_groups():
        yield from ((storage, x.name) for x in paths if x.parent == Path(storage.device_folder()))


def _path(storage: SharedGroup, volume: str) -> Path:
    return Path(storage.device_folder(), volume)


def _lvchange_argv(storage: SharedGroup, volume: str, *options: str) -> tuple[str, ...]:
    return storage.lvm_argv("lvchange", *options, f"{storage.volume_group}/{volume}")
