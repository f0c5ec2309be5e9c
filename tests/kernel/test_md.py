"""Replacing a member of a real md mirror."""

from pathlib import Path

import pytest

from agent.core.wait import wait_until
from agent.node.disk import progress
from agent.node.disk.arrays import md_attribute, read_md_array
from agent.node.disk.execute import replace_member
from tests.kernel import KERNEL
from tests.kernel.node import sh

pytestmark = [*KERNEL, pytest.mark.matrix]
ARRAY, FOLDER = "/dev/md7", Path("/sys/block/md7/md")
# The sync thread waits at this sector until the replacement reports progress.
PAUSE_AT = "8192"


@pytest.fixture
def disks(tmp_path):
    script = "truncate --size 32M {0}; losetup --find --show {0}"
    loops = [sh(script.format(tmp_path / name)) for name in ("old", "partner", "new")]
    yield loops
    sh(f"mdadm --stop {ARRAY}; losetup --detach {' '.join(loops)}")


@pytest.mark.parametrize("action", ["resync", "check"])
def test_a_working_disk_is_replaced_while_the_array_is_busy(action, disks, monkeypatch):
    old, partner, new = disks
    # A clean bitmap would let the resync skip the whole array.
    shape = "--metadata=1.2 --bitmap=none --level=1 --raid-devices=2"
    sh(f"mdadm --create {ARRAY} --run {shape} --assume-clean {old} {partner}")
    sh(f"echo kept | dd of={ARRAY} conv=fsync")
    (FOLDER / "sync_max").write_text(PAUSE_AT)
    if action == "resync":
        sh(f"cd {FOLDER}; echo frozen >sync_action; echo 0 >resync_start; echo idle >sync_action")
    else:
        (FOLDER / "sync_action").write_text(action)
    wait_until(lambda: f"{PAUSE_AT} /" in md_attribute(FOLDER, "sync_completed"), 60, action)
    assert md_attribute(FOLDER, "sync_action") == action
    monkeypatch.setattr(progress, "report_progress", lambda *_: sh(f"echo max >{FOLDER}/sync_max"))
    parents = {disk: disk for disk in disks}
    array = read_md_array(FOLDER, parents)
    replace_member(array, next(x for x in array.members if x.path == old), new)
    members = read_md_array(FOLDER, parents).members
    assert {(x.path, x.good) for x in members} == {(partner, True), (new, True)}
    assert sh(f"mdadm --manage {ARRAY} --fail {partner} >&2; head --bytes 4 {ARRAY}") == "kept"
