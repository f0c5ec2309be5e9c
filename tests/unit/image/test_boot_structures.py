"""A prepared ISO starts as the built one does: every structure, looked at in its bytes."""

from __future__ import annotations

import hashlib
import re
import struct
from pathlib import Path

import pytest

from agent.core.process import run
from image.media.iso_reader import ID_PATH_PREFIX, IsoImage, read_iso
from image.media.prepare import PrepareOptions, make_copy_command, prepare_iso
from tests.unit.image.conftest import EPOCH
from tests.unit.installer.answers.files import MINIMAL_TOML

BLOCK, SECTOR = 2048, 512
LOADER = "/boot/grub/i386-pc/eltorito.img"
# Where GRUB's boot_hybrid.img holds the address of the next sector to load, 64 bits.
LOADER_ADDRESS = slice(0x1B0, 0x1B8)
# The same in its core image for CDs.
GRUB_ADDRESS = slice(2548, 2556)
# Lines of xorriso's reports with addresses, sizes that follow from them, and ids from the mark.
MOVING = re.compile(
    r"El Torito (boot img|catalog) |ISO image size|MBR partition  "
    r"|GPT (lba range|start and size|.* GUID)"
)
REPORTS = ("-report_el_torito", "plain", "-report_system_area", "plain")


@pytest.fixture(scope="module")
def prepared(built: IsoImage, tmp_path_factory: pytest.TempPathFactory) -> IsoImage:
    folder = tmp_path_factory.mktemp("prepared")
    script = folder / "script"
    # More than the padding of the ISO, so that everything after it moves.
    script.write_text("#!/bin/sh\n" + "# long\n" * 100_000)
    answer = folder / "answer.toml"
    answer.write_text(MINIMAL_TOML)
    prepare_iso(built.path, PrepareOptions(answer, first_boot=script), folder / "new.iso")
    return read_iso(folder / "new.iso")


def report(iso: IsoImage, *what: str) -> str:
    return run(["xorriso", "-no_rc", "-indev", iso.path, *what]).stdout


def partitions(iso: IsoImage) -> list[str]:
    return run(["sfdisk", "--dump", iso.path]).stdout.splitlines()


def loader_block(iso: IsoImage) -> int:
    """Where El Torito says that GRUB for BIOS lies."""
    found = re.search(r"boot img : +1 +BIOS .* (\d+)$", report(iso, *REPORTS), re.MULTILINE)
    assert found
    return int(found[1])


def test_without_a_change_the_copy_has_the_same_bytes(built: IsoImage, tmp_path: Path) -> None:
    copy = tmp_path / "copy.iso"
    nothing = ["-volid", f"SLIPWAY_{built.version.replace('.', '_')}", "-commit"]
    run([*make_copy_command(built, copy), *nothing], env={"SOURCE_DATE_EPOCH": str(EPOCH)})
    assert copy.read_bytes() == built.path.read_bytes()


def test_xorriso_reports_the_same_but_for_addresses(built: IsoImage, prepared: IsoImage) -> None:
    def shape(iso: IsoImage) -> list[str]:
        lines = report(iso, *REPORTS).replace(str(iso.path), "ISO").splitlines()
        return [re.sub(r"[\da-f]+", "N", line) if MOVING.match(line) else line for line in lines]

    assert shape(prepared) == shape(built)
    assert any("UEFI" in line for line in shape(built))
    assert report(prepared, *REPORTS) != report(built, *REPORTS)


def test_what_would_build_it_anew_is_the_same(built: IsoImage, prepared: IsoImage) -> None:
    def recipe(iso: IsoImage) -> str:
        said = report(iso, "-report_el_torito", "as_mkisofs").replace(str(iso.path), "ISO")
        return re.sub(rf"\d+d-\d+d|start_\d+s|{iso.mark}", "MOVED", said)

    assert recipe(prepared) == recipe(built)
    assert "--mbr-force-bootable" in recipe(built)


