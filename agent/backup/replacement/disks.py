"""Decides which of a guest's disks a backup replaces, and reports the fate of each."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Mapping
from functools import partial
from typing import TypeVar

from agent.core.command_plan import Command, plan_described_call
from agent.core.progress import report_output

Disk = TypeVar("Disk", bound=Hashable)


def select_replaced(
    saved: Mapping[str, Disk], present: Mapping[str, Disk], owned: Collection[Disk]
) -> dict[str, Disk]:
    """Return the present disks of which the backup has an earlier state, by their places. Pure.

    A disk that has been moved or restored has another volume, so it is known by its place: its
    target, or its path. But if the guest still has the saved volume, another disk is in that place.

    Args:
        saved: The disks in the backup.
        present: The attached disks that backups contain.
        owned: All of the guest's volumes, attached or not.
    """
    return {
        place: disk
        for place, disk in present.items()
        if place in saved and (disk == saved[place] or saved[place] not in owned)
    }


def explain_kept(place: str, disk: Disk, saved: Mapping[str, Disk], *, is_excluded: bool) -> str:
    """Return a clause that says why `select_replaced` has left out an attached disk. Pure."""
    if place in saved:
        return "which is now excluded from backups" if is_excluded else "which is not the saved one"
    return (
        "whose place is empty in the backup" if disk in saved.values() else "which the backup lacks"
    )


def plan_report(text: str) -> Command:
    """Plan to print what happens to a disk. A dry run shows the same text."""
    return plan_described_call(partial(report_output, text), text)
