"""What belongs on an ESP, and what must be done to bring one into that state: pure functions.

Every ESP is complete: signed shim and GRUB at the removable-media path and under a name for the
firmware's boot entry, one grub.cfg for UEFI and BIOS, every installed kernel with its initrd.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from agent.core.template import render

SHIM = "usr/lib/shim/shimx64.efi.signed"
GRUB = "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"
# Shim starts it when there is a request to enrol a key; without it, it switches the machine off.
KEY_MANAGER = "usr/lib/shim/mmx64.efi.signed"
# Folders that are ours alone: what is in them and not wanted is removed.
OWNED = ("linux", "EFI/slipway")
FIRMWARE_LOADER = r"\EFI\slipway\shimx64.efi"
# What means nothing but itself in GRUB's language.
PLAIN = re.compile(r"[A-Za-z0-9_.,:=/@%+~-]+")
# A serial line among the kernel's consoles: GRUB knows the first four. Without a speed the kernel
# speaks at 9600 baud.
SERIAL_CONSOLE = re.compile(r"console=ttyS([0-3])(?:,(\d+)\w*)?")
SERIAL_SPEED = 9600


@dataclass(frozen=True)
class EspFile:
    """A file of the ESP: a copy of `source` (a path below the node's root) or `text`."""

    path: str
    source: str = ""
    text: str = ""


@dataclass(frozen=True)
class Copy:
    """Write this file, over an old one if there is one."""

    file: EspFile


@dataclass(frozen=True)
class Remove:
    """Remove a file that is not wanted any more."""

    path: str


def strip_quotes(parameter: str) -> str:
    """Remove quotes and backslashes: GRUB consumes them, or gives the kernel more of them."""
    return re.sub(r"""['"\\]""", "", parameter)


def grub_word(parameter: str) -> str:
    """A kernel parameter in GRUB's language."""
    bare = strip_quotes(parameter)
    return bare if PLAIN.fullmatch(bare) else f"'{bare}'"


def serial_lines(parameters: Sequence[str]) -> dict[int, int]:
    """The serial lines that the kernel speaks on: their speeds by their numbers."""
    found = (SERIAL_CONSOLE.fullmatch(parameter) for parameter in parameters)
    return {int(line[1]): int(line[2] or SERIAL_SPEED) for line in found if line}


def esp_files(kernels: Sequence[str], parameters: Sequence[str], uuid: str) -> list[EspFile]:
    """Everything that the ESP with this file system UUID must hold.

    kernels: in the order of the menu, the first of which starts by itself. What starts something
    comes after it: while the first files are written the disk does not start at all.
    """
    menu = render(
        "boot/grub.cfg",
        kernels=kernels,
        parameters=" ".join(grub_word(parameter) for parameter in parameters),
        serial=serial_lines(parameters),
        esp_uuid=uuid,
    )
    images = [
        EspFile(f"linux/{kernel}/{name}", source=f"boot/{stem}-{kernel}")
        for kernel in kernels
        for name, stem in (("vmlinuz", "vmlinuz"), ("initrd.img", "initrd.img"))
    ]
    return [
        *images,
        EspFile("grub/grub.cfg", text=menu),
        EspFile("EFI/debian/grub.cfg", text=render("boot/stub.cfg", esp_uuid=uuid)),
        *(
            EspFile(f"{folder}/{name}", source=source)
            for folder, shim in (("EFI/slipway", "shimx64.efi"), ("EFI/BOOT", "BOOTX64.EFI"))
            for name, source in (("mmx64.efi", KEY_MANAGER), ("grubx64.efi", GRUB), (shim, SHIM))
        ),
    ]


def sync_actions(wanted: Sequence[EspFile], same: Mapping[str, bool]) -> list[Copy | Remove]:
    """The actions that make an ESP hold what is wanted.

    same: every file on the ESP by its path, and whether its content is the wanted one. New files
    come first and removals last, so that the ESP starts the node at every moment in between.
    """
    copies: list[Copy | Remove] = [Copy(file) for file in wanted if not same.get(file.path, False)]
    names = {file.path for file in wanted}
    return copies + [Remove(path) for path in sorted(same) if path not in names and _owned(path)]


def _owned(path: str) -> bool:
    return any(PurePosixPath(path).is_relative_to(folder) for folder in OWNED)
