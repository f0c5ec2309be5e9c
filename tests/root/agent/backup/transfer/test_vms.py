"""VMs are backed up to a real repository and restored from it, with real QEMU processes."""

import os
from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.backup import plan
from agent.backup.repository import snapshots
from agent.backup.transfer import mounts, running, saving
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.guest_model import firmware
from agent.node import hypervisor
from tests.restic_files import write_lock
from tests.root.agent.backup.vm_parts import CONSOLE, DRIVE, STATE, TPM, read_vm
from tests.unit.agent.backup.transfer.guests import (
    MIB,
    assert_restored,
    back_up,
    copy_disk,
    guest_io,
    list_times,
    make_disk,
    meanwhile,
    read_mib,
    restore,
)
from tests.unit.agent.backup.vms import IMAGES, LOADER, images
from tests.unit.agent.own_node import define

pytestmark = pytest.mark.usefixtures("node", "vault")
# The last segment is short, and is in the second directory.
SIZE = 1028 * MIB + 512


def start_web(*disks):
    define("web", "".join(disks) or make_disk("web", "vda", "raw", 32 * MIB, 0, 4, 8, 12))
    run(["virsh", "start", "web", "--paused"])


def assert_nothing_left():
    assert "Job type:         None" in run(["virsh", "domjobinfo", "web"]).stdout
    assert not list(plan.SCRATCH_DIR.iterdir()) and not list(mounts.MOUNT_DIR.iterdir())


def test_a_stopped_vm_is_restored_with_all_its_parts(tmp_path, messages):
    (seed := IMAGES / "seed").write_bytes(b"seed" * 512)
    (kernel := IMAGES / "disks.json").write_bytes(b"kernel")
    disks = make_disk("win", "vda", "qcow2", SIZE, 0, 9, 1028) + make_disk("win", "vdb", "raw", MIB)
    define(
        "win",
        disks + TPM + CONSOLE + DRIVE.format(seed, "sda"),
        f"{LOADER}<kernel>{kernel}</kernel>",
    )
    run(["virsh", "autostart", "win"])
    before = read_vm("win")
    firmware.write_state(before, STATE)
    back_up("win")
    assert read_mib(messages) <= 9
    run(["virsh", "undefine", "win", "--nvram", "--tpm"])

    assert "hunter22" not in "".join(restore("win", dry_run=True).commands)
    assert not hypervisor.list_vms()
    restore("win")
    vm = read_vm("win")
    assert (vm.uuid, firmware.read_state(vm)) == (before.uuid, STATE) and "hunter22" in vm.xml
    assert hypervisor.list_vms()[0].autostart
    run(["qemu-img", "compare", IMAGES / "win.vda", IMAGES / "win-vda.qcow2"])
    assert (IMAGES / "win-vda.qcow2").stat().st_blocks * 512 < 3 * MIB
    assert_restored("win", "vdb", copy_disk(IMAGES / "win.vdb", "raw", tmp_path / "vdb"))
    assert (IMAGES / "win-sda.medium").read_bytes() == seed.read_bytes()
    assert (IMAGES / "win-kernel").read_bytes() == b"kernel"
    with pytest.raises(SlipwayError, match="already exists"):
        restore("win")


