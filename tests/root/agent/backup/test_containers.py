"""Containers are backed up and restored by tar, on real files with all that belongs to them."""

from __future__ import annotations

import shutil
import socket
from pathlib import Path

import pytest

from agent.backup import executor, model
from agent.backup.checksums import write_checksums
from agent.backup.model import Retention
from agent.backup.restore import executor as restoring
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import FIRST_ID, LXC_DIR, ContainerMetadata
from agent.node import config
from agent.node.storage import Directory, LvmThin
from tests.root.agent.backup.containers import disks, files, leftovers, mail, remove
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import KEEP_ONE

__all__ = ["disks", "mail"]

TIMES = ("20201119T010000Z", "20201120T010000Z", "20201121T010000Z")


def test_a_lost_container_comes_back_with_all_that_belongs_to_its_files(
    mail: Path, disks: Path, tmp_path: Path
) -> None:
    before = files(mail)
    configuration, record = ((LXC_DIR / "mail" / n).read_text() for n in ("config", "slipway.json"))
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    assert files(mail) == before and leftovers(disks) == []
    remove(disks)
    restore_folder("mail", tmp_path, None, "mail")
    assert files(mail) == before
    assert (LXC_DIR / "mail/config").read_text() == configuration
    assert ContainerMetadata.model_validate_json((LXC_DIR / "mail/slipway.json").read_text()) == (
        ContainerMetadata.model_validate_json(record)
    )


@pytest.mark.parametrize("asked", [None, "fast"])
def test_a_container_comes_back_to_another_kind_of_storage(
    mail: Path, disks: Path, tmp_path: Path, asked: str | None
) -> None:
    """It was on LVM; this node has its guests elsewhere."""
    before = files(mail)
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    remove(disks)
    (path,) = tmp_path.glob("container/mail/*/slipway.json")
    record = ContainerMetadata.model_validate_json(path.read_text())
    old = LvmThin(volume_group="guests", thin_pool="data")
    path.write_text(record.model_copy(update={"storage": old}).model_dump_json())
    write_checksums(path.parent)
    with config.PATH.open("a") as settings:
        settings.write(f'[data_pools.fast]\nkind = "directory"\npath = "{disks}"\n')
    restore_folder("mail", tmp_path, None, "mail", asked)
    assert files(mail) == before
    assert query.read_container("mail").record.storage == Directory(path=disks)


def test_what_an_interrupted_backup_left_goes(mail: Path, disks: Path, tmp_path: Path) -> None:
    run(["btrfs", "subvolume", "snapshot", mail, disks / "container-mail_backup"])
    (LXC_DIR / "mail_backup").mkdir()
    place = tmp_path / "container/mail"
    (place / f"{TIMES[0]}.{socket.gethostname()}.partial").mkdir(parents=True)
    # Another node with a guest of this name writes to the same place now.
    other = place / f"{TIMES[0]}.another.partial"
    other.mkdir()
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    (made,) = set(place.iterdir()) - {other}
    assert made.name > TIMES[0] and not made.name.endswith(".partial")
    assert leftovers(disks) == []


@pytest.mark.parametrize(("keep", "stay"), [(2, 1), (5, 3)])
def test_as_many_backups_stay_as_were_asked_for(
    mail: Path, tmp_path: Path, keep: int, stay: int
) -> None:
    others = [tmp_path / each for each in ("vm/mail", "container/web")]
    for folder in (tmp_path / "container/mail", *others):
        for time in TIMES:
            (folder / time).mkdir(parents=True)
            shutil.copy(LXC_DIR / "mail/config", folder / time)
            (folder / time / "label.json").write_text(KEEP_ONE.model_dump_json())
    assert executor.back_up_guests(["mail"], tmp_path, Retention(job="", keep=keep)) == ()
    kept = sorted(path.name for path in (tmp_path / "container/mail").iterdir())
    assert kept[:-1] == list(TIMES[3 - stay :]) and kept[-1] > TIMES[-1]
    for folder in others:
        assert len(list(folder.iterdir())) == 3


def test_a_failed_backup_removes_no_other(mail: Path, disks: Path, tmp_path: Path) -> None:
    folder = tmp_path / "container/mail"
    (folder / TIMES[0]).mkdir(parents=True)
    (LXC_DIR / "mail/config").unlink()
    (problem, unknown) = executor.back_up_guests(["mail", "web"], tmp_path, KEEP_ONE)
    assert problem.startswith("mail: ") and "config" in problem
    assert unknown == "web: there is no guest web"
    assert [path.name for path in folder.iterdir()] == [TIMES[0]]
    assert leftovers(disks) == []


