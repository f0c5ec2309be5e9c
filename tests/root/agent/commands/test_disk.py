"""`slipway disk replace` on real disks: it writes to the one that was planned with alone."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.core import cli_terminal
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.lifecycle.disk_replacement import operations as disk
from agent.node import config, hypervisor
from agent.node.disk.arrays import list_arrays, read_btrfs_activities
from agent.node.disk.execute import save_esp_uuids
from agent.node.disk.model import ReplaceMember
from agent.node.disk.query import read_partition_table
from agent.node.hypervisor import DomainDefinition
from tests.accidents.disks import DISK_BYTES, TABLE, mirror, mount_without
from tests.unit.agent.own_node import own_folders

MOUNT = Path("/var/lib/libvirt/mirror")
SETTINGS = """fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "/srv"
[boot]
esps = []
kernel_parameters = []
"""


@pytest.fixture
def disks(tmp_path_factory, monkeypatch):
    """Two with a btrfs, and an empty one."""
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    with own_folders(tmp_path_factory.mktemp("node")):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        MOUNT.mkdir()
        with mirror(MOUNT) as disks:
            yield disks


def content(disk: str | Path) -> str:
    with open(disk, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@pytest.mark.parametrize("after", ["prepare_replacement_plan", "execute"])
def test_another_disk_with_the_name_is_left_alone(disks, monkeypatch, capsys, after):
    """The new disk falls out, and a disk with data gets its name: at once, or after a step."""
    old, _, new = disks
    other, last = Path("/var/lib/libvirt/other.img"), getattr(disk, after)
    other.write_bytes(b"the only copy")
    os.truncate(other, DISK_BYTES)
    run(["/usr/sbin/sfdisk", "--quiet", other], input=TABLE)
    before = content(other)

    def fall_out(*args, **options):
        done = last(*args, **options)
        run(["partx", "--delete", new], check=False)
        run(["losetup", "--detach", new])
        run(["losetup", new, other])
        run(["partx", "--add", new])
        return done

    monkeypatch.setattr(disk, after, fall_out)
    assert main(("disk", "replace", old, new)) == 1
    assert f"{new}: another disk has this name now" in capsys.readouterr().err
    assert content(other) == before


def test_a_dry_run_prints_the_steps_and_writes_nothing(disks, capsys):
    old, _, new = disks
    before = content(new)
    assert main(("disk", "replace", old, new, "--wipe", "--dry-run")) == 0
    assert f"{new}p1 takes its place" in capsys.readouterr().out
    assert content(new) == before


def test_a_disk_that_a_machine_has_is_left_alone(disks, monkeypatch, capsys):
    """It carries nothing that the node knows, and the machine is off."""
    old, _, new = disks
    xml = f"""<domain><devices><disk type='block' device='disk'><source dev='{new}'/>
    <target dev='vda'/></disk></devices></domain>"""
    web = DomainDefinition("web", active=False, autostart=False, xml=xml)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: (web,))
    before = content(new)
    assert main(("disk", "replace", old, new, "--wipe")) == 1
    assert f"{new}: it is in use by these guests: vm web" in capsys.readouterr().err
    assert content(new) == before


def test_a_disk_that_changes_while_the_user_confirms_is_not_erased(disks, monkeypatch, capsys):
    old, _, new = disks
    other = Path("/var/lib/libvirt/other.img")
    other.write_bytes(b"the only copy")
    os.truncate(other, DISK_BYTES)
    before, questions = content(other), []

    def swap_disk(question):
        questions.append(question)
        run(["losetup", "--detach", new])
        run(["losetup", new, other])

    monkeypatch.setattr(cli_terminal, "is_terminal", lambda _stream: True)
    monkeypatch.setattr(cli_terminal, "_confirm", swap_disk)
    assert main(("disk", "replace", old, new, "--wipe")) == 1
    assert f"  partition {new}, " in questions[0]
    assert questions[0].endswith(f"\nErase all data on {new}?")
    assert f"{new}: another disk has this name now" in capsys.readouterr().err
    assert content(other) == before


@pytest.mark.parametrize("is_missing", [False, True], ids=["working", "missing"])
@pytest.mark.parametrize(("old_mib", "partner_mib"), [(900, 600), (600, 900)])
def test_btrfs_disks_may_differ_in_size(disks, old_mib, partner_mib, is_missing):
    old, partner, new = disks
    for number, mib in enumerate((old_mib, partner_mib, old_mib)):
        os.truncate(f"{MOUNT}{number}.img", (mib + 2) << 20)
        run(["losetup", "--set-capacity", disks[number]])
    for number, mib in enumerate((old_mib, partner_mib)):
        run(["sfdisk", "--quiet", "--force", "-N", "1", disks[number]], input=f",{mib}M")
        run(["btrfs", "filesystem", "resize", f"{number + 1}:max", MOUNT])
    (MOUNT / "data").write_text("kept")
    if is_missing:
        mount_without(f"{old}p1", f"{partner}p1", MOUNT)
        run(["partx", "--delete", old])
    assert main(("disk", "replace", "missing" if is_missing else old, new)) == 0
    group = next(each for each in list_arrays() if each.name == str(MOUNT))
    assert [member.disk for member in group.members] == [new, partner]
    assert read_partition_table(new)[0].size * 512 == old_mib << 20
    assert (MOUNT / "data").read_text() == "kept"


@pytest.mark.parametrize("enlarged", [0, 1], ids=["old", "partner"])
def test_btrfs_may_use_only_a_part_of_a_partition(disks, enlarged):
    old, _, new = disks
    run(["sfdisk", "--quiet", "--force", "-N", "1", disks[enlarged]], input=",158M")
    assert main(("disk", "replace", old, new)) == 0


def test_nothing_is_written_during_a_scrub(disks, capsys):
    old, _, new = disks
    before = content(new)
    (MOUNT / "data").write_bytes(os.urandom(16 << 20))
    run(["btrfs", "filesystem", "sync", MOUNT])
    run(["btrfs", "scrub", "limit", "--all", "--limit", "64k", MOUNT])
    run(["sh", "-c", f"btrfs scrub start {MOUNT} >/dev/null 2>&1"])
    try:
        wait_until(lambda: bool(read_btrfs_activities(str(MOUNT))), 30, "the scrub", 0.02)
        assert main(("disk", "replace", old, new)) == 1
    finally:
        run(["btrfs", "scrub", "cancel", MOUNT])
    assert f"btrfs scrub cancel {MOUNT}" in capsys.readouterr().err
    assert content(new) == before
    wait_until(lambda: not read_btrfs_activities(str(MOUNT)), 30, "the scrub's end", 0.02)


def test_the_wait_for_an_array_comes_before_any_write(disks, monkeypatch):
    old, _, new = disks
    before, unchanged = content(new), []

    def wait_once(_group, _member):
        unchanged.append(content(new) == before)
        return len(unchanged) == 1

    monkeypatch.setattr(disk, "wait_for_array", wait_once)
    assert main(("disk", "replace", old, new)) == 0
    assert unchanged == [True, True]


@pytest.mark.parametrize(("is_copied", "esp"), [(False, "AAAA-0001"), (True, "CCCC-0003")])
def test_after_a_failure_the_old_disk_gets_kernels_while_it_is_a_member(
    disks, monkeypatch, is_copied, esp
):
    old, _, new = disks
    save_esp_uuids(("AAAA-0001",))
    execute = disk.execute

    def fail_in_the_copy(action):
        if isinstance(action, ReplaceMember):
            save_esp_uuids(("CCCC-0003",))
            if is_copied:
                execute(action)
            raise SlipwayError("failed")
        execute(action)

    monkeypatch.setattr(disk, "execute", fail_in_the_copy)
    assert main(("disk", "replace", old, new)) == 1
    assert config.load().boot.esps == (esp,)
