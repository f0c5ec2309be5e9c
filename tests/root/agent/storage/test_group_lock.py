"""The lock of a shared volume group excludes other hosts, and is broken only when that is safe."""

from __future__ import annotations

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime

import pytest

from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker.crm_mon import FencingEvent, NodeState, PacemakerView
from agent.core.cancellation import Cancelled
from agent.core.command_plan import command, run_plan
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.process import export_variable, read_variable, run
from agent.storage.locks import cluster, local
from agent.storage.locks.cluster import Holder, hold_record, select_lock_record, was_fenced
from agent.storage.model import SharedLvm
from agent.storage.volumes import shared_lvm
from agent.storage.volumes.model import MIB
from agent.storage.volumes.shared_lvm import SharedLvmVolume

STORAGE = SharedLvm(volume_group="san", wwids=("36001405a1b2c3d4e5f60718293a4b5c6",))
RECORD = select_lock_record("san")
SINCE = int(datetime.fromisoformat("2026-12-01 12:00:00+00:00").timestamp())
HOLDER = Holder("node2", SINCE, "nonce")
# Each host has its own lock directory, and needs no device-mapper.
LVM_CONF = """
global {{ activation = 0 locking_dir = "{folder}/lock" }}
backup {{ backup = 0 archive = 0 }}
devices {{ obtain_device_list_from_udev = 0 hints = "none" }}
"""


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setattr(cluster, "POLL_SECONDS", 0.01)
    return LocalRecordStore(tmp_path / "records")


@pytest.fixture
def on_host(tmp_path, store, monkeypatch):
    """Give a context in which LVM runs as one of two hosts, which share a loop device."""
    image = tmp_path / "lun"
    image.touch()
    os.truncate(image, 256 * MIB)
    attached = run(["losetup", "--find", "--show", image], check=False)
    if attached.status:
        pytest.skip("no loop device is available")
    device = attached.stdout.strip()

    @contextmanager
    def enter(host):
        with export_variable("LVM_SYSTEM_DIR", str(tmp_path / host)), export_variable("HOST", host):
            yield

    @contextmanager
    def lock(group):
        host = read_variable("HOST")
        with local.lock_locally(group, folder=tmp_path / host):
            with hold_record(store, group, host, lambda *_: False):
                yield

    try:
        for host in ("node1", "node2"):
            (tmp_path / host).mkdir()
            (tmp_path / host / "lvm.conf").write_text(LVM_CONF.format(folder=tmp_path / host))
        monkeypatch.setattr(SharedLvm, "lun_paths", (device,))
        monkeypatch.setattr(shared_lvm, "lock_volume_group", lock)
        yield enter
    finally:
        run(["losetup", "--detach", device])


def make_volume(name):
    return SharedLvmVolume(storage="san", name=name, group="san", luns=STORAGE)


def create_group():
    run(STORAGE.lvm_argv("vgcreate", "--setautoactivation", "n", "san", *STORAGE.lun_paths))


def list_volumes():
    return run(STORAGE.lvm_argv("lvs", "--noheadings", "-o", "lv_name", "san")).stdout.split()


def test_two_hosts_that_create_30_volumes_at_once_end_with_30(on_host, store):
    def create(number):
        with on_host(f"node{number % 2 + 1}"):
            run_plan(make_volume(f"disk{number}").plan_allocate(MIB)[:1])

    with on_host("node1"):
        create_group()
        with ThreadPoolExecutor(30) as pool:
            list(pool.map(create, range(30)))
        assert sorted(list_volumes()) == sorted(f"disk{number}" for number in range(30))
    assert store.texts() == {}


def test_only_the_planned_volume_is_deleted(on_host):
    volume = make_volume("web-vda")
    create = volume.plan_allocate(MIB)[0]
    with on_host("node1"):
        with pytest.raises(SlipwayError, match="have no volume group san") as refused:
            volume.inspect()
        assert "vgcreate" in refused.value.hint
        create_group()
        with pytest.raises(CommandFailed):
            run_plan([create, command("false")])
        assert list_volumes() == []
        run_plan([create])
        stale = volume.plan_delete_if_exists()
    with on_host("node2"):
        with pytest.raises(CommandFailed, match="already exists"):
            run_plan([create])
        assert list_volumes() == ["web-vda"]
        run_plan([*volume.plan_delete_if_exists(), create])
    with on_host("node1"):
        with pytest.raises(SlipwayError, match="has changed"):
            run_plan(stale)
        assert list_volumes() == ["web-vda"]