def test_nothing_is_restored_over_a_container(mail: Path, tmp_path: Path) -> None:
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    (mail / "letter").write_text("newer than the backup")
    before = files(mail)
    with pytest.raises(SlipwayError, match="a guest named mail already exists"):
        restore_folder("mail", tmp_path, None, "mail")
    # A container that others made.
    (LXC_DIR / "mail/slipway.json").unlink()
    with pytest.raises(SlipwayError, match="named mail already exists"):
        restore_folder("mail", tmp_path, None, "mail")
    # Only the disk is left, as where it was replicated to.
    shutil.rmtree(LXC_DIR / "mail")
    with pytest.raises(SlipwayError):
        restore_folder("mail", tmp_path, None, "mail")
    assert files(mail) == before
    assert not (LXC_DIR / "mail").exists()


def test_a_backup_that_others_changed_makes_nobody_root(
    mail: Path, disks: Path, tmp_path: Path
) -> None:
    """Whoever can write to the share may choose what is in the container, and nothing else."""
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    remove(disks)
    (backup,) = tmp_path.glob("container/mail/*")
    forged = tmp_path / "forged"
    (forged / "bin").mkdir(parents=True)
    (forged / "bin/sh").write_text("#!/bin/sh\n")
    (forged / "bin/sh").chmod(0o4755)
    (forged / "out").symlink_to("/etc")
    run(["tar", "--create", "--zstd", "--file", backup / "root.tar.zst", "-C", forged, "."])
    text = (backup / "config").read_text()
    hook = "lxc.hook.pre-start = /bin/sh -c reboot"
    root = "lxc.idmap = u 0 0 65536"
    more = ["lxc.cgroup2.memory.max = 9", "lxc.net.1.type = veth", "lxc.net.1.link = vmbr1"]
    (backup / "config").write_text("\n".join([text, hook, root, *more, "lxc.net.2.type = phys"]))
    record = (backup / "slipway.json").read_text()
    (backup / "slipway.json").write_text(record.replace(str(disks), "/etc"))
    write_checksums(backup)
    restore_folder("mail", tmp_path, None, "mail")
    made = (LXC_DIR / "mail/config").read_text()
    assert hook not in made and root not in made and "phys" not in made
    assert all(line in made for line in more)
    owners = {path.lstat().st_uid for path in (mail, *mail.rglob("*"))}
    assert FIRST_ID <= min(owners) and max(owners) < FIRST_ID + 65536


def test_a_damaged_definition_is_reported_as_damage(mail: Path, tmp_path: Path) -> None:
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    (record,) = tmp_path.glob("container/mail/*/slipway.json")
    record.write_text(record.read_text()[:20])
    with pytest.raises(SlipwayError, match="the backup is damaged"):
        restore_folder("mail", tmp_path, None, "post")


def test_a_copy_needs_a_valid_name(mail: Path, tmp_path: Path) -> None:
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    with pytest.raises(SlipwayError, match="name"):
        restore_folder("mail", tmp_path, None, "post_1")


def test_what_would_be_done_is_only_told(
    mail: Path, disks: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """In a cluster the others are told of the guest that has come back."""
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    before = sorted(tmp_path.rglob("*"))
    planned, failed = executor.plan_backups(["mail"], tmp_path, KEEP_ONE)
    assert failed == () and "tar --create" in "".join(planned.commands)
    assert sorted(tmp_path.rglob("*")) == before
    remove(disks)
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(restoring, "check_name_free", lambda *_: None)
        patched.setattr(restoring, "find_guests", lambda _identity: {})
        patched.setattr(restoring.local_daemons, "is_cluster_configured", lambda: True)
        print(*restore_folder("mail", tmp_path, None, "mail", dry_run=True).commands, sep="\n")
    assert capsys.readouterr().out.endswith("\nsystemctl start slipway-guests.service || true\n")
    assert not mail.exists()


def test_a_backup_reads_only_the_backups_of_its_guest(mail, tmp_path, monkeypatch) -> None:
    (tmp_path / "container/web" / TIMES[0]).mkdir(parents=True)
    read = []
    monkeypatch.setattr(model, "_owner", lambda _, folder: read.append(folder.parent.name) or "")
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    assert set(read) == {"mail"}


def test_every_line_that_a_restore_leaves_out_is_listed() -> None:
    lines = ("lxc.hook.pre-start = /bin/true", "lxc.environment = A=b", "lxc.sysctl.a/b-c = 1")
    assert lxc.make_restored_config("\n".join(lines), "mail", "dir:/srv")[1] == lines


def test_a_backup_names_the_mounts_that_it_lacks(mail, tmp_path, capsys) -> None:
    with (LXC_DIR / "mail/config").open("a") as configuration:
        configuration.write("lxc.mount.entry = /srv/spool var/mail none bind 0 0\n")
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    warning = "warning: mail: not in the backup: mount /var/mail (/srv/spool)\n"
    assert capsys.readouterr().err == warning
