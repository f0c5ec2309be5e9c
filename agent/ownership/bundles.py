"""Versioned copies of the firmware state of HA-managed VMs, stored beside their definitions.

A bundle is the file KEY@NODE.firmware, which only root reads. Only NODE writes its content, so
sending a file never replaces another node's newer state. The highest version counts.
"""

from __future__ import annotations

import logging
import re
import time
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from agent.cluster.paths import COPIES
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically, write_if_changed
from agent.guest_model import firmware

SUFFIX = ".firmware"
# The first line; a zlib stream of firmware.pack follows. The 1 is the version of the format.
HEADER = re.compile(rb"slipway-firmware 1 (\S+) (\d+\.\d+)\n")
log = logging.getLogger(__name__)


class BundleVersion(NamedTuple):
    """The version of a bundle.

    Changes that a failed node could not send never outrank those of its successor.

    Attributes:
        epoch: Increases when a node takes the VM over.
        number: Increases with each change on that node.
    """

    epoch: int = 0
    number: int = 0

    @classmethod
    def parse(cls, text: str) -> BundleVersion:
        """Read EPOCH.NUMBER; any other text is the lowest version."""
        match = re.fullmatch(r"([0-9]+)\.([0-9]+)", text)
        return cls(int(match[1]), int(match[2])) if match else cls()

    def __str__(self) -> str:
        return f"{self.epoch}.{self.number}"

    def next_change(self) -> BundleVersion:
        """Return the version of the same node's next change."""
        return BundleVersion(self.epoch, self.number + 1)

    def next_epoch(self) -> BundleVersion:
        """Return the version of a takeover. The clock orders two that start from one version."""
        return BundleVersion(max(self.epoch + 1, time.time_ns() // 1_000_000))


@dataclass(frozen=True, order=True)
class FirmwareBundle:
    """A bundle file on this node. `node` is its author, and `uuid` identifies the VM."""

    version: BundleVersion
    node: str
    uuid: str
    path: Path

    def read(self) -> dict[str, bytes]:
        """Return the firmware state.

        A damaged file raises SlipwayError and is deleted, so that this node requests it again.
        """
        try:
            return firmware.unpack(zlib.decompress(self.path.read_bytes().partition(b"\n")[2]))
        except (zlib.error, SlipwayError) as error:
            self.path.unlink()
            raise SlipwayError(
                "this copy of UEFI variables and TPM state was damaged",
                where=str(self.path),
                hint="another node sends it again; to request it now, run: slipway guest sync",
            ) from error


def write_bundle(
    key: str, node: str, uuid: str, version: BundleVersion, state: Mapping[str, bytes]
) -> FirmwareBundle:
    """Replace this node's bundle of a VM. Raises OSError."""
    path = COPIES / f"{key}@{node}{SUFFIX}"
    header = f"slipway-firmware 1 {uuid} {version}\n".encode()
    write_atomically(path, header + zlib.compress(firmware.pack(state)))
    return FirmwareBundle(version, node, uuid, path)


def write_copy(name: str, content: bytes) -> None:
    """Store a bundle that has arrived, unless the file is newer here, as after a delayed transfer.

    Raises SlipwayError if the content is damaged, or OSError.
    """
    path, header = COPIES / name, HEADER.match(content)
    try:
        if header is None:
            raise SlipwayError("its format is unknown")
        firmware.unpack(zlib.decompress(content[header.end() :]))
    except (zlib.error, SlipwayError) as error:
        raise SlipwayError(f"the received file {name} is damaged") from error
    present = HEADER.match(path.read_bytes()) if path.exists() else None
    if not present or _parse_version(present) <= _parse_version(header):
        write_if_changed(path, content, mode=0o600)


def _parse_version(header: re.Match[bytes]) -> BundleVersion:
    return BundleVersion.parse(header[2].decode())


def list_bundles(key: str = "*") -> dict[str, list[FirmwareBundle]]:
    """Return the bundles of one VM, or of all, by key and with the newest last. Raises OSError."""
    found: dict[str, list[FirmwareBundle]] = {}
    for path in COPIES.glob(f"{key}@*{SUFFIX}"):
        try:
            with path.open("rb") as stream:
                header = HEADER.fullmatch(stream.readline(200))
        except FileNotFoundError:
            continue
        if header is None:
            log.warning("%s is ignored: it is damaged, or of a newer format", path)
            continue
        name, _, node = path.stem.partition("@")
        version = _parse_version(header)
        found.setdefault(name, []).append(FirmwareBundle(version, node, header[1].decode(), path))
    return {name: sorted(bundles) for name, bundles in found.items()}
