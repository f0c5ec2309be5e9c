"""A container whose disks are added, resized, moved, detached and renamed."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.guests.container_lifecycle.renaming import read_unfinished_rename
from agent.guests.containers import attachment, query
from agent.guests.containers.model import LXC_DIR, ContainerStorage
from agent.guests.containers.rootfs import FIRST_ID
from agent.guests.containers.state import DiskState
from agent.node.storage import Directory
from agent.storages import registry
from tests.accidents.containers import create_container
from tests.accidents.node import Node

STORAGE = "container-files"
# These commands run more programs than others.
PROGRAMS = 16


class ContainerDisks:
    """texts: what the disks say that somebody wants; folder: for a storage of raw files."""

    def __init__(self, node: Node, storage: ContainerStorage, folder: Path, pool: str = "local"):
        self.node, self.name, self.pools = node, "shop", (pool, STORAGE)
        registry.save(STORAGE, Directory(path=folder), "")
        create_container(self.name, storage)
        self.texts: set[str] = set()
        self.write(self.disks()[0])

    def steps(self) -> Sequence[Callable[[], object]]:
        return self.add, self.resize, self.move, self.detach_or_delete, self.rename, self.change

    def slipway(self, *words: str) -> bool:
        return self.node.slipway("container", *words, programs=PROGRAMS)

    def disks(self) -> Sequence[DiskState]:
        """Nothing is mounted after a power cut."""
        for place in LXC_DIR.glob(f"{self.name}/*"):
            if place.is_mount() and run(["findmnt", "--types", "ext4", place], check=False).stdout:
                run(["umount", place])
        attachment.release_disks(self.name, query.read_container(self.name).record)
        return query.list_disks(query.read_container(self.name))

    @contextmanager
    def open(self, disk: DiskState) -> Iterator[Path]:
        run_plan(disk.plan_open())
        yield disk.path
        run_plan(disk.plan_close())

    def read(self, disk: DiskState) -> str:
        with self.open(disk) as path:
            return (path / "content").read_text() if (path / "content").exists() else ""

    def write(self, disk: DiskState) -> None:
        text = self.node.name("text")
        with self.open(disk) as path:
            os.chown(path, FIRST_ID, FIRST_ID)
            (path / "content").write_text(text)
        self.texts.add(text)

    def any(self) -> str:
        return str(self.node.chance.choice(self.disks()).disk)

    def add(self) -> None:
        path, pool = f"/{self.node.name('data')}", self.node.chance.choice(self.pools)
        if len(self.disks()) < 4:
            if self.slipway("disk", "add", self.name, path, "64M", "--storage", pool):
                self.write(self.disks()[-1])

    def resize(self) -> None:
        self.slipway("disk", "resize", self.name, self.any(), "+4M")

    def move(self) -> None:
        self.slipway("disk", "move", self.name, self.any(), self.node.chance.choice(self.pools))

    def detach_or_delete(self) -> None:
        """A person gives up a volume by detaching it, and deletes any detached disk."""
        disk = self.node.chance.choice(self.disks())
        if disk.disk.path not in ("", "/"):
            self.texts.discard(self.read(disk))
        self.slipway("disk", "detach" if disk.disk.path else "delete", self.name, str(disk.disk))

    def rename(self) -> None:
        """An interrupted rename is repeated."""
        new = self.node.name("shop")
        self.slipway("rename", self.name, new)
        if read_unfinished_rename(self.name):
            self.node.surely("container", "rename", self.name, new)
        if new in query.list_containers():
            self.name = new

    def change(self) -> None:
        rate = str(self.node.chance.randrange(3))
        self.slipway("set", self.name, "--tags", self.node.name("tag"))
        self.slipway("nic", "set", self.name, "net0", "--rate", rate, "--ip", "dhcp")

    def check(self) -> None:
        assert self.texts <= {self.read(disk) for disk in self.disks() if disk.disk.path}

    def end(self) -> None:
        self.node.surely("container", "delete", self.name)
        registry.delete_storage_config(STORAGE)
