"""Containers are backed up to a real repository and restored from it."""

import json
import os
from pathlib import Path
from unittest.mock import patch

import pytest

from agent.backup import boot_test as restore_test
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.lxc.model import LXC_DIR
from agent.node import config
from tests.root.agent.backup import containers as folders
from tests.unit.agent.backup.transfer.guests import (
    back_up,
    extract,
    list_files,
    list_times,
    restore,
)
from tests.unit.agent.own_node import MS_BIND, PROGRAMS, mount, stand_in

disks, mail = folders.disks, folders.mail
pytestmark = pytest.mark.parametrize("disks", ["btrfs"], indirect=True)


def test_a_container_is_restored_with_all_that_belongs_to_its_files(mail, disks, vault, tmp_path):
    (mail / "large").write_bytes(os.urandom(3 << 20))
    os.chown(mail / "large", folders.ROOT, folders.ROOT)
    before, configuration = folders.files(mail), (LXC_DIR / "mail/config").read_text()
    back_up("mail")
    assert folders.files(mail) == before and folders.leftovers(disks) == []
    folders.remove(disks)
    restore("mail")
    assert folders.files(mail) == before
    assert (LXC_DIR / "mail/config").read_text() == configuration

    # The container's root writes the host name, and cannot reach pytest's directories.
    (reachable := Path("/var/lib/disks")).mkdir()
    mount(str(disks), reachable, flags=MS_BIND)
    config.PATH.write_text(folders.SETTINGS.format(reachable))
    restore("mail", "post")
    assert (disks / "container-post/etc/hostname").read_text() == "post\n"
    assert (disks / "container-post/large").read_bytes() == (mail / "large").read_bytes()
    assert list_files("mail", "/") == ("again", "bin/", "large", "letter", "pipe", "there")
    extract("mail", "/again", tmp_path / "again")
    assert (tmp_path / "again").read_text() == "Dear reader"
    # This link names a file that the node has, and the container lacks.
    with pytest.raises(SlipwayError, match="not a regular file"):
        extract("mail", "/there", tmp_path / "there")


def test_an_archive_that_fails_at_its_end_is_no_backup(mail, disks, vault):
    stand_in("tar", '/usr/bin/tar "$@"; echo "tar: letter: Read error" >&2; exit 2')
    try:
        with pytest.raises(SlipwayError, match="Read error"):
            back_up("mail")
    finally:
        (PROGRAMS / "tar").unlink()
    assert list_times() == [] and folders.leftovers(disks) == []


@pytest.mark.parametrize("is_repository", [True, False])
def test_a_container_whose_files_share_their_data_gets_a_larger_disk(
    mail, disks, vault, tmp_path, messages, is_repository
):
    record = LXC_DIR / "mail/slipway.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | {"disk_bytes": 16 << 20}))
    run(["btrfs", "quota", "enable", disks])
    (mail / "0").write_bytes(os.urandom(1 << 16) * 96)
    for number in range(1, 4):
        run(["cp", "--reflink=always", mail / "0", mail / str(number)])
    run(["chown", f"{folders.ROOT}:{folders.ROOT}", *(mail / str(x) for x in range(4))])
    before = folders.files(mail)
    back_up("mail", target := "vault" if is_repository else str(tmp_path))
    folders.remove(disks)
    restore("mail", target=target)
    assert folders.files(mail) == before
    assert json.loads(record.read_text())["disk_bytes"] > 24 << 20
    assert any("instead of 16 MiB" in each for each in messages)
    folders.remove(disks)
    restore("mail", target=target, size_bytes=1 << 30)
    assert json.loads(record.read_text())["disk_bytes"] == 1 << 30


def test_the_restore_test_boots_a_container_without_a_network(mail, disks, vault):
    back_up("mail")
    (reachable := Path("/var/lib/test-disks")).mkdir()
    mount(str(disks), reachable, flags=MS_BIND)
    config.PATH.write_text(folders.SETTINGS.format(reachable))
    booted = []

    def boot(request):
        booted.append((LXC_DIR / request.name / "config").read_text())
        assert (disks / f"container-{request.name}/letter").read_text() == "Dear reader"

    with patch.object(restore_test, "boot_container", boot):
        with pytest.raises(SlipwayError, match="has not come up: the container has stopped"):
            restore_test.boot_backup(restore_test.RestoreTestRequest(guest="mail", target="vault"))
    assert len(booted) == 1 and "lxc.net." not in booted[0]
    assert [x.name for x in disks.glob("container-*")] == ["container-mail"]
    assert not list(LXC_DIR.glob("restore-test-*"))
