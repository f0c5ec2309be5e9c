"""The library calls on a volume's files do what their programs do, and only on local disks."""

from pathlib import Path

import pytest

from agent.core.file_calls import create_private_file, query_status, rename_without_replacing
from agent.core.library_call import LibraryCall
from agent.core.process import run
from agent.storage.mounts import is_on_local_disk
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import MIB, VolumeInfo


@pytest.mark.parametrize("name", ["file", "link", "dangling", "missing"])
def test_the_status_is_that_of_stat(tmp_path, name):
    """Notes of unfinished changes hold identities that stat has printed."""
    (tmp_path / "file").touch()
    (tmp_path / "link").symlink_to("file")
    (tmp_path / "dangling").symlink_to("missing")
    call = query_status(tmp_path / name, "%n: inode %i, created %W.")
    own, program = (run(argv, check=False) for argv in (call, tuple(call)))
    assert (own.status, own.stdout) == (program.status, program.stdout)


def test_a_rename_replaces_neither_a_file_nor_a_link(tmp_path):
    old, file, link = (tmp_path / name for name in ("old", "file", "link"))
    old.write_text("old")
    file.write_text("kept")
    link.symlink_to("missing")
    for taken in (file, link):
        assert "File exists" in run(rename_without_replacing(old, taken), check=False).stderr
    run(rename_without_replacing(old, tmp_path / "new"))
    assert (file.read_text(), link.is_symlink(), old.exists()) == ("kept", True, False)
    assert (tmp_path / "new").read_text() == "old"


def test_a_private_file_is_not_written_through_a_link(tmp_path):
    other, path = tmp_path / "other", tmp_path / "partial"
    other.write_text("kept")
    path.symlink_to(other)
    run(create_private_file(path))
    assert (other.read_text(), path.read_text()) == ("kept", "")
    assert path.lstat().st_mode & 0o777 == 0o600


def test_a_path_through_a_share_or_a_link_is_not_local(tmp_path):
    table = tmp_path / "mounts"
    table.write_text(
        "/dev/a / ext4 rw\nnas:/ /srv/my\\040nas nfs4 rw\nb /srv/my\\040nas/b xfs rw\n"
    )
    (tmp_path / "link").symlink_to("/srv/my nas")
    assert is_on_local_disk(tmp_path, table)
    for path in ("/srv/my nas", "/srv/my nas/a", "/srv/my nas/b", tmp_path / "link/a"):
        assert not is_on_local_disk(Path(path), table)


def test_only_programs_wait_for_what_may_be_a_server(tmp_path):
    (tmp_path / "link").symlink_to(tmp_path)
    volume = FileVolume(storage="nas", name="a", folder=tmp_path / "link")
    steps = (*volume.plan_allocate(MIB), *volume.plan_delete(VolumeInfo(0, "inode 1")))
    lines = [y for x in steps for y in (x.argv, x.undo, *(z.argv for z in x.preconditions)) if y]
    assert {x[0] for x in lines} == {"install", "mv", "qemu-img", "rm", "stat", "sync", "virsh"}
    assert not any(isinstance(line, LibraryCall) for line in lines)
