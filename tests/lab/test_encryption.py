"""Encrypted nodes boot unattended, lock nobody out, and leave no plain text on their disks."""

from __future__ import annotations

import json
import re
import secrets
import time
from contextlib import ExitStack, contextmanager
from dataclasses import replace

import pytest

from agent.core.process import run
from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answers import GATEWAY, make_answer
from image.tryout.install import (
    LOGIN_TIMEOUT,
    MENU_TIMEOUT,
    install_node,
    make_node_spec,
    wait_until_ready,
)
from image.tryout.layouts import LAYOUTS, DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.spec import RemovableDriveSpec
from image.tryout.wait import wait_until
from tests.lab.cells import COPY_LIMIT, NEW, NEW_DEVICE
from tests.lab.installer import START_LIMIT
from tests.lab.kernel_update import install_update, obtain_update
from tests.lab.nodes import RESCUE_KEY, power_off
from tests.lab.person import AtScreen, AtSerialLine
from tests.unlock_servers import Administrator, Tang

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

PROMPT = "Recovery key or passphrase: $"
UNLOCKED = r"slipway-unlock: unlocked (.*)"
BOOT_LIMIT = 900
TANG_DELAY_SECONDS = 60
RECOVERY_KEY = """Zq7 "key" & $(id) \\n %s"""
KNOWN_TEXT = secrets.token_hex(16)
# A node with a ZFS pool would not boot the kernel of the update, which has no ZFS.
POOLS = [
    {"name": "fast", "layout": "lvm-thin", "disk-list": ["vdb"]},
    {"name": "bulk", "layout": "btrfs", "disk-list": ["vdc"], "btrfs": {"raid": "raid0"}},
]
WITH_POOLS = DiskLayout(("vda",), {"filesystem": "ext4", "data": POOLS}, ("vdb", "vdc"))


def make_encrypted_answer(layout, key, encryption):
    answer = make_answer(layout, key.public)
    answer["disk-setup"]["encryption"] = encryption
    return answer


def wait_until_unlocked(machine):
    limit = BOOT_LIMIT * machine.spec.slowness
    return machine.serial.wait_for(f"{UNLOCKED}(token|key)", limit, "the unlocking").match[0]


@contextmanager
def boot(node, logs, unlock=wait_until_unlocked):
    """Boot the node until it is ready, and shut it down after the block."""
    with node.boot(logs) as machine:
        unlock(machine)
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        try:
            yield machine
        finally:
            journal = node.ssh.run(["journalctl", "--no-pager"], check=False)
            (logs / "journal.txt").write_text(journal.stdout)
        power_off(node, machine)


def read_status(node):
    done = node.ssh.run(["slipway", "encryption", "status", "--json"], check=False)
    status = json.loads(done.stdout)
    assert done.status == bool(status["problems"])
    return status


def list_problems(node):
    return [each["name"] for each in read_status(node)["problems"]]


def read_keys(node):
    stored = json.loads(node.ssh.output("cat", "/etc/slipway/encryption/keys.json"))
    return [stored["node_key"], stored["recovery_key"], *stored["former_keys"]]


def write_known_text(node, *paths):
    for path in paths:
        node.ssh.run(["dd", f"of={path}", "conv=fsync"], input=f"{KNOWN_TEXT}\n" * 10000)


def assert_nothing_leaks(node, folder, keys):
    """The search works, because it finds the boot menu on the unencrypted ESP."""

    def search(text, *places):
        found = run(["grep", "-rlaF", "-f", "-", *places], input=text, check=False)
        assert found.status in (0, 1), found.stderr
        return found.stdout.split()

    assert search("slipway.luks=", node.home)
    assert search("\n".join((KNOWN_TEXT, "PRETTY_NAME=", *keys)), node.home) == []
    assert search("\n".join(keys), *folder.glob("*/serial.log"), *folder.glob("*/*.txt")) == []


