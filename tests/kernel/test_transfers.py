"""Disks are restored to every storage, move between any two, and arrive from other nodes."""

from functools import cache
from pathlib import Path

import pytest

from agent.core.command_plan import run_plan
from agent.guests.vm.migration.target import VolumeRequest, allocate_volume
from agent.storage.volumes.query import read_storages
from tests.kernel import KERNEL
from tests.kernel.contents import MIB, Blocks
from tests.kernel.guests import DATA, Containers, Vms, find_disks
from tests.kernel.node import (
    COMMON,
    FOR_CONTAINERS,
    FOR_VMS,
    add_storage,
    list_everything,
    sh,
    slipway,
)

pytestmark = KERNEL
KINDS = {"vm": (Vms, FOR_VMS), "container": (Containers, FOR_CONTAINERS)}
BACKUPS = Path("/srv/backups")


def each_guest_and_storage(first=0):
    return [
        pytest.param(kind, storage, marks=() if storage in COMMON else pytest.mark.matrix)
        for kind, (_, storages) in KINDS.items()
        for storage in storages[first:]
    ]


@cache
def back_up(kind):
    guests, name = KINDS[kind][0](), f"saved-{kind}"
    BACKUPS.mkdir(exist_ok=True)
    guests.create(name, "local")
    if kind == "vm":
        # A raw disk is saved as an image, and a qcow2 disk as a stream.
        slipway(f"vm disk add {name} 8M --format raw")
        Blocks().write(find_disks(name)[1], DATA)
    slipway(f"backup run {name} --to {BACKUPS}")
    return guests, name


@pytest.mark.parametrize(("kind", "storage"), each_guest_and_storage())
def test_a_backup_is_restored(kind, storage):
    add_storage(storage)
    guests, saved = back_up(kind)
    before, name = list_everything(storage), f"{kind}-on-{storage}"
    slipway(f"backup restore {saved} --from {BACKUPS} --as {name} --storage {storage}")
    guests.check(name, storage)
    slipway(f"{kind} delete {name}")
    assert not list_everything(storage) ^ before


@pytest.mark.parametrize(("kind", "storage"), each_guest_and_storage(1))
def test_a_disk_moves_to_each_earlier_storage_and_back(kind, storage):
    guests, storages = KINDS[kind][0](), KINDS[kind][1]
    others, name = storages[: storages.index(storage)], f"{kind}-from-{storage}"
    for each in (*others, storage):
        add_storage(each)
    before = list_everything(storage)
    guests.create(name, storage)
    for target in (each for other in others for each in (other, storage)):
        slipway(f"{kind} disk move {name} {guests.disk} {target}")
        guests.check(name, target)
    slipway(f"{kind} delete {name}")
    assert not list_everything(storage) ^ before


@pytest.mark.parametrize("storage", ["local", "zfs", "lvm"])
def test_the_volume_of_an_arriving_vm_takes_all_its_data(storage):
    add_storage(storage)
    allocate_volume(VolumeRequest(storage=storage, name="arriving", format="raw", size=16 * MIB))
    sh("head -c 16M /dev/zero | tr '\\0' '\\7' >/run/sent")
    sh(f"virsh vol-upload --pool {storage} arriving /run/sent")
    volume = read_storages().get_volume(storage, "arriving")
    sh(f"sync {volume.source.path}")
    Blocks().check(volume, dict.fromkeys(range(16), 7))
    run_plan(volume.plan_delete_if_exists())
