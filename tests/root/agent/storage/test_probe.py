"""A share is refused unless it can hold disks. tests/kernel has real root squashing."""

import os
from contextlib import nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import listening
from agent.storage import probe
from tests.unit.agent.own_node import own_folders


@pytest.fixture
def share(tmp_path):
    with own_folders(tmp_path), TemporaryDirectory(dir="/var/lib") as folder:
        run(["mount", "-t", "tmpfs", "-o", "size=4k,mode=755", "share", folder])
        yield Path(folder)
        run(["umount", folder])


@pytest.mark.parametrize(
    ("script", "cause", "warning"),
    [
        (":", "", ""),
        ("chmod 711 $1", "", ""),
        ("chmod 770 $1", r"cannot enter it(.|\n)*chmod o\+x", "cannot use ISO images"),
        ("mount -o remount,ro $1", r"Read-only(.|\n)*options rw", "cannot take backups"),
        ("echo >$1/full", r"No space(.|\n)*Free some space", "cannot take backups"),
    ],
)
def test_the_cause_and_the_fix_are_named(share, script, cause, warning):
    run(["sh", "-ec", script, "sh", share])
    before, messages = os.listdir(share), []
    with pytest.raises(SlipwayError, match=cause) if cause else nullcontext():
        probe.check_share("nas", "nfs", share, for_disks=True)
    with listening(messages.append):
        probe.check_share("nas", "nfs", share, for_disks=False)
    assert [warning in each.text for each in messages] == [True] * bool(warning)
    assert os.listdir(share) == before


def test_a_file_that_stays_roots_is_of_no_use_to_qemu(share, monkeypatch):
    monkeypatch.setattr(probe.shutil, "chown", lambda *_: os.chown("/proc/none", 0, 0))
    with pytest.raises(SlipwayError, match=r"root squashing(.|\n)*no_root_squash.*--no-disks"):
        probe.check_share("nas", "nfs", share, for_disks=True)
    probe.check_share("nas", "nfs", share, for_disks=False)


def test_a_share_that_serves_no_purpose_is_always_refused(share):
    run(["sh", "-ec", "chmod 700 $1; mount -o remount,ro $1", "sh", share])
    with pytest.raises(SlipwayError, match="cannot hold anything"):
        probe.check_share("nas", "smb", share, for_disks=False)