def test_the_partition_table_is_in_order(built: IsoImage, prepared: IsoImage) -> None:
    for iso in (built, prepared):
        assert "No errors detected" in run(["sfdisk", "--verify", iso.path]).stdout

    def unmoved(iso: IsoImage) -> list[str]:
        lines = [line.replace(str(iso.path), "ISO") for line in partitions(iso)]
        moved = r"(start|size)= *\d+|last-lba: \d+|(uuid=|label-id: )[\dA-F-]+"
        return [re.sub(moved, "", line) for line in lines]

    assert unmoved(prepared) == unmoved(built)


def test_the_esp_has_moved_and_holds_the_same(built: IsoImage, prepared: IsoImage) -> None:
    def content(iso: IsoImage) -> str:
        start, length = iso.esp
        found = iso.path.read_bytes()[start : start + length]
        return hashlib.sha256(found.replace(iso.mark.encode(), b"MARK")).hexdigest()

    assert content(prepared) == content(built)
    assert prepared.esp[0] > built.esp[0]
    assert prepared.esp[1] == built.esp[1] > 0


def test_a_cd_starts_the_same_esp_in_uefi(prepared: IsoImage) -> None:
    found = re.search(r"boot img : +2 +UEFI .* (\d+)$", report(prepared, *REPORTS), re.MULTILINE)
    assert found
    assert int(found[1]) * BLOCK == prepared.esp[0]


def test_a_stick_starts_grub_in_bios(built: IsoImage, prepared: IsoImage) -> None:
    before, after = (iso.path.read_bytes()[:SECTOR] for iso in (built, prepared))
    assert after[: LOADER_ADDRESS.start] == before[: LOADER_ADDRESS.start]
    (address,) = struct.unpack("<Q", after[LOADER_ADDRESS])
    # cdboot.img is one block; the core image that boot_hybrid.img loads follows it.
    assert address * SECTOR == (loader_block(prepared) + 1) * BLOCK
    assert struct.unpack("<Q", before[LOADER_ADDRESS]) != (address,)
    # One active entry, without which some BIOS does not try a stick; and the protective one.
    assert [after[0x1BE + 16 * n] for n in range(4)] == [0, 0x80, 0, 0]


def test_grub_for_bios_knows_where_it_lies(prepared: IsoImage) -> None:
    """The boot information table, which the loader reads on a CD."""
    block = loader_block(prepared)
    loader = prepared.path.read_bytes()[block * BLOCK :][: prepared.files[LOADER]]
    assert struct.unpack("<III", loader[8:20]) == (16, block, prepared.files[LOADER])
    # GRUB's own: the sector after its first 2048 bytes and a half.
    assert struct.unpack("<Q", loader[GRUB_ADDRESS]) == (block * BLOCK // SECTOR + 5,)


def test_linux_finds_the_files_from_the_partition_too(prepared: IsoImage, tmp_path: Path) -> None:
    """A stick's first partition has a tree of its own, with addresses from its own start."""
    first = next(line for line in partitions(prepared) if "ISO9660" in line)
    start = re.search(r"start= *(\d+)", first)
    assert start
    alone = tmp_path / "partition.iso"
    alone.write_bytes(prepared.path.read_bytes()[int(start[1]) * SECTOR :])
    partition = read_iso(alone)
    assert partition.files.keys() - prepared.files.keys() <= {"/boot.catalog"}
    assert prepared.files.items() <= partition.files.items()
    assert partition.read("/slipway/answer.toml") == prepared.read("/slipway/answer.toml")


def test_every_other_file_is_the_same(built: IsoImage, prepared: IsoImage) -> None:
    added = {"/slipway/answer.toml", "/slipway/first-boot", f"{ID_PATH_PREFIX}{prepared.mark}"}
    assert prepared.files.keys() - built.files.keys() == added
    for name in built.files.keys() - {LOADER, f"{ID_PATH_PREFIX}{built.mark}"}:
        assert prepared.files[name] == built.files[name]
    for name in ("/live/10-node.squashfs", "/live/vmlinuz", "/boot/grub/loopback.cfg"):
        assert prepared.read(name) == built.read(name)


def test_windows_sees_the_files_as_well(prepared: IsoImage) -> None:
    """Joliet's names are UTF-16."""
    content = prepared.path.read_bytes()
    for name in ("10-node.squashfs", "answer.toml"):
        assert name.encode("utf-16-be") in content
