"""Read a built ISO image: its version, its files and its boot modes."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from image.media.iso_id import ID_FILE_PREFIX, LIVE_UUID_FILE
from installer.core.medium import NODE_IMAGE, PATHS_ON_MEDIUM

# Ignore the user's xorriso configuration, and print only failures.
XORRISO = ("xorriso", "-no_rc", "-report_about", "SORRY")
ID_PATH_PREFIX = f"/{ID_FILE_PREFIX}"
SECTOR_BYTES = 512
# The type GUID of an EFI system partition, in its on-disk byte order.
ESP_TYPE = "28732ac11ff8d211ba4b00a0c93ec93b"
REPORT_OPTIONS = ("-pvd_info", "-report_el_torito", "plain", "-report_system_area", "plain")
VOLUME_ID_LINE = re.compile(r"^Volume Id +: SLIPWAY_(\S+)$", re.MULTILINE)
# The volume's date is the image's ID. Its first eight digits are the day of the build.
MODIFICATION_TIME_LINE = re.compile(r"^Modif\. Time +: ((\d{8})\d{8})$", re.MULTILINE)
EL_TORITO_LINE = re.compile(r"^El Torito boot img : +\d+ +(\w+)", re.MULTILINE)
ESP_LINE = re.compile(rf"^GPT type GUID +: +(\d+) +{ESP_TYPE}$", re.MULTILINE)
FILE_LINE = re.compile(r"^File data lba:.*, +(\d+) , '(/.*)'$", re.MULTILINE)


@dataclass(frozen=True)
class IsoImage:
    """A built Slipway ISO image.

    Attributes:
        epoch: The timestamp of the build, in seconds since 1970.
        files: The size in bytes of each file, by path.
        cd: The firmware types, "BIOS" and "UEFI", that boot the image from a CD.
        usb: The firmware types that boot it from a USB drive.
        mark: The image's unique ID; empty if it has none.
        esp: The offset and length of the EFI system partition, in bytes.
    """

    path: Path
    version: str
    epoch: int
    files: Mapping[str, int]
    cd: frozenset[str]
    usb: frozenset[str]
    mark: str = ""
    esp: tuple[int, int] = (0, 0)

    def read(self, name: str) -> bytes:
        """Return the content of a small file on the image."""
        with TemporaryDirectory() as folder:
            target = Path(folder, "file")
            extract = ["-osirrox", "on", "-extract_single", name, str(target)]
            run([*XORRISO, *make_input_arguments(self.path), *extract])
            return target.read_bytes()


def make_input_arguments(iso: Path) -> list[str]:
    """Return the xorriso arguments that open an image file, whatever its name is."""
    return ["-indev", f"stdio:{iso.absolute()}"]


def read_iso(path: Path) -> IsoImage:
    """Read an ISO image's metadata. Raises SlipwayError if it is not a Slipway image."""
    if not path.is_file():
        raise SlipwayError("there is no such file", where=str(path))
    find = ["-find", "/", "-type", "f", "-exec", "report_lba", "--"]
    try:
        report = run([*XORRISO, *make_input_arguments(path), *REPORT_OPTIONS, *find]).stdout
    except CommandFailed as error:
        raise SlipwayError(
            "this is not a complete ISO image", where=str(path), hint=error.output
        ) from None
    files = {name: int(size) for size, name in FILE_LINE.findall(report)}
    volume, modified = VOLUME_ID_LINE.search(report), MODIFICATION_TIME_LINE.search(report)
    is_slipway = f"/{PATHS_ON_MEDIUM[NODE_IMAGE]}" in files and any(
        x.startswith(ID_PATH_PREFIX) for x in files
    )
    if not (is_slipway and volume and modified):
        raise SlipwayError(
            "this is not a Slipway ISO", where=str(path), hint="Build one with: slipway build"
        )
    return IsoImage(
        path,
        version=volume[1].replace("_", "."),
        epoch=int(datetime.strptime(modified[2], "%Y%m%d").replace(tzinfo=UTC).timestamp()),
        files=files,
        cd=frozenset(EL_TORITO_LINE.findall(report)),
        usb=frozenset(_parse_usb_firmware(report)),
        mark=modified[1] if f"/{LIVE_UUID_FILE}" in files else "",
        esp=_parse_esp(report),
    )


def _parse_usb_firmware(reports: str) -> list[str]:
    loader = re.search(r"^System area summary: MBR .*\bgrub2-mbr\b", reports, re.MULTILINE)
    return [*(["BIOS"] if loader else []), *(["UEFI"] if ESP_LINE.search(reports) else [])]


def _parse_esp(reports: str) -> tuple[int, int]:
    number = ESP_LINE.search(reports)
    size = r"start and size : +{} +(\d+) +(\d+)$"
    match = number and re.search(size.format(number[1]), reports, re.MULTILINE)
    return (int(match[1]) * SECTOR_BYTES, int(match[2]) * SECTOR_BYTES) if match else (0, 0)
