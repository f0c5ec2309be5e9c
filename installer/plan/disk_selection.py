"""Select the disks that the answer file asks for, and record the reason for each disk.

Disks in `disk-list` must exist and be usable. `filter` and `select` search only the usable disks.
A disk that is not local is selected only if the answer file names it or its bus.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from agent.core.errors import SlipwayError
from agent.network.node.planning.hardware import format_udev_properties
from installer.answers.disks import DataPool, DiskLayout, DiskSelect, DiskSetup
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_checks import (
    MULTIPATH_HINT,
    check_disks_are_empty,
    check_selected_disks,
    find_other_path,
    find_unusable_reason,
    suggest_remedy,
)
from installer.plan.disk_match import (
    disk_matches_name,
    is_singled_out,
    is_singled_out_by_filter,
    matches_conditions,
    matches_filter,
)
from installer.plan.install_marker import check_attempt_limit, count_attempts

# Why a general rule leaves a disk alone, by the disk's attachment.
EXCLUSION_REASONS = {
    "usb": 'a removable or USB disk: selected only by its name, serial number or with bus = "usb"',
    "removable": "a card or removable disk: selected only by its name, serial number or with "
    'bus = "{bus}"',
    "fabric": 'a SAN disk: selected only by its name, serial number, WWN or with bus = "{bus}"',
}


@dataclass(frozen=True)
class DiskSelection:
    """The selected disks, in the order in which the layouts use them.

    Attributes:
        data: The disks of each data pool, by pool name.
        reasons: Why each disk of the server was or was not selected, by path.
    """

    system: tuple[Disk, ...]
    data: dict[str, tuple[Disk, ...]]
    reasons: dict[str, str]


@dataclass
class _Selection:
    """The disks selected for one layout, and the reasons recorded during the selection."""

    disks: list[Disk] = field(default_factory=list)
    reasons: dict[str, str] = field(default_factory=dict)

    def take(self, disk: Disk, reason: str) -> None:
        """Select a disk."""
        self.disks.append(disk)
        self.reasons[disk.path] = reason


def select_disks(
    setup: DiskSetup, wipe: str, inventory: Inventory, installation: str = ""
) -> DiskSelection:
    """Select the system disks and the disks of each data pool.

    Args:
        wipe: Only "selected" permits erasing data, however the disks are named.
        installation: The installation ID. An interrupted run with this ID does not count as data.

    Raises:
        SlipwayError: A disk is missing, ambiguous, unusable, selected twice, or holds data that may
            not be erased.
    """
    machine = sorted(inventory.disks, key=disk_sort_key)
    system = _select(setup, machine, where="disk-setup")
    selections = [system]
    data = {}
    for pool in setup.data:
        taken = {disk.path for selection in selections for disk in selection.disks}
        selection = _select(pool, machine, where=f"disk-setup.data.{pool.pool_name}", taken=taken)
        selections.append(selection)
        data[pool.pool_name] = tuple(selection.disks)
    chosen = [disk for selection in selections for disk in selection.disks]
    check_selected_disks(chosen, system=system.disks, inventory=inventory)
    if wipe != "selected":
        check_attempt_limit(chosen, installation)
        check_disks_are_empty([x for x in chosen if not count_attempts(x, installation)])
    return DiskSelection(tuple(system.disks), data, _merge_reasons(machine, selections))


def disk_sort_key(disk: Disk) -> tuple[str, int, str]:
    """Return a sort key for the kernel's naming order within each driver: sda … sdz, sdaa, …."""
    return disk.name[:2], len(disk.name), disk.name


def _select(
    layout: DiskSetup | DataPool, machine: list[Disk], *, where: str, taken: Iterable[str] = ()
) -> _Selection:
    if layout.disk_list is not None:
        return _by_name(
            layout.disk_list,
            machine,
            where=where,
            taken=set(taken),
            system=isinstance(layout, DiskSetup),
        )
    selection = _Selection()
    usable = []
    for disk in machine:
        reason = find_unusable_reason(disk, system=isinstance(layout, DiskSetup), machine=machine)
        if reason := reason or _explain_exclusion(disk, layout, machine):
            selection.reasons[disk.path] = reason
        elif disk.path not in taken:
            usable.append(disk)
    if layout.filter is not None:
        _by_filter(layout, layout.filter, usable, selection)
    elif layout.select is not None:
        _by_conditions(
            layout.select, usable, selection, machine, one=layout.has_one_disk, where=where
        )
    _check_found(layout, selection, machine, where)
    return selection


def _explain_exclusion(disk: Disk, layout: DiskLayout, machine: list[Disk]) -> str:
    """Return why a filter or `select` must not consider a usable disk, or an empty string."""
    is_wanted = is_singled_out_by_filter(disk, layout.filter or {}) or (
        layout.select is not None and is_singled_out(disk, layout.select)
    )
    if disk.attachment != "local" and not is_wanted:
        return EXCLUSION_REASONS[disk.attachment].format(bus=disk.bus)
    # Local twins stay candidates and are refused, so that a rule does not take a data disk instead.
    if disk.attachment == "fabric" and (other := find_other_path(disk, machine)):
        return f"has the same serial number as {other.path}, so it may be one of several paths"
    return ""