def test_lvm_with_a_tpm(built_iso, accelerator, key, folder, tpm, tmp_path):
    administrator = Administrator(tmp_path / "recovery.key")
    encryption = {"unlock": "tpm2", "recovery-certificate": administrator.certificate}
    spec = replace(make_node_spec("tpm", "uefi", WITH_POOLS), extra=tpm.qemu_arguments)
    spec = add_slowed_clock_to_spec(spec, accelerator)
    answer = make_encrypted_answer(WITH_POOLS, key, encryption)
    update = obtain_update(built_iso, zfs=False)
    with tpm.serve_qemu():
        node, _ = install_node(spec, answer, built_iso, key, accelerator, folder)

    with tpm.serve_qemu(), boot(node, folder / "first"):
        status = read_status(node)
        assert status["problems"] == [] and status["unlocked_by"] == "token"
        assert [each["is_open"] for each in status["containers"]] == [True] * 3
        pools = node.ssh.output("virsh", "pool-list", "--name").split()
        assert set(pools) == {"local", "fast", "bulk"}
        write_known_text(node, "/root/known", "/var/lib/slipway/pools/bulk/known")
        sealed = node.ssh.output("sh", "-c", "mount /dev/vda2 /mnt; cat /mnt/*.pem; umount /mnt")
        recovery_key = administrator.decrypt(sealed)
        install_update(node.ssh, update, [update.image])

    with tpm.serve_qemu(), boot(node, folder / "updated"):
        assert node.ssh.output("uname", "-r") == update.kernel
        assert read_status(node)["unlocked_by"] == "token"

    def type_recovery_key(machine):
        machine.serial.wait_for(PROMPT, BOOT_LIMIT * spec.slowness, "the prompt")
        machine.serial.send("not the key\n")
        machine.serial.wait_for("The key is wrong", BOOT_LIMIT, "the refusal")
        machine.serial.wait_for(PROMPT, BOOT_LIMIT, "the second prompt")
        machine.serial.send(f"{recovery_key}\n")
        assert wait_until_unlocked(machine).endswith("1 of 1 with the recovery key")

    tpm.erase()
    with tpm.serve_qemu(), boot(node, folder / "cleared", type_recovery_key):
        assert list_problems(node) == ["tpm", "boot"]
        assert "unlock" in node.ssh.run(["slipway", "upgrade", "node"], check=False).stdout
        wait_until(lambda: has_alert(node) or None, BOOT_LIMIT, "the alert", where="node")
        node.ssh.run(["slipway", "encryption", "rebind"], limit=COPY_LIMIT)
        assert list_problems(node) == []

    with tpm.serve_qemu(), boot(node, folder / "rebound"):
        assert read_status(node)["unlocked_by"] == "token"
        assert KNOWN_TEXT in node.ssh.output("head", "-1", "/var/lib/slipway/pools/bulk/known")
        keys = read_keys(node)
        log = node.ssh.output("cat", "/var/log/slipway/installer.log")
        (folder / "rebound/installer.txt").write_text(log)
    assert recovery_key in keys
    assert_nothing_leaks(node, folder, keys)


def has_alert(node):
    return "needs the recovery key" in node.ssh.run(["slipway", "problems"], check=False).stdout


def test_a_zfs_mirror_with_tang(built_iso, accelerator, key, folder, tmp_path):
    tang, layout = Tang(tmp_path / "tang"), LAYOUTS["zfs-raid1"]
    encryption = {"unlock": "tang", "tang": [tang.entry(GATEWAY)], "recovery-key": RECOVERY_KEY}
    spec = add_slowed_clock_to_spec(make_node_spec("tang", "bios", layout), accelerator)
    answer = make_encrypted_answer(layout, key, encryption)
    # Compression would hide the known text without any encryption.
    answer["disk-setup"]["zfs"] = {"raid": "raid1", "compress": "off"}
    bond = {"name": "bond0", "mode": "active-backup", "interfaces": [{"mac": spec.nics[0].mac}]}
    answer["network"] |= {"interface": "bond0", "bonds": [bond]}
    with tang.serve():
        node, _ = install_node(spec, answer, built_iso, key, accelerator, folder)
    first, second = spec.disks

    with ExitStack() as server:

        def start_tang_late(machine):
            machine.serial.wait_for(PROMPT, BOOT_LIMIT * spec.slowness, "the prompt")
            # The delay is the scenario, and no wait for a condition.
            time.sleep(TANG_DELAY_SECONDS * spec.slowness)
            assert not any(re.search(UNLOCKED, line.text) for line in machine.serial.lines)
            server.enter_context(tang.serve())
            assert wait_until_unlocked(machine).endswith("2 of 2 with the token")

        with boot(node, folder / "late", start_tang_late):
            assert list_problems(node) == []
            assert "unlock0" not in node.ssh.output("ip", "link")
            write_known_text(node, "/root/known")

        degraded = replace(node, spec=replace(spec, disks=(second, NEW)))
        with boot(degraded, folder / "degraded"):
            assert "is degraded" in node.ssh.output("slipway", "status", "--json")
            node.ssh.run(["slipway", "disk", "replace", "missing", NEW_DEVICE], limit=COPY_LIMIT)
            assert "is healthy" in node.ssh.output("zpool", "status", "-x", "rpool")
            assert list_problems(node) == []

        alone = replace(node, spec=replace(spec, disks=(NEW,)))
        with boot(alone, folder / "alone"):
            assert read_status(node)["unlocked_by"] == "token"
            assert KNOWN_TEXT in node.ssh.output("head", "-1", "/root/known")
            keys = read_keys(node)
    assert (node.home / f"{first.name}.qcow2").exists()
    assert_nothing_leaks(node, folder, keys)
    rescue_with_recovery_key(alone, built_iso, folder / "rescue")


def rescue_with_recovery_key(node, iso, logs):
    spec = replace(node.spec, media=(RemovableDriveSpec(iso),))
    with QemuVm(spec, node.home, logs, node.accelerator) as machine:
        serial = AtSerialLine(machine)
        serial.wait_for("rescue an installed system", MENU_TIMEOUT)
        AtScreen(machine).press(RESCUE_KEY)
        serial.wait_for("Scan for installed systems", START_LIMIT)
        serial.push("Scan for installed systems")
        serial.wait_for("encrypted devices are locked", BOOT_LIMIT)
        serial.go_to("Recovery key")
        serial.press(RECOVERY_KEY)
        serial.push("Unlock and scan")
        serial.wait_for("Mount node1", BOOT_LIMIT)
        assert machine.writes() == 0
