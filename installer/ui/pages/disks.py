"""The disk page: disk selection, storage layout and layout options."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from agent.core.sizes import format_binary_size
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_checks import find_unusable_reason
from installer.plan.disk_match import disk_matches_name
from installer.plan.disk_selection import disk_sort_key
from installer.plan.storage.layout import stable_disk_path
from installer.session.defaults import usable_disks
from installer.ui.disk_diagram import draw_disks
from installer.ui.i18n import _
from installer.ui.page import (
    Button,
    Effects,
    Field,
    GoToPage,
    MultiChoice,
    Option,
    Page,
    PreformattedText,
    SingleChoice,
    TextField,
)
from installer.ui.pages.encryption import TABLE, explain_incomplete_encryption, mode_names
from installer.ui.storage_choices import LAYOUTS, StorageChoices, from_table, to_table
from installer.ui.view import PageContext

ZFS_COMPRESSIONS = ("", "on", "off", "lz4", "zstd")
BTRFS_COMPRESSIONS = ("", "off", "zlib", "lzo", "zstd")


def layout_names() -> dict[str, str]:
    """Return the translated label of each storage layout."""
    return {
        "ext4": _("LVM with thin pool, ext4, one disk"),
        "xfs": _("LVM with thin pool, XFS, one disk"),
        "md-raid1": _("LVM with thin pool, ext4, software RAID 1"),
        "zfs-raid0": _("ZFS, one disk, or striped without redundancy"),
        "zfs-raid1": _("ZFS mirror"),
        "zfs-raid10": _("ZFS, striped mirrors (RAID 10)"),
        "zfs-raidz-1": _("ZFS RAID-Z1, one disk may fail"),
        "zfs-raidz-2": _("ZFS RAID-Z2, two disks may fail"),
        "zfs-raidz-3": _("ZFS RAID-Z3, three disks may fail"),
        "btrfs-raid0": _("Btrfs, one disk, or striped without redundancy"),
        "btrfs-raid1": _("Btrfs mirror"),
        "btrfs-raid10": _("Btrfs, striped mirrors (RAID 10)"),
    }


def option_labels() -> dict[str, str]:
    return {
        "hdsize": _("Size per disk (GiB)"),
        "swapsize": _("Swap size (GiB)"),
        "maxroot": _("Max. root size (GiB)"),
        "maxvz": _("Max. thin pool (GiB)"),
        "compress": _("Compression"),
    }


def disks_page(view: PageContext) -> Page:
    table = view.at("disk-setup") or {}
    choices = from_table(table)

    def change(**values: object) -> Effects:
        changed = replace(choices, **values)  # type: ignore[arg-type]
        return (view.set(("disk-setup",), to_table(changed, table)),)

    return Page(
        "disks",
        _("Disks and layout"),
        help=_(
            "All data on the selected disks is erased after you confirm on the last page. Every "
            "boot disk gets its own boot partition, so a mirror can boot from either disk. Guests "
            "are stored in an LVM thin pool, in ZFS or in Btrfs. Leave a size empty to use a "
            "default that fits the disk. The diagram shows each disk before and after the "
            "installation."
        ),
        fields=tuple(_fields(view, choices, change)),
        blocked=_blocked(view, choices),
    )


def _fields(
    view: PageContext, choices: StorageChoices, change: Callable[..., Effects]
) -> Iterator[Field]:
    names = layout_names()
    yield SingleChoice(
        "layout",
        _("Layout"),
        choices.layout,
        tuple(Option(name, names[name]) for name in LAYOUTS),
        lambda value: change(layout=value, disks=_disks_for_layout(choices, value), options={}),
    )
    if view.inventory:
        yield _disk_field(view.inventory, choices, view, change)
    for name in choices.option_names:
        yield _option_field(name, choices, view, change)
    mode = mode_names().get(view.text_at(*TABLE, "unlock"), "?")
    label = _("Change encryption (now: {mode})").format(mode=mode)
    yield Button("encryption", label, (GoToPage("encryption"),))
    lines = draw_disks(view.state.disks, view.width - 6, ascii=view.ascii)
    yield PreformattedText("drawing", tuple(lines) + tuple(_unusable(view.inventory)))


def _disks_for_layout(choices: StorageChoices, layout: str) -> tuple[str, ...]:
    """Return the selected disks, or only the first for a single-disk layout."""
    target = LAYOUTS[layout]
    return choices.disks if target.raid else choices.disks[:1]


def _disk_field(
    inventory: Inventory, choices: StorageChoices, view: PageContext, change: Callable[..., Effects]
) -> MultiChoice:
    disks = usable_disks(inventory)
    named = {
        stable_disk_path(disk): name
        for name in choices.disks
        for disk in disks
        if disk_matches_name(disk, name)
    }
    single_disk = not LAYOUTS[choices.layout].raid

    def choose(values: tuple[str, ...]) -> Effects:
        # In a single-disk layout, the latest selection replaces the previous one.
        added = tuple(value for value in values if value not in named)
        return change(disks=(added or values)[:1] if single_disk else values)

    return MultiChoice(
        "disks",
        _("Disks"),
        tuple(stable_disk_path(disk) for disk in disks if stable_disk_path(disk) in named),
        tuple(_option(disk) for disk in disks),
        choose,
        view.state.disks_problem if choices.disks else "",
    )


def _option(disk: Disk) -> Option:
    bus = {
        "local": "",
        "usb": "(USB)",
        "removable": _("(removable)"),
        "fabric": f"(SAN, {disk.bus})",
    }[disk.attachment]
    words = (disk.name, format_binary_size(disk.size_bytes), disk.model, bus)
    label = "  ".join(filter(None, words))
    serial = _("serial {serial}").format(serial=disk.serial) if disk.serial else _("no serial")
    return Option(
        stable_disk_path(disk), label, f"{serial}; {_('now')}: {format_disk_contents(disk)}"
    )


def format_disk_contents(disk: Disk) -> str:
    """Summarize a disk's current contents."""
    kinds = dict.fromkeys(
        f'{content.kind} "{content.label}"' if content.label else content.kind
        for content in disk.contents
    )
    return ", ".join([*kinds, *disk.holders]) or _("empty")


def _option_field(
    name: str, choices: StorageChoices, view: PageContext, change: Callable[..., Effects]
) -> Field:
    table = LAYOUTS[choices.layout].table
    value = choices.options.get(name, "")

    def changed(text: str) -> Effects:
        return change(options={**choices.options, name: text.strip()})

    problem = view.problem("disk-setup", table, name)
    if name == "compress":
        levels = ZFS_COMPRESSIONS if table == "zfs" else BTRFS_COMPRESSIONS
        options = tuple(Option(level, level or _("default")) for level in levels)
        return SingleChoice(name, option_labels()[name], value, options, changed, problem)
    return TextField(name, option_labels()[name], value, changed, problem, normal=_number)


def _number(text: str) -> str:
    try:
        return f"{float(text):g}"
    except ValueError:
        return text.strip()


def _unusable(inventory: Inventory | None) -> Iterator[str]:
    disks = inventory.disks if inventory else ()
    for disk in sorted(disks, key=disk_sort_key):
        if reason := find_unusable_reason(disk, machine=disks):
            yield f"{disk.path}  {format_binary_size(disk.size_bytes)}: {reason}"


def _blocked(view: PageContext, choices: StorageChoices) -> str:
    wanted = LAYOUTS[choices.layout].disks
    if len(choices.disks) < wanted:
        return _("select {wanted} or more disks").format(wanted=wanted)
    return (
        view.state.disks_problem
        or explain_incomplete_encryption(view)
        or view.problem("disk-setup")
    )
