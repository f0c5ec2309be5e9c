"""A stick with the ISO's files on FAT32, as people and tools like Rufus copy them."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent.core.process import run

GRUB = Path("/usr/lib/grub/i386-pc")
SIZE = 2 << 30
# In sectors: where the one partition begins, behind the room for GRUB.
START = 2048
# What such tools bring themselves; all other modules are on the ISO.
MODULES = ("biosdisk", "part_msdos", "fat", "normal")


def copied_stick(iso: Path, stick: Path) -> Path:
    """Make the stick, which starts in BIOS and in UEFI; returns `stick`."""
    with stick.open("wb") as file:
        file.truncate(SIZE)
    run(["sfdisk", "--quiet", stick], input=f"start={START}, type=c, bootable\n")
    format_it = ["mkfs.vfat", "-F", "32", "-n", "STICK", "--offset", str(START)]
    run([*format_it, stick, str(SIZE // 1024 - START // 2)])
    files = stick.with_suffix(".files")
    run(["xorriso", "-osirrox", "on", "-indev", iso, "-extract", "/", files])
    run(["mcopy", "-s", "-i", f"{stick}@@{START * 512}", *sorted(files.iterdir()), "::/"])
    run(["chmod", "--recursive", "u+w", files])
    shutil.rmtree(files)
    _start_in_bios(stick)
    return stick


def _start_in_bios(stick: Path) -> None:
    """GRUB in the first sector, which loads the rest of it from the next ones."""
    core = stick.with_suffix(".core")
    prefix = ["-O", "i386-pc", "-d", str(GRUB), "-p", "(,msdos1)/boot/grub"]
    run(["grub-mkimage", *prefix, "-o", core, *MODULES])
    with stick.open("r+b") as file:
        file.write((GRUB / "boot.img").read_bytes()[:440])
        file.seek(512)
        file.write(core.read_bytes())
    core.unlink()
