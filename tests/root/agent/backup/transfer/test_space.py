"""A restore needs no space in the repository, and leaves a reserve on the guests' storage."""

import shutil
from contextlib import contextmanager

import pytest

from agent.__main__ import main
from agent.backup.boot_test import RestoreTestRequest, boot_backup
from agent.backup.repository import snapshots
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import hypervisor
from agent.storage.space import StorageFullError
from tests.restic_files import create_repository
from tests.root.agent.backup.vm_parts import read_vm
from tests.unit.agent.backup.transfer.guests import (
    MIB,
    assert_restored,
    back_up,
    copy_disk,
    list_times,
    make_disk,
    restore,
)
from tests.unit.agent.backup.vms import IMAGES, images
from tests.unit.agent.own_node import define, fill

pytestmark = pytest.mark.usefixtures("node", "vault")


@contextmanager
def small_file_system(folder, mib):
    run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "small", folder])
    try:
        yield
    finally:
        run(["umount", "--lazy", folder])


def remount_read_only(folder):
    run(["mount", "-o", "remount,ro", folder])


def set_read_only(_folder):
    assert main("backup repository set vault --read-only".split()) == 0


@pytest.mark.parametrize("obstruct", [fill, remount_read_only, set_read_only])
def test_a_repository_that_cannot_be_written_is_restored_from(vault, tmp_path, obstruct):
    define("web", make_disk("web", "vda", "raw", MIB, 0))
    with small_file_system(folder := tmp_path / "vault", 4):
        create_repository(folder, vault.settings.password.get_secret_value())
        back_up("web")
        obstruct(folder)
        restore("web", "copy")
        assert_restored("copy", "vda", copy_disk(IMAGES / "web.vda", "raw", tmp_path / "vda"))
        with pytest.raises(SlipwayError, match="read-only|no space left"):
            back_up("web")
        assert len(snapshots.list_snapshots(vault)) == 1


def test_a_read_only_repository_is_copied(tmp_path):
    define("web", make_disk("web", "vda", "raw", MIB, 0))
    back_up("web")
    (tmp_path / "password").write_text("password")
    create_repository(tmp_path / "new", "password")
    add = ["create", "new", str(tmp_path / "new"), "--password-file", str(tmp_path / "password")]
    run(["mount", "--bind", "-o", "ro", tmp_path / "vault", tmp_path / "vault"])
    try:
        lines = ("set vault --copy-to new", "maintain vault", "set vault --read-only")
        steps = (add, *map(str.split, (*lines, "maintain vault")))
        assert [main(["backup", "repository", *words]) for words in steps] == [0, 0, 1, 0, 0]
    finally:
        run(["umount", tmp_path / "vault"])
    assert list_times("new") == list_times()


@pytest.mark.parametrize("is_repository", [True, False])
def test_what_does_not_fit_is_refused_before_it_is_written(tmp_path, is_repository):
    target = "vault" if is_repository else str(tmp_path)
    with small_file_system(IMAGES, 24):
        define("web", make_disk("web", "vda", "raw", 8 * MIB, *range(8)))
        define("thin", make_disk("thin", "vda", "raw", 1024 * MIB, 5))
        back_up("web", target)
        back_up("thin", target)
        restore("web", "first", target)
        before = images()
        with pytest.raises(StorageFullError, match="at least 8.0 MiB are needed"):
            restore("web", "second", target)
        if is_repository:
            with pytest.raises(StorageFullError):
                boot_backup(RestoreTestRequest(guest="web", target=target))
        assert main("vm clone web second".split()) == 1
        assert images() == before and len(hypervisor.list_domain_definitions()) == 3
        restore("thin", "second", target)
        assert shutil.disk_usage(IMAGES).free > 4 * MIB


@pytest.mark.parametrize("is_repository", [True, False])
def test_each_disk_is_restored_to_its_own_storage(tmp_path, is_repository):
    define("web", make_disk("web", "vda", "raw", MIB, 0) + make_disk("web", "vdb", "raw", MIB, 0))
    back_up("web", target := "vault" if is_repository else str(tmp_path))
    (other := tmp_path / "other").mkdir()
    run(["virsh", "pool-create-as", "other", "dir", "--target", other])
    try:
        with pytest.raises(SlipwayError, match="has no disk vdc"):
            restore("web", "copy", target, disk_storages={"vdc": "other"})
        restore("web", "copy", target, disk_storages={"vdb": "other"})
    finally:
        run(["virsh", "pool-destroy", "other"])
    assert f"{other}/copy-vdb.qcow2" in read_vm("copy").xml
    run(["qemu-img", "compare", IMAGES / "web.vdb", other / "copy-vdb.qcow2"])
    assert_restored("copy", "vda", copy_disk(IMAGES / "web.vda", "raw", tmp_path / "vda"))
