"""Each ISO has a mark of its own, and what starts from one uses nothing of another."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES
from image.media.iso import EFI_FILES, IsoContents
from image.media.iso_id import derive_iso_id
from image.media.iso_id_rewrite import FILES_WITH_ID
from image.media.iso_reader import ID_PATH_PREFIX, IsoImage, read_iso
from image.media.prepare import PrepareOptions, make_copy_command, prepare_iso
from installer.answers.locations import PreparedSource
from tests.in_place import run_in_place
from tests.unit.image.conftest import EPOCH

SCRIPT = "initramfs-live/etc/initramfs-tools/scripts/live-premount/slipway-mark"
LABEL = PrepareOptions(source=PreparedSource(label="RACK7"))


def esp(iso: IsoImage, folder: Path) -> Path:
    """The EFI system partition, in a file."""
    start, length = iso.esp
    image = folder / f"{iso.mark}.img"
    image.write_bytes(iso.path.read_bytes()[start : start + length])
    return image


def test_each_build_has_another_mark() -> None:
    marks = [IsoContents({}, EPOCH, build).mark for build in ("one", "two", "one")]
    assert marks[0] == marks[2] != marks[1]
    assert all(mark.startswith("20260101") and len(mark) == 16 for mark in marks)


def test_everything_that_starts_says_the_isos_own_mark(built: IsoImage, tmp_path: Path) -> None:
    prepare_iso(built.path, LABEL, tmp_path / "one.iso")
    prepare_iso(tmp_path / "one.iso", LABEL, tmp_path / "two.iso")
    isos = [built, read_iso(tmp_path / "one.iso"), read_iso(tmp_path / "two.iso")]
    assert len({iso.mark for iso in isos}) == 3
    for iso in isos:
        assert f"{ID_PATH_PREFIX}{iso.mark}" in iso.files
        stub = run(["mtype", "-i", esp(iso, tmp_path), "::boot/grub/grub.cfg"]).stdout
        for text in (stub, *(iso.read(name).decode() for name in FILES_WITH_ID)):
            assert iso.mark in text
        assert f"slipway.mark={iso.mark} " in iso.read(FILES_WITH_ID[0]).decode()
        # live-boot passes over a volume whose UUID it has seen on another.
        uuid = run(["blkid", "-p", "-o", "value", "-s", "UUID", iso.path]).stdout.strip()
        assert uuid.replace("-", "") == iso.mark
        others = [other.mark.encode() for other in isos if other is not iso]
        assert not any(mark in iso.path.read_bytes() for mark in others)


def test_an_iso_of_0_1_0_is_prepared_without_a_mark(built: IsoImage, tmp_path: Path) -> None:
    old, new = tmp_path / "old.iso", tmp_path / "new.iso"
    run([*make_copy_command(built, old), "-rm", "/.disk/live-uuid", "--", "-commit"])
    assert not read_iso(old).mark
    prepare_iso(old, LABEL, new)
    assert read_iso(new).read("/boot/grub/grub.cfg") == built.read("/boot/grub/grub.cfg")


def test_the_initrd_tells_live_boot_the_mark(tmp_path: Path) -> None:
    (tmp_path / "conf").mkdir()
    (tmp_path / "cmdline").write_text("boot=live slipway.mark=2026010111223344 console=tty0\n")
    (tmp_path / "script").write_bytes((TEMPLATES / SCRIPT).read_bytes())
    line = "mount --bind /cmdline /proc/cmdline && sh /script && cat /conf/uuid.conf"
    said = run_in_place(tmp_path, "sh", "-c", line)
    assert (said.status, said.stdout) == (0, "2026010111223344\n"), said.stderr


@pytest.mark.parametrize("name", EFI_FILES)
def test_copied_files_start_as_the_esp_does(name: str, built: IsoImage, tmp_path: Path) -> None:
    """Rufus and people copy files, and no partition, to a stick with FAT."""
    run(["mcopy", "-i", esp(built, tmp_path), f"::EFI/boot/{name}", tmp_path / name])
    assert built.read(f"/EFI/boot/{name}") == (tmp_path / name).read_bytes()


def test_a_mark_is_a_date() -> None:
    marks = {derive_iso_id(EPOCH, str(number)) for number in range(1000)}
    assert len(marks) > 990
    assert all(mark[8:10] < "24" and mark[10:12] < "60" and mark[12:14] < "60" for mark in marks)
