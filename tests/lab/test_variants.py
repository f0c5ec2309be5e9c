"""Installations that differ from the usual one in all that they can: the long part."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from agent.core.process import run
from image.core.site_keys import SiteKeys
from image.tryout.answers import ADDRESS, make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.layouts import LAYOUTS
from image.tryout.qemu_command import FIRMWARE, Accelerator
from image.tryout.ssh import SshKeyPair

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_secure_boot_xfs_and_dhcp(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    layout = LAYOUTS["lvm-xfs"]
    wanted = make_answer(layout, key.public, dhcp=True)
    spec = make_node_spec("variant", "uefi-sb", layout)
    node, _ = install_node(spec, wanted, built_iso, key, accelerator, folder)
    with node.boot(folder / "boot") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        address = json.loads(node.ssh.output("ip", "-json", "-4", "address", "show", "vmbr0"))
        assert address[0]["addr_info"][0]["dynamic"] is True
        assert address[0]["addr_info"][0]["local"] == ADDRESS.partition("/")[0]
        assert node.ssh.output("findmnt", "-no", "FSTYPE", "/") == "xfs"
        # The variable's attributes, four bytes, and its value.
        variable = "SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
        value = node.ssh.output("od", "-An", "-tu1", f"/sys/firmware/efi/efivars/{variable}")
        assert value.split()[-1] == "1"


def test_zfs_while_the_firmware_knows_the_sites_key(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    layout = LAYOUTS["zfs-raid0"]
    spec = make_node_spec("secure-zfs", "uefi-sb", layout)
    learn_key(folder / "disks")
    wanted = make_answer(layout, key.public)
    node, _ = install_node(spec, wanted, built_iso, key, accelerator, folder)
    with node.boot(folder / "boot") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("findmnt", "-no", "FSTYPE", "/") == "zfs"
        assert "Secure boot enabled" in node.ssh.output("dmesg")


def learn_key(home: Path) -> None:
    """Put the site's certificate into the `db` of a machine whose disks will lie there."""
    home.mkdir(parents=True)
    known = home / "variables.fd"
    owner = "4dc3a9ee-0d4b-4e1a-9f2d-5d0a3f6c7b18"
    certificate = SiteKeys(Path(os.environ["SLIPWAY_KEYS"])).certificate
    files = ["--input", FIRMWARE["uefi-sb"].variables, "--output", known]
    run(["virt-fw-vars", *files, "--add-db", owner, certificate])
    run(["qemu-img", "convert", "-O", "qcow2", known, home / "firmware-variables.qcow2"])
    known.unlink()
