"""Give a copy of an ISO image its own ID, in every place that stores the ID."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from image.media.iso_id import LIVE_UUID_FILE, derive_iso_id
from image.media.iso_reader import ID_PATH_PREFIX, IsoImage

# The files that contain the ID. `write_id_to_esp` handles the GRUB stub on the ESP.
FILES_WITH_ID = ("/boot/grub/grub.cfg", "/boot/grub/stub.cfg", f"/{LIVE_UUID_FILE}")


def derive_copy_id(iso: IsoImage, added: Mapping[str, bytes]) -> str:
    """Return the ID of a copy with the `added` files, or "" if the original has no ID."""
    contents = (f"{name} {content.hex()}" for name, content in added.items())
    return derive_iso_id(iso.epoch, iso.mark, *contents) if iso.mark else ""


def prepare_id_arguments(iso: IsoImage, mark: str, folder: Path) -> list[str]:
    """Return the xorriso arguments that set the copy's ID. `folder` receives changed files."""
    changes = []
    for number, name in enumerate(FILES_WITH_ID):
        file = folder / str(number)
        file.write_bytes(iso.read(name).replace(iso.mark.encode(), mark.encode()))
        file.chmod(0o644)
        changes += ["-map", str(file.absolute()), name]
    names = [*FILES_WITH_ID, f"{ID_PATH_PREFIX}{mark}"]
    return [
        *("-volume_date", "uuid", mark, *changes),
        *("-mv", f"{ID_PATH_PREFIX}{iso.mark}", f"{ID_PATH_PREFIX}{mark}", "--"),
        *("-chown", "0", *names, "--", "-chgrp", "0", *names, "--"),
        *("-alter_date", "b-c", f"={iso.epoch}", *names, "/.disk", "/boot/grub", "--"),
    ]


def write_id_to_esp(copy: IsoImage, old: str) -> None:
    """Replace the `old` ID with the copy's own on its EFI system partition."""
    start, length = copy.esp
    with copy.path.open("r+b") as file:
        file.seek(start)
        content = file.read(length)
        file.seek(start)
        file.write(content.replace(old.encode(), copy.mark.encode()))
