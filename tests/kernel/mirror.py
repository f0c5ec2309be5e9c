"""A mirror between the two VMs. They form no cluster, so the test relays each one's state."""

import socket
from pathlib import Path

from agent.cluster.paths import SHARED_SECRET
from agent.core.wait import wait_until
from agent.service.reconcile.storages import reconcile_guest_devices
from agent.storage import connection, registry
from agent.storage.drbd import device, disks
from agent.storage.drbd.creation import Side, plan_mirror
from agent.storage.drbd.plan import Peer
from agent.storage.drbd.state import CopyState, is_usable
from agent.storage.model import parse_storage
from agent.storage.states import list_connected_without_pool
from tests.kernel.inside import on_node2
from tests.kernel.node import start_node, take_disk

NAME, SIZE_MIB = "drbd", 300


def on(number, function, *arguments):
    return function(*arguments) if number == 1 else on_node2(function, *arguments)


def prepare_side():
    start_node()
    SHARED_SECRET.write_text("the key of the cluster")
    host, checked = socket.gethostname(), disks.check_disk(take_disk(), wipe=False)
    sizes = {"capacity_mib": SIZE_MIB, "sector_bytes": checked.disk.sector_bytes}
    partition = disks.erase_disk(checked)
    return Side(host=host, address=f"10.9.0.{host[-1]}", partition=partition, **sizes).model_dump()


def load():
    return registry.load()[NAME]


def save(settings):
    registry.save(NAME, parse_storage(settings), "")
    reconcile_guest_devices()


def configure(mirror):
    for number in (1, 2):
        on(number, save, mirror.model_dump())


def inspect():
    return device.inspect_copy(load()).model_dump()


def read(number):
    return CopyState(**on(number, inspect))


def advance(other=None):
    """Without the other host's state, that host has been fenced."""
    device.advance(NAME, load(), Peer("online", CopyState(**other)) if other else Peer("gone"))
    if is_usable(load()) and NAME not in list_connected_without_pool():
        connection.connect_storage(NAME, load())


def advance_both():
    for number in (1, 2):
        on(number, advance, on(3 - number, inspect))
    return all(x.is_redundant and x.is_serving for x in map(read, (1, 2)))


def settle():
    try:
        wait_until(advance_both, 150, "two current copies", pause=2)
    finally:
        print(Path("/proc/drbd").read_text(), read(2))


def stop():
    device.stop_device(NAME, load())


def create_mirror():
    sides = [Side(**on(number, prepare_side)) for number in (1, 2)]
    configure(plan_mirror({}, NAME, sides, 100)[NAME].to_storage())
    settle()