def test_a_repeated_resize_zeroes_what_an_interrupted_one_has_left(on_host):
    volume = make_volume("web-vda")
    with on_host("node1"):
        create_group()
        run_plan(volume.plan_allocate(MIB)[:1])
        seen = volume.inspect()
        with pytest.raises(CommandFailed, match="Insufficient free space"):
            run_plan(volume.plan_grow(seen, 1024 * MIB)[1:3], undo=False)
        assert "unzeroed" not in run(STORAGE.lvm_argv("lvs", "-o", "lv_tags", "san")).stdout
        _, tag, extend, _, _ = volume.plan_grow(seen, 8 * MIB)
        run_plan([tag])
        assert volume.inspect() == seen
        run_plan([extend])
        with pytest.raises(SlipwayError, match="has not finished"):
            run_plan(volume.plan_open())
        _, zero, untag = volume.plan_grow(volume.inspect(), 8 * MIB)
        assert zero.argv[-2] == str(4 * MIB)
        run_plan([untag])
        assert volume.inspect() == replace(seen, size=8 * MIB)


def test_a_lock_does_not_expire(store, monkeypatch):
    monkeypatch.setattr(cluster, "WAIT_SECONDS", 0.05)
    RECORD.write(store, replace(HOLDER, since=0))
    with pytest.raises(TransientError, match="locked by node2"):
        with hold_record(store, "san", "node1", lambda *_: False):
            pytest.fail("the lock was taken")
    assert RECORD.read(store.texts()).node == "node2"


def test_a_lock_that_was_taken_again_meanwhile_is_not_broken(store, monkeypatch):
    monkeypatch.setattr(cluster, "CHECK_SECONDS", 0)
    monkeypatch.setattr(cluster, "WAIT_SECONDS", 0.05)
    RECORD.write(store, HOLDER)

    def may_break(_group, holder):
        RECORD.write(store, replace(HOLDER, nonce="later"))
        return holder == HOLDER

    with pytest.raises(TransientError), hold_record(store, "san", "node1", may_break):
        pytest.fail("the lock was taken")


def test_an_abandoned_lock_is_taken_over(store, monkeypatch):
    monkeypatch.setattr(cluster, "CHECK_SECONDS", 0)
    RECORD.write(store, HOLDER)
    with hold_record(store, "san", "node1", lambda *_: True):
        assert RECORD.read(store.texts()).node == "node1"
    assert store.texts() == {}


@pytest.mark.parametrize("is_writing", [False, True])
def test_a_cancelled_holder_keeps_the_lock_while_lvm_runs(store, monkeypatch, is_writing):
    monkeypatch.setattr(local, "is_lvm_writing", lambda: is_writing)
    with pytest.raises(Cancelled), hold_record(store, "san", "node1", lambda *_: False):
        raise Cancelled
    assert RECORD.exists(store.texts()) is is_writing


GONE = NodeState("node2", online=False, unclean=False, standby=False, pending=False)
FENCED = FencingEvent("node2", "reboot", "success", "2026-12-01 13:00:40.123456 +01:00")


@pytest.mark.parametrize(
    ("node", "event", "quorate", "expected"),
    [
        (GONE, FENCED, True, True),
        (GONE, FENCED, False, False),
        (GONE, replace(FENCED, completed="2026-12-01 11:59:00.5Z"), True, False),
        (GONE, replace(FENCED, status="failed"), True, False),
        (GONE, replace(FENCED, status="pending", completed=""), True, False),
        (GONE, replace(FENCED, target="node3"), True, False),
        (replace(GONE, unclean=True), FENCED, True, False),
        (replace(GONE, online=True), FENCED, True, False),
    ],
)
def test_only_a_later_fencing_counts(node, event, quorate, expected):
    assert was_fenced(HOLDER, PacemakerView(quorate, "node1", (node,), (), (event,))) is expected


def test_a_node_is_busy_while_it_has_the_lock_or_lvm_still_runs(tmp_path, monkeypatch):
    monkeypatch.setattr(local, "WRITERS", (name := f"lv{os.getpid()}",))
    assert not local.is_changing("san", tmp_path)
    with local.lock_locally("san", folder=tmp_path):
        assert local.is_changing("san", tmp_path)
    shutil.copy("/usr/bin/cat", tmp_path / name)
    with subprocess.Popen([tmp_path / name], stdin=-1, stdout=-1) as program:
        program.stdin.write(b"started\n")
        program.stdin.flush()
        program.stdout.readline()
        assert local.is_changing("san", tmp_path)
    assert not local.is_changing("san", tmp_path)
