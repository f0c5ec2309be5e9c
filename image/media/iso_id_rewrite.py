"""A copy of an ISO gets a mark of its own: every place that says the mark says the new one."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from image.media.iso_id import LIVE_BOOT, mark_of
from image.media.iso_reader import MARKER, FinishedIso

# GRUB's first file on the EFI system partition says it too.
MARKED = ("/boot/grub/grub.cfg", "/boot/grub/stub.cfg", f"/{LIVE_BOOT}")


def new_mark(iso: FinishedIso, added: Mapping[str, bytes]) -> str:
    """The mark of a copy with these files, content by name; empty where the ISO has none."""
    contents = (f"{name} {content.hex()}" for name, content in added.items())
    return mark_of(iso.epoch, iso.mark, *contents) if iso.mark else ""


def mark_arguments(iso: FinishedIso, mark: str, folder: Path) -> list[str]:
    """xorriso's arguments to have the mark on its copy. folder: for the files that change."""
    changes = []
    for number, name in enumerate(MARKED):
        file = folder / str(number)
        file.write_bytes(iso.read(name).replace(iso.mark.encode(), mark.encode()))
        file.chmod(0o644)
        changes += ["-map", str(file.absolute()), name]
    names = [*MARKED, f"{MARKER}{mark}"]
    return [
        *("-volume_date", "uuid", mark, *changes),
        *("-mv", f"{MARKER}{iso.mark}", f"{MARKER}{mark}", "--"),
        *("-chown", "0", *names, "--", "-chgrp", "0", *names, "--"),
        *("-alter_date", "b-c", f"={iso.epoch}", *names, "/.disk", "/boot/grub", "--"),
    ]


def mark_esp(copy: FinishedIso, old: str) -> None:
    """Have the copy's mark on its EFI system partition, in the place of the old one."""
    start, length = copy.esp
    with copy.path.open("r+b") as file:
        file.seek(start)
        content = file.read(length)
        file.seek(start)
        file.write(content.replace(old.encode(), copy.mark.encode()))
