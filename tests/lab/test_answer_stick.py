"""The stick with the answer file stays in the machine, and no way of choosing disks touches it."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import format_answer_toml, make_answer
from image.tryout.install import INSTALLER_FAILED, INSTALLER_MILESTONES, make_node_spec
from image.tryout.layouts import LAYOUTS
from installer.inventory.disks import HOLDS_ANSWER_REASON
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.live import RUN, plug_in

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# Large enough for a node, and smaller than the machine's disks.
STICK_BYTES = 20 << 30
# Disks are cleared and made before anything is unpacked.
CLEARED = next(each for each in INSTALLER_MILESTONES if each.name == "disks_ready")
CHOICES: dict[str, dict[str, Any]] = {
    "a name": {"disk-list": ["vda"]},
    "a serial number": {"disk-list": ["LAB-vdb"]},
    "a link": {"disk-list": ["/dev/disk/by-id/virtio-LAB-vdc"]},
    # The ISO's own stick is sda.
    "the stick's name": {"disk-list": ["sdb"]},
    "all that udev knows": {"filter": {"DEVTYPE": "disk"}},
    "any of several": {"filter": {"ID_SERIAL": "LAB-vd*", "ID_BUS": "*"}},
    "all of several": {"filter": {"DEVTYPE": "*", "DEVNAME": "*"}, "filter-match": "all"},
    "the smallest": {"select": {"count": 1, "sort": "smallest"}},
    "the first": {"select": {"count": 1, "sort": "name"}},
    "any USB disk": {"select": {"bus": "usb", "count": 1, "sort": "smallest"}},
}
REFUSALS = {"the stick's name": HOLDS_ANSWER_REASON, "any USB disk": "0 disks match"}


@pytest.mark.parametrize("choice", CHOICES)
def test_it_is_as_it_was(choice: str, installer: Installer) -> None:
    folder = empty_folder("answer-stick")
    wanted = make_answer(LAYOUTS["lvm-ext4"], installer.key.public)
    wanted["disk-setup"] = {"filesystem": "btrfs", "btrfs": {"raid": "raid0"}, **CHOICES[choice]}
    volume = create_fat_volume(folder / "answer.img", {"answer.toml": format_answer_toml(wanted)})
    os.truncate(volume, STICK_BYTES)
    before = content(volume)
    spec = make_node_spec("stick", "uefi", LAYOUTS["lvm-ext4"])
    with installer.live(spec, folder / "disks", folder / "install") as machine:
        plug_in(machine, volume, writable=True)
        machine.serial.send(f"{RUN}\n")
        if choice in REFUSALS:
            refusal = f"slipway-installer: failed: .*{REFUSALS[choice]}"
            machine.serial.wait_for(refusal, CLEARED.limit, "a refusal", unless=CLEARED.line)
        else:
            machine.serial.wait_for(CLEARED.line, CLEARED.limit, "disks", unless=INSTALLER_FAILED)
    assert content(volume) == before


def content(volume: Path) -> tuple[bytes, int]:
    """What a stick has: its first megabytes, and how many blocks there are with anything else."""
    with volume.open("rb") as stream:
        return stream.read(4 << 20), volume.stat().st_blocks
