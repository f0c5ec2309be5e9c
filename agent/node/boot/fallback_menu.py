"""The fallback boot menu, which keeps the previous system bootable during an upgrade.

GRUB reads OLD_MENU after its own menu. If CHOICE selects the new system, GRUB first resets it to
the old system and only then boots the new one. Every later boot therefore falls back to the old
system until the new one has been verified.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import render
from agent.node.boot.layout import KERNEL_FILES, quote_for_grub
from agent.node.encryption.names import ROOT_PARAMETER, WAIT_PARAMETER, read_parameter

OLD_SYSTEM_DIRECTORY = Path("old")
OLD_MENU, CHOICE_FILE = Path("grub/old.cfg"), Path("grub/trial.env")
BootChoice = Literal["new", "old"]


def add_fallback_entry(
    esp: Path, kernel: str, parameters: Sequence[str], own: Sequence[str]
) -> None:
    """Add the old system to the menu of a mounted ESP, and select it for the next boot.

    `kernel` must be on the ESP. `parameters` are the old system's kernel parameters, and `own` are
    those of the current root. Raises OSError, CommandFailed.
    """
    _copy_kernel(esp / "linux" / kernel, esp)
    run(["grub-editenv", esp / CHOICE_FILE, "create"])
    select_next_boot(esp, "old")
    write_atomically(esp / OLD_MENU, render_fallback_menu(kernel, parameters, own), mode=0o644)


def refresh_fallback_entries(
    esps: Sequence[Path], parameters: Sequence[str], own: Sequence[str]
) -> None:
    """Give each mounted ESP the old system's entry, with the current kernel parameters.

    A disk may have been replaced, or the network for unlocking changed. The selection for the next
    boot stays. Raises SlipwayError or OSError.
    """
    source = next((esp for esp in esps if (esp / OLD_MENU).exists()), None)
    if source is None:
        raise SlipwayError("no boot disk has the old system's kernel any more")
    kernel = (source / OLD_MENU).read_text().partition(", Linux ")[2].partition('"')[0]
    for esp in esps:
        if not (esp / OLD_MENU).exists():
            _copy_kernel(source / OLD_SYSTEM_DIRECTORY, esp)
            shutil.copyfile(source / CHOICE_FILE, esp / CHOICE_FILE)
        write_atomically(esp / OLD_MENU, render_fallback_menu(kernel, parameters, own), mode=0o644)


def _copy_kernel(folder: Path, esp: Path) -> None:
    for name in KERNEL_FILES:
        write_atomically(
            esp / OLD_SYSTEM_DIRECTORY / name, (folder / name).read_bytes(), mode=0o644
        )


def render_fallback_menu(kernel: str, parameters: Sequence[str], own: Sequence[str]) -> str:
    """Render the GRUB menu of the old system."""
    if read_parameter(own, ROOT_PARAMETER):
        # A reboot for want of a Tang server would count as a failed attempt to roll back.
        parameters, own = (*parameters, WAIT_PARAMETER), (*own, WAIT_PARAMETER)
    of_copy, of_root = (" ".join(map(quote_for_grub, words)) for words in (parameters, own))
    return render("boot/old.cfg", kernel=kernel, parameters=of_copy, own=of_root)


def select_next_boot(esp: Path, system: BootChoice) -> None:
    """Select the system for the next boot. Raises CommandFailed."""
    run(["grub-editenv", esp / CHOICE_FILE, "set", f"next={system}"])


def confirm_new_system(esp: Path) -> None:
    """Make the new system the permanent default. Raises CommandFailed."""
    run(["grub-editenv", esp / CHOICE_FILE, "unset", "next"])


def delete_fallback_entry(esp: Path) -> None:
    """Delete the old system's menu, and then the files that the menu refers to."""
    for path in (OLD_MENU, CHOICE_FILE):
        (esp / path).unlink(missing_ok=True)
    shutil.rmtree(esp / OLD_SYSTEM_DIRECTORY, ignore_errors=True)
