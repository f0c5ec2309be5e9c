"""A container with known files, to back up."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import (
    FIRST_ID,
    LXC_DIR,
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
)
from agent.node import config, hypervisor
from agent.node.storage import Directory
from tests.unit.agent.own_node import btrfs, install, own_folders

# The owner of a file, who has another number on the node where it is restored.
OWNER = "somebody:x:{0}:{0}::/:/bin/false\n"
# Users of the container, as the node sees them: root, somebody, and one whom it does not know.
ROOT, SOMEBODY, UNKNOWN = FIRST_ID, FIRST_ID + 4242, FIRST_ID + 60_000
SETTINGS = """fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{}"
[boot]
esps = []
kernel_parameters = []
"""
CONTAINER = ContainerSpec("mail", ContainerNetwork("vmbr0", "00:16:3e:00:00:01"), 1 << 30, 1.5)


@pytest.fixture(scope="module", params=["btrfs", "folders"])
def disks(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    """Where the disks of containers lie: subvolumes, and folders where no disk can be mounted."""
    place = tmp_path_factory.mktemp("disks")
    with own_folders(tmp_path_factory.mktemp("node")):
        if request.param == "btrfs":
            with btrfs(place):
                yield place
        else:
            install("btrfs")
            yield place


@pytest.fixture
def mail(disks: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The disk of a container, the only guest of its node."""
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    disk = disks / "container-mail"
    run(["btrfs", "subvolume", "create", disk])
    fill(disk)
    folder = LXC_DIR / "mail"
    folder.mkdir()
    record = ContainerMetadata(storage=Directory(path=disks), disk_bytes=1 << 30, template="debian")
    (folder / "slipway.json").write_text(record.model_dump_json())
    rootfs = query.read_container_volumes(record.storage)["mail"].lxc_source
    (folder / "config").write_text(lxc.render_config(CONTAINER, rootfs))
    config.PATH.parent.mkdir(exist_ok=True)
    config.PATH.write_text(SETTINGS.format(disks))
    yield disk
    remove(disks)


def fill(disk: Path) -> None:
    """Files as an operating system has them."""
    with Path("/etc/passwd").open("a") as users, Path("/etc/group").open("a") as groups:
        users.write(OWNER.format(SOMEBODY))
        groups.write(f"somebody:x:{SOMEBODY}:\n")
    (disk / "bin").mkdir()
    ping, letter = disk / "bin/ping", disk / "letter"
    ping.write_text("#!/bin/sh\n")
    ping.chmod(0o4755)
    run(["setcap", "-n", str(ROOT), "cap_net_raw+ep", ping])
    letter.write_text("Dear reader")
    os.setxattr(letter, "user.mark", b"read")
    run(["setfacl", "--modify", f"user:{SOMEBODY}:r", letter])
    os.utime(letter, (1, 1))
    (disk / "again").hardlink_to(letter)
    (disk / "there").symlink_to("/etc/passwd")
    os.mkfifo(disk / "pipe")
    # Changing the owner takes both away.
    capabilities = os.getxattr(ping, "security.capability")
    run(["chown", "--no-dereference", "--recursive", f"{ROOT}:{ROOT}", disk])
    os.chown(letter, SOMEBODY, UNKNOWN)
    ping.chmod(0o4755)
    os.setxattr(ping, "security.capability", capabilities)


def remove(disks: Path) -> None:
    """The container is lost, and its node with all users that it knew."""
    found = [path for path in disks.glob("container-*") if path.is_dir()]
    if found:
        run(["btrfs", "subvolume", "delete", *found])
    shutil.rmtree(LXC_DIR / "mail", ignore_errors=True)
    for name in ("passwd", "group"):
        path = Path("/etc", name)
        path.write_text(path.read_text().replace(str(SOMEBODY), "4343"))


def files(folder: Path) -> list[tuple[object, ...]]:
    """Everything about the files."""
    return [
        (
            str(path.relative_to(folder)),
            (seen := path.lstat()).st_mode,
            (seen.st_uid, seen.st_gid, seen.st_nlink, seen.st_mtime_ns),
            path.read_bytes() if path.is_file() and not path.is_symlink() else b"",
            os.readlink(path) if path.is_symlink() else "",
            {
                name: os.getxattr(path, name, follow_symlinks=False)
                for name in os.listxattr(path, follow_symlinks=False)
            },
        )
        for path in sorted(folder.rglob("*"))
    ]


def leftovers(disks: Path) -> list[Path]:
    """What a backup needs only for itself."""
    return [*disks.glob("container-*_backup"), *LXC_DIR.glob("*_backup")]
