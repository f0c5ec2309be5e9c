"""A VM's migration is refused if its data does not fit, and stops at the target's reserve."""

from dataclasses import replace

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.guests.vm.migration import executor, plan
from agent.guests.vm.migration.channel import Channel
from agent.guests.vm.migration.plan import plan_migration
from agent.guests.vm.migration.room import list_needs, measure_file
from agent.ha.transfers import room
from agent.node import hypervisor
from agent.storage.management.operations import StorageList
from agent.storage.space import Space, StorageFullError
from agent.storage.usage import StorageUsage
from tests.unit.agent.guests.vm.migration.samples import BOTH, HERE, READY

MIB = 1 << 20


@pytest.fixture
def image(tmp_path, monkeypatch):
    """A disk of 1 GiB with 12 MiB of data."""
    path = tmp_path / "data.qcow2"
    run(["qemu-img", "create", "-f", "qcow2", path, "1G"])
    run(["qemu-io", "-c", "write -P 0x55 0 12M", path])
    monkeypatch.setattr(hypervisor, "find_volume_path", lambda *_: str(path))
    return path


def answer(monkeypatch, release, free):
    def call(operation, _request, _node):
        if operation.name == "storage.list":
            return StorageList((StorageUsage("local", "dir", True, "", 100 * MIB, used),))
        if release == "0.4.0":
            raise SlipwayError("this node has no such operation", code=ErrorCode.NOT_FOUND)
        return Space(100 * MIB, free * MIB)

    used = (100 - free) * MIB
    monkeypatch.setattr(room.router, "call", call)


@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("release", ["current", "0.4.0"])
@pytest.mark.parametrize("runs", [True, False])
def test_a_dry_run_names_both_sizes(monkeypatch, release, runs):
    for name, value in (
        ("read_migration_members", HERE),
        ("read_migrating_guest", replace(BOTH, runs=runs)),
        ("read_migration_target", READY),
        ("check_target_room", None),
        ("prepare_channel", Channel()),
    ):
        monkeypatch.setattr(executor, name, lambda *_, value=value, **_options: value)
    for free, spare in ((16, "11.0 MiB"), (1, "0 KiB")):
        answer(monkeypatch, release, free)
        message = rf"storage local on node2: .* 12\.\d MiB are needed, but only {spare} are free"
        with pytest.raises(StorageFullError, match=message):
            executor.migrate_guest("web", "node2", "node1", ClusterSnapshot(), dry_run=True)
    answer(monkeypatch, release, 18)
    assert executor.migrate_guest("web", "node2", "node1", ClusterSnapshot(), dry_run=True)


def test_a_live_migration_also_copies_the_base_of_a_linked_clone(image):
    clone = image.with_name("clone.qcow2")
    run(["qemu-img", "create", "-f", "qcow2", "-b", image, "-F", "qcow2", clone])
    assert measure_file(clone, "qcow2", is_live=True) // MIB == 12


@pytest.mark.usefixtures("image")
def test_a_thick_volume_needs_its_whole_size_and_no_reserve():
    needs = list_needs(BOTH, "node2")
    room.Room("node2", {"local": Space(1 << 40, 1024 * MIB, preallocates=True)}).check(needs)
    with pytest.raises(StorageFullError, match="1.0 GiB are needed"):
        room.Room("node2", {"local": Space(1 << 40, 1000 * MIB, preallocates=True)}).check(needs)


@pytest.mark.usefixtures("image")
def test_a_live_migration_stops_when_others_have_taken_the_room(monkeypatch):
    calls = []
    monkeypatch.setattr(plan, "run", lambda argv, **_: calls.append(argv))
    answer(monkeypatch, "current", 50)
    target = replace(READY, room=room.require_room("node2", list_needs(BOTH, "node2")))
    migrate = plan_migration(BOTH, "node2", HERE, target).begin[-1]

    def copy(*_, **_options):
        answer(monkeypatch, "current", 4)
        wait_until(lambda: calls, 20, "the abort", pause=0.05)

    with pytest.raises(StorageFullError, match="stopped at the reserve"):
        run_plan([migrate], copy, undo=False)
    assert calls[0] == ("virsh", "domjobabort", "web")
