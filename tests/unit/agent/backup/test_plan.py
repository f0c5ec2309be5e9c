"""Backups of containers on storage that only a node has."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from agent.backup import containers, plan
from agent.backup.model import Backup
from agent.guest_model.lxc.model import ContainerMetadata
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guests.container.plan import ContainerState
from agent.node.storage import LvmThin, Zfs

TIME = "20261119T010000Z"
STORAGE = LvmThin(volume_group="slipway", thin_pool="data")
RECORD = ContainerMetadata(storage=STORAGE, disk_bytes=1 << 30, template="debian")


def test_a_container_is_archived_from_a_snapshot() -> None:
    seen = ContainerState("mail", RECORD, "", "RUNNING")
    commands = containers.plan_container_backup(Path("/b"), seen, ContainerVolumes(STORAGE), TIME)
    programs = [each.argv[0] for each in commands]
    at = programs.index("tar")
    assert (
        "lvcreate" in programs[:at] and "mount" in programs[:at] and "lvremove" not in programs[:at]
    )
    assert programs[at + 1 :] == ["umount", "lvremove", "rm", "sync", "mv"]
    assert "/var/lib/lxc/mail_backup/rootfs" in commands[at].argv
    assert commands[-4].argv[-1] == "slipway/container-mail_backup"
    assert commands[-3].argv[-1] == "/var/lib/lxc/mail_backup"


def test_zfs_takes_the_name_of_the_copy() -> None:
    storage = Zfs(dataset="rpool/data")
    seen = ContainerState(
        "mail", ContainerMetadata(storage=storage, disk_bytes=1, template="debian"), "", "RUNNING"
    )
    commands = containers.plan_container_backup(Path("/b"), seen, ContainerVolumes(storage), TIME)
    clone = next(each.argv[-1] for each in commands if each.argv[:2] == ("zfs", "clone"))
    assert re.fullmatch(r"[A-Za-z0-9_.:/-]+", clone)


def test_the_copy_of_an_interrupted_backup_goes_first() -> None:
    seen = ContainerState("mail", RECORD, "", "RUNNING")
    volumes = ContainerVolumes(STORAGE)
    commands = containers.plan_container_backup(Path("/b"), seen, volumes, TIME, leftover=True)
    programs = [each.argv[0] for each in commands]
    at = programs.index("lvremove")
    assert at < programs.index("lvcreate")
    # Its file system may be mounted, or not.
    assert programs[at - 1] == "umount" and commands[at - 1].may_fail


def test_a_backup_is_on_disk_before_it_is_complete() -> None:
    """Older ones go after that, and the power may fail."""
    for commands in (
        plan.plan_vm_backup(Path("/b"), "web", TIME),
        plan.plan_offline_vm_backup(Path("/b"), "web", TIME, "<domain/>", {}),
    ):
        last, end = commands[-2:]
        assert last.argv == ("sync", "--file-system", end.argv[-2]) and end.argv[0] == "mv"


def test_a_machine_that_has_started_meanwhile_has_no_backup_from_its_files() -> None:
    *_, end = plan.plan_offline_vm_backup(Path("/b"), "web", TIME, "<domain/>", {})
    (precondition,) = end.preconditions
    assert (precondition.argv, precondition.otherwise) == (
        ("virsh", "domid", "web"),
        "web has started during the backup",
    )


def test_a_restore_that_fails_keeps_the_variables_of_the_firmware() -> None:
    """They may be older than the restore."""
    commands = plan.plan_define_vm("web", plan.RestoredVm("<domain/>", {}, {}, False), "")
    (defined,) = (each for each in commands if "define" in each.argv)
    assert defined.undo == ("virsh", "undefine", "web", "--keep-nvram", "--keep-tpm")


def test_a_backup_is_made_where_no_holes_can_be() -> None:
    commands = plan.plan_vm_backup(Path("/b"), "web", TIME, ["vda"])
    assert [each.argv[:2] for each in commands if each.may_fail] == [("fallocate", "--dig-holes")]


@pytest.mark.parametrize("raw", [[], ["vda"]])
def test_only_a_backup_without_raw_disks_is_compressed(raw: list[str]) -> None:
    (made,) = (x for x in plan.plan_vm_backup(Path("/b"), "web", TIME, raw) if "--domain" in x.argv)
    assert ("--compress" in made.argv) == (not raw)


@pytest.mark.parametrize("variables", ["", "/nvram/web.fd"])
def test_the_variables_of_a_machine_that_is_off_are_kept_if_it_has_any(variables: str) -> None:
    xml = f"<domain><os><nvram>{variables}</nvram></os></domain>"
    copies = [
        x
        for x in plan.plan_offline_vm_backup(Path("/b"), "web", TIME, xml, {})
        if x.argv[0] == "cp"
    ]
    assert [(x.argv[1], x.may_fail) for x in copies] == ([(variables, True)] if variables else [])


def test_a_container_gets_the_configuration_that_it_is_given_or_that_of_its_backup(
    tmp_path,
) -> None:
    (tmp_path / "config").write_text("lxc.start.order = 77\n")
    asked = (Backup("container", "web", TIME, tmp_path), RECORD, ContainerVolumes(STORAGE))
    assert containers.plan_container_restore(*asked, "given")[-1].input == "given"
    assert "lxc.start.order = 77" in containers.plan_container_restore(*asked)[-1].input
