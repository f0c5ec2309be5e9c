"""Ten backups of a VM that writes all the time, across everything that ends a bitmap.

With one libvirt, the VM migrates through a file into a new QEMU process.
"""

import os
import re
import shutil
import signal
from pathlib import Path

import pytest

from agent.backup.repository import snapshots
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.node import hypervisor
from tests.lab import scattering
from tests.unit.agent.backup.transfer.guests import DISK, back_up, meanwhile, restore
from tests.unit.agent.backup.vms import IMAGES
from tests.unit.agent.own_node import define

pytestmark = pytest.mark.matrix
SECONDS = 600


def virsh(*words):
    return run(["virsh", *words]).stdout


def kill_a_backup():
    """The backup's process dies while libvirt's job runs."""
    if not (pid := os.fork()):
        try:
            with meanwhile(lambda: os.kill(os.getpid(), signal.SIGKILL)):
                back_up("web")
        finally:
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == signal.SIGKILL
    wait_until(lambda: "Backup" not in virsh("domjobinfo", "web"), SECONDS, "the end of the job")


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_each_backup_restores_its_instant(node, vault, tmp_path, messages):
    base, log = scattering.make_base(IMAGES / "web.qcow2"), tmp_path / "console"
    serial = f"<serial type='file'><source path='{log}' append='on'/></serial>"
    define("web", DISK.format("qcow2", IMAGES / "web.qcow2", "vda", "") + serial)
    instants = {}

    def wait_for_number():
        before = len(scattering.parse_numbers(log.read_text()))
        wait_until(lambda: scattering.parse_numbers(log.read_text())[before:], SECONDS, "a write")
        return scattering.parse_numbers(log.read_text())[-1]

    def save(*, incremental, size=scattering.SIZE):
        first = wait_for_number()
        back_up("web")
        found = re.search(r"backup (\w+) has (\S+) MiB; read (\S+)", messages[-1])
        time, total, read = found.groups()
        instants[time] = scattering.Instant(first, wait_for_number(), size)
        print(instants[time], messages[-1], flush=True)
        assert (float(read) < float(total)) is incremental

    def check(backup):
        restore("web", "copy", time=backup.time)
        scattering.check_disk(IMAGES / "copy-vda.qcow2", base, instants[backup.time])
        virsh("undefine", "copy")
        (IMAGES / "copy-vda.qcow2").unlink()
        print("restored", backup.time, flush=True)

    virsh("start", "web")
    save(incremental=False)
    virsh("snapshot-create-as", "web", "early")
    save(incremental=True)
    virsh("save", "web", tmp_path / "memory")
    virsh("restore", tmp_path / "memory")
    save(incremental=False)
    save(incremental=True)
    os.kill(int(Path("/run/libvirt/qemu/web.pid").read_text()), signal.SIGKILL)
    wait_until(lambda: not hypervisor.list_active_vms(), SECONDS, "the crash")
    virsh("start", "web")
    save(incremental=False)
    virsh("snapshot-revert", "web", "early")
    virsh("snapshot-delete", "web", "early")
    save(incremental=False)
    with meanwhile(lambda: virsh("domjobabort", "web")), pytest.raises(SlipwayError):
        back_up("web")
    save(incremental=True)
    kill_a_backup()
    save(incremental=True)
    larger = scattering.SIZE + scattering.GROWTH
    virsh("blockresize", "web", "vda", f"{larger}B")
    save(incremental=False, size=larger)
    save(incremental=True, size=larger)
    virsh("destroy", "web")

    backups = snapshots.list_repository_backups(vault)
    assert [each.time for each in backups] == [*instants] and len(backups) == 10
    for backup in backups:
        check(backup)
    everything = {each.id for each in snapshots.list_snapshots(vault)}
    whole = Path(vault.address).rename(tmp_path / "whole")
    for backup in backups:
        shutil.copytree(whole, vault.address)
        vault.run("forget", "--prune", "--max-unused=0", *everything - {backup.id})
        assert os.listdir(Path(vault.address, "snapshots")) == [backup.id]
        check(backup)
        shutil.rmtree(vault.address)
