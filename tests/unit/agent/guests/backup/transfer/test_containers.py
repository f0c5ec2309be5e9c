"""Containers are backed up to a real repository and restored from it."""

import os
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.guests.containers.model import LXC_DIR
from agent.node import config
from tests.unit.agent.guests.backup import test_containers as folders
from tests.unit.agent.guests.backup.transfer.guests import (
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
