"""The power fails while a VM is created, cloned or deleted, with real libvirt."""

from itertools import count

import pytest

from agent.core.process import run
from agent.node import hypervisor
from agent.ownership import unfinished
from agent.ownership.unfinished import list_notes
from agent.service.reconcile.unfinished import reconcile_unfinished
from tests.accidents.tools import Accident, slipway
from tests.root.agent.guests.vm.real_node import POOL, SMALL, node, vm

__all__ = ["node", "vm"]

CREATE = f"create web {' '.join(SMALL)}"


def cut_at_each_program(line):
    for number in count():
        ended = slipway(["vm", *line.split()], Accident(number, "cut after"))
        if not ended.cut:
            assert number and not ended.status and not list_notes(), ended.output
            return
        yield


def count_disks():
    return sum(path.is_file() for path in POOL.iterdir())


def count_vms():
    return len(hypervisor.list_domain_definitions())


@pytest.mark.parametrize("line", ["create new {}", "clone web new", "delete web --yes"])
def test_each_vm_has_its_disk_and_no_other_is_left(vm, line):
    vm(*CREATE.split())
    orphans = 0
    for _ in cut_at_each_program(line.format(" ".join(SMALL))):
        orphans += count_disks() - count_vms()
        reconcile_unfinished()
        assert count_disks() == count_vms() and not list_notes()
        if count_vms() != 1:
            vm(*("delete new --yes" if count_vms() else CREATE).split())
    assert orphans


def test_a_later_volume_of_the_same_name_is_kept(vm):
    vm(*CREATE.split())
    next(None for _ in cut_at_each_program("delete web --yes") if not count_vms())
    (disk,) = POOL.glob("web*")
    run(["qemu-img", "create", "-f", "qcow2", POOL / "other", "1M"])
    (POOL / "other").rename(disk)
    reconcile_unfinished()
    assert disk.exists() and not list_notes()


def test_the_partial_file_of_a_snapshot_is_deleted(vm):
    vm(*CREATE.split())
    for number in count():
        assert slipway(["vm", "snapshot", "web", f"s{number}"], Accident(number, "cut after")).cut
        if any(POOL.glob(".*.partial")):
            break
    reconcile_unfinished()
    assert count_disks() == 1 and not list_notes()
    vm("snapshot", "web", "whole")
    assert not list_notes()


def test_a_change_is_noted_while_the_disk_is_full(vm):
    vm(*CREATE.split())
    run(["mount", "-t", "tmpfs", "-o", "nr_inodes=1", "full", unfinished.FOLDER])
    try:
        next(None for _ in cut_at_each_program("delete web --yes") if not count_vms())
        assert count_disks() == 1
        reconcile_unfinished()
        assert count_disks() == 0 and not list_notes()
    finally:
        run(["umount", unfinished.FOLDER])
