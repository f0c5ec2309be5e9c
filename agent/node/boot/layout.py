"""Plan the content of an ESP. All functions are pure.

Every ESP is self-contained. It has the signed shim and GRUB, both at the removable-media path and
at the path of the UEFI boot entry, one grub.cfg for UEFI and BIOS, and every kernel with its
initrd.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from agent.core.template import render

SHIM = "usr/lib/shim/shimx64.efi.signed"
GRUB = "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"
# Shim runs MokManager when a key enrolment is pending, and powers off if it is missing.
KEY_MANAGER = "usr/lib/shim/mmx64.efi.signed"
# Slipway owns these directories, and deletes unknown files in them.
OWNED_DIRECTORIES = ("linux", "EFI/slipway")
FIRMWARE_LOADER = r"\EFI\slipway\shimx64.efi"
# Words that need no quoting in grub.cfg.
UNQUOTED_WORD = re.compile(r"[A-Za-z0-9_.,:=/@%+~-]+")
# GRUB supports the first four serial ports. The kernel's default speed is 9600 baud.
SERIAL_CONSOLE = re.compile(r"console=ttyS([0-3])(?:,(\d+)\w*)?")
SERIAL_SPEED = 9600
MENU = "grub/grub.cfg"
KERNEL_FILES = ("vmlinuz", "initrd.img")
# The smallest ESP has 512 MiB, and an upgrade keeps a further kernel on it.
NEWEST_KERNELS = 2


@dataclass(frozen=True)
class EspFile:
    """A file of the ESP: a copy of `source` (a path below the node's root) or `text`."""

    path: str
    source: str = ""
    text: str = ""


@dataclass(frozen=True)
class CopyFile:
    """An action that writes a file on the ESP, replacing an existing one."""

    file: EspFile


@dataclass(frozen=True)
class DeleteFile:
    """An action that deletes an obsolete file from the ESP."""

    path: str


def strip_quotes(parameter: str) -> str:
    """Remove quotes and backslashes: GRUB consumes them, or gives the kernel more of them."""
    return re.sub(r"""['"\\]""", "", parameter)


def quote_for_grub(parameter: str) -> str:
    """Quote a kernel parameter for grub.cfg."""
    bare = strip_quotes(parameter)
    return bare if UNQUOTED_WORD.fullmatch(bare) else f"'{bare}'"


def parse_serial_consoles(parameters: Sequence[str]) -> dict[int, int]:
    """Return the baud rate of each serial console in the kernel parameters, by port number."""
    found = (SERIAL_CONSOLE.fullmatch(parameter) for parameter in parameters)
    return {int(line[1]): int(line[2] or SERIAL_SPEED) for line in found if line}


def select_menu_kernels(kernels: Sequence[str], running: str) -> list[str]:
    """Return those of the kernels, sorted newest first, that an ESP holds."""
    return [x for index, x in enumerate(kernels) if index < NEWEST_KERNELS or x == running]


def esp_files(kernels: Sequence[str], parameters: Sequence[str], uuid: str) -> list[EspFile]:
    """Return every file that the ESP with this file system UUID must hold.

    `kernels` are in menu order, and the first is the default. Each loader is listed after the files
    that it loads, so a partly written ESP is not bootable at all.
    """
    images = [
        EspFile(f"linux/{kernel}/{name}", source=f"boot/{name}-{kernel}")
        for kernel in kernels
        for name in KERNEL_FILES
    ]
    return [
        *images,
        _make_menu(kernels, parameters, uuid),
        EspFile("EFI/debian/grub.cfg", text=render("boot/stub.cfg", esp_uuid=uuid)),
        *(
            EspFile(f"{folder}/{name}", source=source)
            for folder, shim in (("EFI/slipway", "shimx64.efi"), ("EFI/BOOT", "BOOTX64.EFI"))
            for name, source in (("mmx64.efi", KEY_MANAGER), ("grubx64.efi", GRUB), (shim, SHIM))
        ),
    ]


def _make_menu(kernels: Sequence[str], parameters: Sequence[str], uuid: str) -> EspFile:
    text = render(
        "boot/grub.cfg",
        kernels=kernels,
        parameters=" ".join(quote_for_grub(parameter) for parameter in parameters),
        serial=parse_serial_consoles(parameters),
        esp_uuid=uuid,
    )
    return EspFile(MENU, text=text)


def plan_obsolete_kernel_removal(
    kernels: Sequence[str],
    parameters: Sequence[str],
    uuid: str,
    present: Collection[str],
    menu: str,
) -> list[CopyFile | DeleteFile]:
    """Return the actions that free an ESP's space before new files are copied.

    The menu loses its obsolete kernels before their files are deleted. If none of `kernels` is on
    the ESP yet, the default entry of its present `menu` stays.
    """
    listed = re.findall(r"/linux/(\S+)/vmlinuz", menu)
    whole = [x for x in listed if all(f"linux/{x}/{name}" in present for name in KERNEL_FILES)]
    kept = [each for each in kernels if each in whole] or whole[:1]
    needed = {f"linux/{each}/{name}" for each in (*kernels, *kept) for name in KERNEL_FILES}
    obsolete = [
        DeleteFile(x) for x in sorted(present) if x.startswith("linux/") and x not in needed
    ]
    if not obsolete or not kept:
        return [*obsolete]
    return [CopyFile(_make_menu(kept, parameters, uuid)), *obsolete]


def plan_esp_file_sync(
    wanted: Sequence[EspFile], same: Mapping[str, bool]
) -> list[CopyFile | DeleteFile]:
    """Return the actions that make an ESP hold the wanted files.

    `same` tells for each existing file whether its content is the wanted one. Copies come before
    deletions, so that the ESP stays bootable at every step.
    """
    copies: list[CopyFile | DeleteFile] = [
        CopyFile(file) for file in wanted if not same.get(file.path, False)
    ]
    names = {file.path for file in wanted}
    return copies + [
        DeleteFile(path) for path in sorted(same) if path not in names and _owned(path)
    ]


def _owned(path: str) -> bool:
    return any(PurePosixPath(path).is_relative_to(folder) for folder in OWNED_DIRECTORIES)
