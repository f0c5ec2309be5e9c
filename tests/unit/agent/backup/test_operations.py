"""Backups run on their guests' nodes, report bytes, and clean up when they are cancelled."""

from __future__ import annotations

import os
import subprocess

import pytest

from agent.backup import executor, operations, virtnbd
from agent.backup.operations import BackupRequest, create_backups
from agent.core import progress
from agent.core.caller import Caller, Role
from agent.core.cancellation import Cancelled
from agent.core.command_plan import command, run_plan
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Plan
from agent.core.process import run
from agent.core.wait import poll_until
from agent.storage.volumes.meters import meter_reading

OWNERS = {"web": "node1", "db": "node2", "mail": "node3"}


@pytest.fixture
def backed_up(monkeypatch):
    """The guests that were backed up, by node. This is node1, and node2 is down."""
    done = {}

    def call(_operation, request, node):
        assert not request.forward and not request.cluster
        if node == "node2":
            raise TransientError("node2 does not respond")
        done[node] = list(request.guests)
        return Plan()

    monkeypatch.setattr(operations, "locate_guest", lambda name, *_: OWNERS.get(name))
    monkeypatch.setattr(operations, "local_node_name", lambda: "node1")
    monkeypatch.setattr(operations, "current_caller", lambda: Caller("root", Role.ROOT))
    monkeypatch.setattr(operations.router, "call", call)
    monkeypatch.setattr(executor, "back_up_guests", lambda x, *_, notes: done.update(node1=x) or ())
    return done


@pytest.mark.parametrize(
    ("values", "node"),
    [
        ({"guests": ("db",)}, "node2"),
        ({"guests": ("db", "mail")}, ""),
        ({"guests": ("db",), "here": True}, ""),
        ({"guests": ("db",), "cluster": True}, ""),
        ({"all": True}, ""),
    ],
)
def test_a_backup_is_forwarded_if_one_other_node_has_all_the_work(backed_up, values, node):
    assert create_backups.locate(BackupRequest(target="nas", **values)) == node


def test_a_failed_node_does_not_stop_the_others(backed_up, tmp_path):
    with pytest.raises(SlipwayError, match=r"on node2 \(db\): node2 does not respond"):
        create_backups(BackupRequest(target=str(tmp_path), guests=tuple(OWNERS)))
    assert backed_up == {"node1": ["web"], "node3": ["mail"]}


def test_a_schedule_never_forwards(backed_up, tmp_path, monkeypatch):
    monkeypatch.setattr(operations, "current_caller", lambda: Caller("", Role.ROOT))
    request = BackupRequest(target=str(tmp_path), guests=("mail",))
    assert create_backups.locate(request) == ""
    create_backups(request)
    assert backed_up == {"node1": ["mail"]}


def test_a_member_with_0_4_0_is_told_to_keep_all_backups():
    assert BackupRequest(target="nas").dump_given_values()["keep"] == 999999999
    assert BackupRequest(target="nas", keep=7).dump_given_values()["keep"] == 7


def test_an_unknown_storage_is_not_found():
    with pytest.raises(SlipwayError, match="--node") as caught:
        operations.list_target_backups(operations.TargetRequest(target="missing"))
    assert caught.value.code == ErrorCode.NOT_FOUND


def test_a_program_reports_what_it_has_read(tmp_path, monkeypatch):
    source, fifo, size, seen = tmp_path / "disk", tmp_path / "fifo", 8 << 20, []
    source.write_bytes(os.urandom(size))
    os.mkfifo(fifo)
    pipe = os.open(fifo, os.O_RDWR | os.O_NONBLOCK)

    def listen(message):
        seen.append(message)
        # dd waits for its output to be read.
        os.read(pipe, 1 << 16)

    monkeypatch.setattr(progress, "METER_SECONDS", 0.01)
    copy = command("dd", f"if={source}", f"of={fifo}", "bs=64K", "count=8")
    with progress.listening(listen):
        run_plan([meter_reading(copy, "copying", source)])
    assert {each.total for each in seen} == {size}
    assert 0 < seen[0].done < seen[-1].done < size


def test_a_cancelled_backup_leaves_no_job_frozen_file_system_or_disk_lock(tmp_path):
    disk, socket, log = tmp_path / "disk.qcow2", tmp_path / "web.socket", tmp_path / "log"
    run(["qemu-img", "create", "-f", "qcow2", disk, "1M"])

    def start_and_cancel():
        serve = ["qemu-nbd", "--fork", "--persistent", "-k", f"{socket}.vda", disk]
        subprocess.run(serve, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        raise Cancelled

    virsh = tmp_path / "virsh"
    # The job is listed once more after the abort.
    virsh.write_text(f'#!/bin/sh\necho "$1" >>{log}\n[ $(wc -l <{log}) -gt 3 ] || echo {socket}\n')
    virsh.chmod(0o755)
    argv = ["env", f"PATH={tmp_path}:/usr/bin"]
    with pytest.MonkeyPatch.context() as patch, pytest.raises(Cancelled):
        patch.setattr(virtnbd, "run", lambda words, **options: run([*argv, *words], **options))
        virtnbd.run_backup_tool("web", socket, start_and_cancel)
    query = "backup-dumpxml"
    assert log.read_text().split() == [query, "domjobabort", query, query, "domfsthaw"]
    assert poll_until(bool, lambda: run(["qemu-img", "check", disk], check=False).status == 0, 10)
    assert not list(tmp_path.glob("web.socket*"))


def test_a_server_that_misses_the_first_signal_is_stopped(tmp_path):
    script = "trap 'trap - TERM' TERM; echo; while :; do read -t 0.05; done"
    argv, pipe = ["qemu-nbd", "-c", script, tmp_path / "disk"], subprocess.PIPE

    def cancel():
        raise Cancelled

    with subprocess.Popen(argv, executable="bash", stdin=pipe, stdout=pipe) as server:
        try:
            server.stdout.readline()
            with pytest.raises(Cancelled):
                virtnbd.run_restore_tool("web", tmp_path, cancel)
            assert server.wait(10) < 0
        finally:
            server.kill()
