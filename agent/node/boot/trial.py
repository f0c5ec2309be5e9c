"""The boot menu while a new system is tried: the old one stays beside it.

GRUB reads OLD_MENU after its own. When CHOICE says that the new system is next, GRUB itself writes
that the old one is next, and only then starts the new one: whatever happens to that, the next start
is the old system, until the new one has proved itself.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from agent.core.command import run
from agent.core.files import write_atomically
from agent.core.template import render
from agent.node.boot.layout import grub_word

OLD = Path("old")
OLD_MENU, CHOICE = Path("grub/old.cfg"), Path("grub/trial.env")
Next = Literal["new", "old"]


def offer_old(esp: Path, kernel: str, parameters: Sequence[str], own: Sequence[str]) -> None:
    """Put the old system into the menu of a mounted ESP, next to start.

    kernel: one that the ESP has; parameters: of the old system; own: of the root. Raises OSError,
    CommandFailed.
    """
    (esp / OLD).mkdir(exist_ok=True)
    for name in ("vmlinuz", "initrd.img"):
        new = esp / OLD / f"{name}.new"
        shutil.copyfile(esp / "linux" / kernel / name, new)
        new.rename(esp / OLD / name)
    run(["grub-editenv", esp / CHOICE, "create"])
    choose(esp, "old")
    write_atomically(esp / OLD_MENU, old_menu(kernel, parameters, own))


def old_menu(kernel: str, parameters: Sequence[str], own: Sequence[str]) -> str:
    """What GRUB is told of the old system. Pure."""
    of_copy, of_root = (" ".join(map(grub_word, words)) for words in (parameters, own))
    return render("boot/old.cfg", kernel=kernel, parameters=of_copy, own=of_root)


def choose(esp: Path, system: Next) -> None:
    """Say which system is next. Raises CommandFailed."""
    run(["grub-editenv", esp / CHOICE, "set", f"next={system}"])


def trust_new(esp: Path) -> None:
    """The new system starts from now on. Raises CommandFailed."""
    run(["grub-editenv", esp / CHOICE, "unset", "next"])


def forget_old(esp: Path) -> None:
    """Take the old system out of the menu: what names the rest goes first."""
    for path in (OLD_MENU, CHOICE):
        (esp / path).unlink(missing_ok=True)
    shutil.rmtree(esp / OLD, ignore_errors=True)
