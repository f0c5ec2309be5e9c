"""Blank machines start from the network, are installed, and come back ready.

Machines have 2 GiB of memory and no medium.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

import pytest

from image.tryout.install import INSTALLER_MILESTONES, wait_for_milestones
from image.tryout.layouts import LAYOUTS
from image.tryout.netboot_server import FAILURE_PATTERN, REPORT_TIMEOUT, TIMEOUT_FACTOR
from image.tryout.qemu_command import Accelerator
from image.tryout.segment import HOST_ADDRESS
from image.tryout.spec import DirectKernel
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import empty_folder
from tests.lab.netboot import NetbootServer
from tests.lab.nodes import SECURE_BOOT
from tests.lab.power_cuts import Instant
from tests.lab.rack import MAC, RESTART_LIMIT, Rack, node_answer, rack
from tests.lab.segment_hosts import bytes_to

pytestmark = pytest.mark.lab

KERNEL = ("live/vmlinuz", "live/initrd.img")
IMAGES = ("live/10-node.squashfs", "live/20-installer.squashfs")
# What each machine fetches until it is installed: the kernel by its boot loader, and once more by
# the installer, for the node.
EVERYTHING = (*KERNEL, *IMAGES, *KERNEL, "layers/debian-template.squashfs")
SECURE_FILES = ("shimx64.efi", "grubx64.efi", *EVERYTHING)
# OVMF, told to start by HTTP instead of PXE.
HTTP_BOOT = tuple(
    word
    for version in (4, 6)
    for word in ("-fw_cfg", f"name=opt/org.tianocore/IPv{version}PXESupport,string=n")
)
CUTS = (Instant("plan_made", 20), Instant("disks_ready"), Instant("disks_ready", 100))
IPXE = Path("/usr/lib/ipxe/ipxe.lkrn")


def sent_by_tftp(server: NetbootServer) -> list[str]:
    """What dnsmasq says of the files that it sent."""
    lines = server.log.read_text().splitlines()
    return [line for line in lines if re.search(r"dnsmasq-tftp\[\d+\]: sent ", line)]


def test_a_failure_is_on_the_servers_page(
    accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """The short way through all of it: Secure Boot, GRUB, initrd, installer, answer, events."""
    content = node_answer(LAYOUTS["lvm-ext4"], key)
    missing = content | {"disk-setup": content["disk-setup"] | {"disk-list": ["vdz"]}}
    with rack("uefi-sb", "full", missing, key, accelerator, folder) as one:
        wait_for_milestones(
            one.machine.serial, INSTALLER_MILESTONES[:1], FAILURE_PATTERN, TIMEOUT_FACTOR
        )
        failed = one.server.wait_for(
            "failed", REPORT_TIMEOUT + INSTALLER_MILESTONES[1].limit * TIMEOUT_FACTOR
        )
        assert "vdz" in failed["reason"]
        assert failed["boot"] == "hold"
        assert "vdz" in one.server.wait_for_log(REPORT_TIMEOUT)
        one.browser.wait_for(MAC, str(failed["reason"]), REPORT_TIMEOUT)
        one.browser.wait_for(MAC, "Log", REPORT_TIMEOUT)
        one.browser.screenshot("failed")
        text = "\n".join(line.text for line in one.machine.serial.lines)
        assert "UEFI Secure Boot is enabled" in text


@pytest.fixture(scope="class")
def one(accelerator: Accelerator, key: SshKeyPair) -> Iterator[Rack]:
    """With Secure Boot, beside another DHCP server."""
    folder = empty_folder("installed-by-network")
    content = node_answer(LAYOUTS["lvm-ext4"], key)
    with rack("uefi-sb", "proxy", content, key, accelerator, folder) as made:
        yield made
    shutil.rmtree(folder / "disks")


@pytest.mark.matrix
class TestInstalledByNetwork:
    """One machine, whose firmware keeps its own boot order. The tests are steps."""

    def test_an_installation_that_is_cut_off_begins_again(self, one: Rack) -> None:
        for instant in CUTS:
            instant.wait(one.machine)
            # Until it is installed, the firmware asks there first, for minutes.
            one.machine.plug_cable(one.machine.spec.nics[0], plugged=False)
            one.machine.reset()
        one.install(SECURE_FILES, before=bytes_to("tap0"))
        assert one.ssh.output("od", "-An", "-tu1", SECURE_BOOT).split()[-1] == "1"
        assert one.ssh.run(["test", "-e", "/var/lib/slipway/secrets"], check=False).status == 1

    def test_the_order_as_it_was_left(self, one: Rack) -> None:
        """The firmware asks the server first, and the machine starts from its disk until a person
        presses "Install again".
        """
        first = one.identity()
        one.reboot()
        one.machine.serial.wait_for("Slipway: starting from disk", RESTART_LIMIT, "GRUB's decision")
        one.wait_until_ready(attempt=1)
        assert one.identity() == first
        one.install_again(SECURE_FILES, attempt=2)
        assert one.identity() != first
        assert one.ssh.output("efibootmgr").count("* Slipway\t") == 1


@pytest.mark.matrix
def test_bios_and_zfs(accelerator: Accelerator, key: SshKeyPair, folder: Path) -> None:
    """The layer for ZFS is fetched too. QEMU's card brings iPXE."""
    content = node_answer(LAYOUTS["zfs-raid1"], key)
    with rack("bios", "full", content, key, accelerator, folder) as one:
        one.install((*EVERYTHING, "layers/zfs.squashfs"))
        assert one.ssh.output("zpool", "list", "-H", "-o", "health") == "ONLINE"
        assert one.ssh.run(["test", "-d", "/sys/firmware/efi"], check=False).status == 1


@pytest.mark.matrix
def test_bios_takes_ipxe_by_tftp(accelerator: Accelerator, key: SshKeyPair, folder: Path) -> None:
    """undionly.kpxe runs on the PXE of a card. QEMU has no card whose PXE is not iPXE's, so iPXE
    is this too, started by itself and told to fetch the file instead of going on.
    """
    script = folder / "script.ipxe"
    script.write_text(f"#!ipxe\ndhcp net1\nchain tftp://{HOST_ADDRESS}/undionly.kpxe\n")
    content = node_answer(LAYOUTS["lvm-ext4"], key)
    start = DirectKernel(IPXE, "", script)
    with rack("bios", "full", content, key, accelerator, folder, kernel=start) as one:
        wait_for_milestones(
            one.machine.serial, INSTALLER_MILESTONES[:1], FAILURE_PATTERN, TIMEOUT_FACTOR
        )
        assert any("/undionly.kpxe to" in line for line in sent_by_tftp(one.server))


@pytest.mark.matrix
@pytest.mark.parametrize("dhcp", ["proxy", "full"])
def test_uefi_starts_by_http(
    accelerator: Accelerator, key: SshKeyPair, folder: Path, dhcp: Literal["proxy", "full"]
) -> None:
    content = node_answer(LAYOUTS["lvm-ext4"], key)
    with rack("uefi-sb", dhcp, content, key, accelerator, folder, extra=HTTP_BOOT) as one:
        wait_for_milestones(
            one.machine.serial, INSTALLER_MILESTONES[:1], FAILURE_PATTERN, TIMEOUT_FACTOR
        )
        assert not sent_by_tftp(one.server)