def _by_name(
    entries: tuple[str, ...], machine: list[Disk], *, where: str, taken: set[str], system: bool
) -> _Selection:
    selection = _Selection()
    where = f"{where}.disk-list"
    for entry in entries:
        disk = _find_named_disk(entry, machine, where)
        if disk.path in taken or disk in selection.disks:
            raise SlipwayError(f"{entry} means {disk.path}, which is already selected", where=where)
        reason = find_unusable_reason(disk, system=system, machine=machine)
        if reason:
            raise SlipwayError(
                f"{entry} cannot be used: {reason}", where=where, hint=suggest_remedy(disk)
            )
        selection.take(disk, f"named {entry} in disk-list")
    for disk in machine:
        reason = find_unusable_reason(disk, system=system, machine=machine)
        selection.reasons.setdefault(disk.path, reason or "not named in disk-list")
    return selection


def _find_named_disk(entry: str, machine: list[Disk], where: str) -> Disk:
    found = [disk for disk in machine if disk_matches_name(disk, entry)]
    if not found:
        reasons = {disk.path: find_unusable_reason(disk, machine=machine) for disk in machine}
        raise SlipwayError(
            f"this server has no disk {entry}", where=where, hint=_format_reasons(machine, reasons)
        )
    if len(found) > 1:
        raise SlipwayError(
            f"{entry} matches more than one disk",
            where=where,
            hint=f"Name one of them by its device path: {_describe_all(found)}"
            + (
                f"\n  {MULTIPATH_HINT}" if found[0].wwn and find_other_path(found[0], found) else ""
            ),
        )
    return found[0]


def _by_filter(
    layout: DiskLayout, filter: dict[str, str], usable: list[Disk], selection: _Selection
) -> None:
    for disk in usable:
        if matches_filter(disk, filter, layout.filter_match):
            selection.take(disk, f"matches {layout.filter_match} of the filter")
        else:
            selection.reasons[disk.path] = (
                f"does not match the filter: {format_udev_properties(disk, filter)}"
            )


def _by_conditions(
    select: DiskSelect,
    usable: list[Disk],
    selection: _Selection,
    machine: list[Disk],
    *,
    one: bool,
    where: str,
) -> None:
    fitting = [disk for disk in usable if matches_conditions(disk, select)]
    for disk in usable:
        selection.reasons[disk.path] = "does not match select"
    if select.sort in ("smallest", "largest"):
        fitting.sort(key=lambda disk: disk.size_bytes, reverse=select.sort == "largest")
    wanted = select.count or (1 if one else len(fitting))
    if len(fitting) > wanted and select.sort is None:
        raise SlipwayError(
            f"{len(fitting)} disks match and {wanted} {'is' if wanted == 1 else 'are'} wanted",
            where=f"{where}.select",
            hint=f'Add a condition, or sort = "smallest": {_describe_all(fitting)}',
        )
    if len(fitting) < wanted:
        raise SlipwayError(
            f"{len(fitting)} disks match and {wanted} are wanted",
            where=f"{where}.select",
            hint=_format_reasons(machine, selection.reasons),
        )
    for disk in fitting[wanted:]:
        selection.reasons[disk.path] = f"matches select, but comes after the first {wanted}"
    for disk in fitting[:wanted]:
        order = f", {select.sort} first" if select.sort else ""
        selection.take(disk, f"matches select{order}")


def _check_found(
    layout: DiskSetup | DataPool, selection: _Selection, machine: list[Disk], where: str
) -> None:
    if not selection.disks:
        raise SlipwayError(
            "no disk matches", where=where, hint=_format_reasons(machine, selection.reasons)
        )
    if layout.has_one_disk and len(selection.disks) > 1:
        raise SlipwayError(
            f"{len(selection.disks)} disks match and one is wanted",
            where=where,
            hint=f"Narrow it down to one of {_describe_all(selection.disks)}",
        )


def _format_reasons(machine: list[Disk], reasons: Mapping[str, str]) -> str:
    """Format one line per disk, with the reason why it was not selected."""
    if not machine:
        return "There are no disks."
    return "\n  ".join(
        ": ".join(filter(None, (_describe(disk), reasons.get(disk.path, "already selected"))))
        for disk in machine
    )


def _describe_all(disks: list[Disk]) -> str:
    return ", ".join(map(_describe, disks))


def _describe(disk: Disk) -> str:
    return (
        f"{disk.path} ({disk.model or 'unknown model'}, serial {disk.serial or 'unknown'}, "
        f"{disk.bus or 'unknown bus'}, {disk.size_bytes / 1000**3:.1f} GB)"
    )


def _merge_reasons(machine: list[Disk], selections: list[_Selection]) -> dict[str, str]:
    """Return why each disk was selected, or else why it is not a system disk."""
    reasons = {disk.path: selections[0].reasons.get(disk.path, "") for disk in machine}
    for selection in selections:
        for disk in selection.disks:
            reasons[disk.path] = selection.reasons[disk.path]
    return reasons
