"""A prepared ISO on a USB stick installs a node by itself: nothing else is plugged in."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from image.media.prepare import PrepareOptions, prepare_iso
from image.tryout.answers import FQDN, format_answer_toml, make_answer
from image.tryout.install import (
    INSTALLER_FAILED,
    INSTALLER_MILESTONES,
    LOGIN_TIMEOUT,
    REBOOT_TIMEOUT,
    InstalledNode,
    make_node_spec,
    wait_for_milestones,
    wait_until_ready,
)
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import RemovableDriveSpec
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import LAYOUT, PASSWORD_FRAGMENT

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

FOUND = "answer file: /run/live/medium/slipway/answer.toml"


def test_a_stick_with_its_answer_installs_a_node(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    home = folder / "disks"
    home.mkdir()
    file, stick = home / "answer.toml", home / "prepared.iso"
    file.write_text(format_answer_toml(make_answer(LAYOUT, key.public)))
    prepare_iso(built_iso, PrepareOptions(file), stick)
    spec = make_node_spec("prepared", "uefi", LAYOUT)
    live = replace(spec, media=(RemovableDriveSpec(stick, "usb"),), stop_at_reboot=True)
    with QemuVm(live, home, folder / "install", accelerator) as machine:
        seconds = wait_for_milestones(machine.serial, INSTALLER_MILESTONES, INSTALLER_FAILED)
        machine.wait_for_reset(REBOOT_TIMEOUT)
        console = "\n".join(line.text for line in machine.serial.lines)
    assert FOUND in console
    assert PASSWORD_FRAGMENT not in console
    stick.unlink()
    node = InstalledNode(spec, home, key, accelerator, seconds)
    with node.boot(folder / "boot") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("hostname", "-f") == FQDN
