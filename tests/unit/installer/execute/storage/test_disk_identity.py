"""Disks are proven to be the planned ones before each action, also when a step is tried again."""

from __future__ import annotations

import json

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import ProcessResult, run
from installer.execute import executor
from installer.execute.executor import PlanExecutor
from installer.execute.storage import disk_identity
from installer.plan.model import InstallationPlan, InstallBootLoader, PlannedDisk, Unmount
from installer.plan.storage_actions import MakeSwap, PartitionDisk
from installer.report.events import EventReporter

PARTITION = PartitionDisk(device="/dev/sda", partitions=())
SWAP = MakeSwap(device="/dev/slipway/swap")
WHERE = {"disk": "/dev/sda", "esp": "/dev/sda2", "esp_number": 2, "esp_uuid": "1A2B-3C4D"}
LOADER = InstallBootLoader(**WHERE, bios=True, firmware_entry=False, kernel_parameters=())


def planned(path, serial, use="system"):
    facts = {"logical_sector_bytes": 512, "model": "", "wwn": "", "contents": (), "reason": ""}
    return PlannedDisk(path=path, size_bytes=1 << 40, serial=serial, use=use, **facts)


class Computer:
    """lsblk's answers, and what was done to disks."""

    def __init__(self, monkeypatch):
        self.serials = {"/dev/sda": "ONE", "/dev/sdb": "BACKUPS"}
        self.done = []
        monkeypatch.setattr(disk_identity, "run", self.lsblk)
        keep = {kind: self.keep for kind in (PartitionDisk, MakeSwap)}
        monkeypatch.setattr(executor, "STORAGE", keep)

    def lsblk(self, argv, check):
        # Of all disks of this machine the real one can tell that.
        json.loads(run([word for word in argv if word not in ("/dev/sda", "/dev/sdb")]).stdout)
        there = [
            {"path": path, "serial": self.serials[path], "wwn": None, "size": 1 << 40}
            for path in argv
            if path in self.serials
        ]
        said = json.dumps({"blockdevices": there}) if there else ""
        assert there or not check, "lsblk fails, and nobody is told which disk is gone"
        return ProcessResult(tuple(argv), 0 if there else 32, said, "")

    def keep(self, action, _target):
        self.done.append(action.kind)


@pytest.fixture
def computer(monkeypatch):
    return Computer(monkeypatch)


def installation(tmp_path, *actions):
    disks = (planned("/dev/sda", "ONE"), planned("/dev/sdb", "BACKUPS", "untouched"))
    plan = InstallationPlan(
        fqdn="node1.example.org", disks=disks, actions=actions, files=(), summary=""
    )
    return PlanExecutor(plan, None, {}, EventReporter([]), tmp_path / "log", tmp_path / "target")


def test_a_disk_that_has_taken_the_name_is_not_written_to(tmp_path, computer):
    """The first disk fell out, and the one with backups has its name when a person tries again."""
    begun = installation(tmp_path, PARTITION, SWAP)
    begun.execute()
    computer.serials = {"/dev/sda": "BACKUPS"}
    for step in (0, 1):
        with pytest.raises(SlipwayError, match="BACKUPS") as caught:
            begun.execute(step)
        assert caught.value.where == "/dev/sda"
    assert computer.done == ["partition-disk", "make-swap"]


def test_a_disk_that_is_gone(tmp_path, computer):
    computer.serials = {}
    with pytest.raises(SlipwayError, match="no disk"):
        installation(tmp_path, PARTITION).execute()
    assert not computer.done


def test_disks_that_are_left_alone_may_come_and_go(tmp_path, computer):
    del computer.serials["/dev/sdb"]
    installation(tmp_path, PARTITION).execute()
    assert computer.done == ["partition-disk"]


def test_no_boot_loader_goes_to_a_disk_that_has_taken_the_name(tmp_path, computer):
    computer.serials = {"/dev/sda": "BACKUPS"}
    with pytest.raises(SlipwayError, match="BACKUPS"):
        installation(tmp_path, LOADER).execute()


@pytest.mark.parametrize(("said", "told"), [("", []), ("no entry", ["warning: no entry"])])
def test_people_are_told_what_the_firmware_did_not_take(
    tmp_path, computer, monkeypatch, said, told
):
    messages = []
    monkeypatch.setattr(executor.target, "install_boot_loader", lambda *_: said)
    monkeypatch.setattr(EventReporter, "message", lambda _, text: messages.append(text))
    installation(tmp_path, LOADER).execute()
    assert messages == told


def test_who_the_node_is_is_read_while_its_disk_is_mounted(tmp_path, monkeypatch):
    done = []
    monkeypatch.setattr(PlanExecutor, "_do", lambda _, action, _progress: done.append(action.kind))
    monkeypatch.setattr(executor.files, "read_node_identity", lambda _: list(done))
    assert installation(tmp_path, SWAP, Unmount(), PARTITION).execute() == ["make-swap"]