def test_only_changed_segments_are_read(tmp_path, messages):
    start_web(
        make_disk("web", "vda", "qcow2", 32 * MIB, 0, 4, 8, 12),
        make_disk("web", "vdb", "raw", 4 * MIB, 0, more="<shareable/>"),
        make_disk("web", "vdc", "raw", 4 * MIB, 0, more="<readonly/>"),
    )
    first = copy_disk(IMAGES / "web.vda", "qcow2", tmp_path / "first")
    with meanwhile(lambda: [guest_io("web", x) for x in ("write -q 4M 1k", "discard -q 8M 4M")]):
        back_up("web")
    assert read_mib(messages) == 16 + 8
    assert any("only crash-consistent" in each for each in messages)
    guest_io("web", "write -q -P 7 20M 1k")
    guest_io("web", "flush")
    back_up("web")
    # Others may write to the shareable and the read-only disk.
    assert read_mib(messages) == 8 + 8
    assert_nothing_left()
    assert (
        run(["virsh", "qemu-monitor-command", "web", "query-block"]).stdout.count("slipway-") == 1
    )

    restore("web", "old", time=list_times()[0])
    assert_restored("old", "vda", first)
    restore("web", "new")
    assert_restored("new", "vda", copy_disk(IMAGES / "web.vda", "qcow2", tmp_path / "second"))
    assert_restored("new", "vdc", copy_disk(IMAGES / "web.vdc", "raw", tmp_path / "vdc"))


def test_an_aborted_backup_is_not_listed_and_loses_no_change(
    vault, tmp_path, messages, monkeypatch
):
    start_web()
    back_up("web")
    guest_io("web", "write -q -P 7 4M 1k")

    def fill_scratch():
        with monkeypatch.context() as patch:
            patch.setattr(running, "_is_space_low", lambda: True)
            wait_until(lambda: not list(plan.SCRATCH_DIR.iterdir()), 60, "the end of the job")

    with meanwhile(fill_scratch), pytest.raises(SlipwayError, match="vda cannot be read"):
        back_up("web")
    assert any("almost full" in each for each in messages)
    assert [each.is_complete for each in snapshots.list_snapshots(vault)] == [True, False]
    assert len(list_times()) == 1
    assert_nothing_left()

    back_up("web")
    assert read_mib(messages) == 4
    restore("web", "copy")
    assert_restored("copy", "vda", copy_disk(IMAGES / "web.vda", "raw", tmp_path / "vda"))


def test_a_job_that_is_aborted_between_reads_gives_no_backup():
    """Reads can succeed just after the abort. Here none fails, because the disk is empty."""
    start_web(make_disk("web", "vda", "qcow2", 8 * MIB))
    with meanwhile(lambda: run(["virsh", "domjobabort", "web"])):
        with pytest.raises(SlipwayError, match="job of web was aborted"):
            back_up("web")
    assert list_times() == []


def test_no_job_waits_for_a_maintenance_that_has_just_begun(vault, monkeypatch):
    start_web()
    prepare, locks = saving.Destination.prepare, []

    def lock_once(destination):
        assert "Backup" not in run(["virsh", "domjobinfo", "web"]).stdout
        if locks:
            locks.pop().unlink()
            return prepare(destination)
        name, now = prepare(destination), datetime.now(UTC)
        locks.append(write_lock(Path(vault.address), "node2", now, exclusive=True, pid=77))
        return name

    monkeypatch.setattr(saving.Destination, "prepare", lock_once)
    back_up("web")
    assert not locks and len(list_times()) == 1


def test_a_vm_that_starts_during_its_backup_gets_none():
    define("web", make_disk("web", "vda", "qcow2", 8 * MIB, 0, 4))

    def start_briefly():
        run(["virsh", "start", "web", "--paused"])
        run(["virsh", "destroy", "web"])

    with meanwhile(start_briefly), pytest.raises(SlipwayError, match="has started during"):
        back_up("web")
    assert list_times() == []


def test_a_damaged_backup_restores_nothing(tmp_path):
    define("web", make_disk("web", "vda", "raw", 8 * MIB, 0, 4))
    back_up("web")
    pack = max(tmp_path.glob("vault/data/*/*"), key=lambda each: each.stat().st_size)
    with pack.open("r+b") as file:
        os.pwrite(file.fileno(), b"damage", pack.stat().st_size // 2)
    with pytest.raises(SlipwayError, match="the backup is damaged"):
        restore("web", "copy")
    assert images() == [IMAGES / "web.vda"] and len(hypervisor.list_vms()) == 1
    assert not list(mounts.MOUNT_DIR.iterdir())
