"""The ISO starts the installer as people use it: as a CD and a stick, as files copied to a stick,
beside another medium, and in a machine that is installed already.

A plain run has a part of it elsewhere: the shared node is installed from a CD, and
`tests.lab.installer` starts from a stick.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Literal

import pytest

from image.media.prepare import PrepareOptions, prepare_iso
from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answers import format_answer_toml, make_answer
from image.tryout.install import (
    INSTALLER_MILESTONES,
    MENU_TIMEOUT,
    ExpectedConsoleLine,
    install_node,
    make_node_spec,
    wait_until_ready,
)
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import FirmwareName, RemovableDriveSpec, VmSpec
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import LAYOUT
from tests.lab.copied_stick import copied_stick
from tests.lab.nodes import NODE_ENTRY, SECOND_LINE_KEY

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

STARTED: ExpectedConsoleLine = INSTALLER_MILESTONES[0]


@pytest.mark.parametrize("kind", ["cdrom", "usb"])
def test_the_installer_starts_with_secure_boot(
    kind: Literal["cdrom", "usb"],
    built_iso: Path,
    accelerator: Accelerator,
    folder: Path,
) -> None:
    spec = VmSpec("media", "uefi-sb", media=(RemovableDriveSpec(built_iso, kind),))
    with QemuVm(
        add_slowed_clock_to_spec(spec, accelerator), folder / "disks", folder, accelerator
    ) as machine:
        machine.serial.wait_for(STARTED.line, STARTED.limit, repr(STARTED.line))
        assert any("Secure boot enabled" in line.text for line in machine.serial.lines)


@pytest.mark.parametrize("firmware", ["bios", "uefi", "uefi-sb"])
def test_its_files_start_from_a_stick_with_fat(
    firmware: FirmwareName, built_iso: Path, accelerator: Accelerator, folder: Path
) -> None:
    (folder / "disks").mkdir()
    stick = copied_stick(built_iso, folder / "disks" / "stick.img")
    spec = VmSpec("copied", firmware, media=(RemovableDriveSpec(stick, "usb"),))
    with QemuVm(
        add_slowed_clock_to_spec(spec, accelerator), folder / "disks", folder, accelerator
    ) as machine:
        machine.serial.wait_for(STARTED.line, STARTED.limit, repr(STARTED.line))


@pytest.mark.parametrize("firmware", ["bios", "uefi"])
def test_a_stick_of_another_site_is_left_alone(
    firmware: FirmwareName, built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """Both have a live system and an answer, each with a disk that no machine has."""
    home = folder / "disks"
    home.mkdir()
    for site in ("old", "new"):
        content = make_answer(LAYOUT, key.public)
        content["disk-setup"]["disk-list"] = [f"disk-of-the-{site}-site"]
        (home / f"{site}.toml").write_text(format_answer_toml(content))
        prepare_iso(built_iso, PrepareOptions(home / f"{site}.toml"), home / f"{site}.iso")
    media = (
        RemovableDriveSpec(home / "old.iso", "usb", boot=False),
        RemovableDriveSpec(home / "new.iso", "usb"),
    )
    spec = replace(make_node_spec("two-sites", firmware, LAYOUT), media=media)
    with QemuVm(add_slowed_clock_to_spec(spec, accelerator), home, folder, accelerator) as machine:
        limit = STARTED.limit + INSTALLER_MILESTONES[1].limit
        # A line is searched while it arrives, so the pattern must reach the disk's name.
        missing = r"slipway-installer: failed: .*disk-of-the-(old|new)-site"
        found = machine.serial.wait_for(missing, limit, "the missing disk", unless="Kernel panic")
        assert found.match[1] == "new"
        assert machine.writes() == 0


@pytest.mark.parametrize("firmware", ["bios", "uefi"])
def test_a_cd_that_stays_in_the_machine_starts_the_node(
    firmware: FirmwareName, built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """The firmware is told to start from the CD each time, and the answer would let it erase."""
    spec = add_slowed_clock_to_spec(make_node_spec("left", firmware, LAYOUT), accelerator)
    wanted = make_answer(LAYOUT, key.public) | {"wipe": "selected"}
    node, _ = install_node(spec, wanted, built_iso, key, accelerator, folder)
    left = replace(node, spec=replace(spec, media=(RemovableDriveSpec(built_iso),)))
    with left.boot(folder / "boot") as machine:
        machine.serial.wait_for(NODE_ENTRY, MENU_TIMEOUT, "the boot menu")
        wait_until_ready(machine)


@pytest.mark.parametrize("firmware", ["bios", "uefi"])
def test_people_may_be_on_the_second_serial_line(
    firmware: FirmwareName, built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """Many boards have their serial-over-LAN there. The boot menu is on both, Linux on the one that
    is chosen in it, also on the node.
    """
    spec = replace(make_node_spec("second-line", firmware, LAYOUT), second_line=True)
    wanted = make_answer(LAYOUT, key.public)
    node, _ = install_node(
        spec, wanted, built_iso, key, accelerator, folder, menu_key=SECOND_LINE_KEY
    )
    with node.boot(folder / "boot") as machine:
        machine.serial.wait_for("Slipway, Linux", MENU_TIMEOUT, "the node's menu")
        wait_until_ready(machine)
