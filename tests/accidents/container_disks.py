"""A container whose disks are changed in every way, and new containers beside it."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile

from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import FIRST_ID, LXC_DIR, ContainerStorage
from agent.guest_model.lxc.state import DiskState
from agent.guests.container import attachment
from agent.guests.container.renaming import read_unfinished_rename
from agent.guests.templates.store import STORE_DIR, TemplateStore
from agent.node.storage import Directory
from agent.storage import registry
from tests.accidents import BTRFS
from tests.accidents.containers import create_container
from tests.accidents.node import Node
from tests.foreign_guests import make_tar

STORAGE, TEMPLATE = "container-files", "accidents"
FILES = {"etc/hosts": b"", "content": b"shipped", "srv/content": b"shipped"}
PROXMOX_CONFIG = b"rootfs: tank:disk,size=64M\n"
# These commands run more programs than others.
PROGRAMS = 16


class ContainerDisks:
    """texts: what the disks say that somebody wants; folder: for a storage of raw files."""

    def __init__(self, node: Node, storage: ContainerStorage, folder: Path, pool: str = "local"):
        self.node, self.name, self.pools = node, "store", (pool, STORAGE)
        registry.save(STORAGE, Directory(path=folder), "")
        create_container(self.name, storage)
        self.texts: set[str] = set()
        self.write(self.disks()[0])
        STORE_DIR.mkdir(parents=True, exist_ok=True)
        (STORE_DIR / "new").write_bytes(make_tar(FILES))
        TemplateStore().keep(TEMPLATE, ".tar", STORE_DIR / "new")

    def steps(self) -> Sequence[Callable[[], object]]:
        disks = (self.add, self.resize, self.move, self.detach_or_delete, self.attach)
        others = (self.create, self.import_archive, self.clone)
        return *disks, self.roll_back, self.delete_snapshot, self.rename, self.change, *others

    def slipway(self, *words: str, programs: int = PROGRAMS) -> bool:
        return self.node.slipway("container", *words, programs=programs)

    def disks(self, name: str = "") -> Sequence[DiskState]:
        """Nothing is mounted after a power cut."""
        name = name or self.name
        folder = LXC_DIR / name
        on_btrfs = Path(BTRFS).glob(f"container-{name}/srv")
        for place in (*folder.glob("rootfs/srv"), *on_btrfs, *folder.glob("*")):
            if place.is_mount() and run(["findmnt", "--types", "ext4", place], check=False).stdout:
                run(["umount", place])
        attachment.release_disks(name, query.read_container(name).record)
        return query.list_disks(query.read_container(name))

    @contextmanager
    def open(self, disk: DiskState) -> Iterator[Path]:
        run_plan(disk.plan_open())
        yield disk.path
        run_plan(disk.plan_close())

    def read(self, disk: DiskState, file: str = "content") -> str:
        with self.open(disk) as path:
            return (path / file).read_text() if (path / file).exists() else ""

    def read_all(self, name: str = "", file: str = "content") -> set[str]:
        return {self.read(disk, file) for disk in self.disks(name) if disk.disk.path}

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
        pool = self.node.chance.choice(self.pools)
        self.slipway("disk", "move", self.name, self.any(), pool, "--delete-snapshots")

    def detach_or_delete(self) -> None:
        """A person gives up a volume by detaching it, and deletes any detached disk."""
        disk = self.node.chance.choice(self.disks())
        if disk.disk.path not in ("", "/"):
            self.texts.discard(self.read(disk))
        self.slipway("disk", "detach" if disk.disk.path else "delete", self.name, str(disk.disk))

    def attach(self) -> None:
        for disk in [each for each in self.disks() if not each.disk.path][:1]:
            path = f"/{self.node.name('data')}"
            self.slipway("disk", "attach", self.name, str(disk.disk), path)

    def write_version(self, version: str) -> None:
        for disk in (each for each in self.disks() if each.disk.path):
            with self.open(disk) as path:
                (path / "version").write_text(version)

    def roll_back(self) -> None:
        """A snapshot that is listed is complete. An interrupted rollback is repeated."""
        label = self.node.name("s")
        self.write_version(label)
        done = self.slipway("snapshot", self.name, label, programs=3)
        if done or label in self.disks()[0].snapshots:
            self.write_version("broken")
            if not self.slipway("rollback", self.name, label, programs=6):
                self.node.surely("container", "rollback", self.name, label)
            assert self.read_all(file="version") == {label}

    def delete_snapshot(self) -> None:
        for label in self.disks()[0].snapshots[:1]:
            self.slipway("snapshot", self.name, label, "--remove", programs=2)

    def create(self) -> None:
        new, pool = self.node.name("new"), self.node.chance.choice(self.pools)
        disks = ("--disk", "64M", "--storage", pool, "--volume", f"/srv:64M:{STORAGE}")
        done = self.slipway("create", new, "--template", TEMPLATE, *disks)
        self.verify_and_delete(new, done, {"shipped"})

    def import_archive(self) -> None:
        new, pool = self.node.name("new"), self.node.chance.choice(self.pools)
        with NamedTemporaryFile() as file:
            Path(file.name).write_bytes(make_tar({"./etc/vzdump/pct.conf": PROXMOX_CONFIG} | FILES))
            words = ("guest", "import", file.name, "--name", new, "--storage", pool)
            done = self.node.slipway(*words, programs=PROGRAMS)
        self.verify_and_delete(new, done, {"shipped"})

    def clone(self) -> None:
        new = self.node.name("new")
        self.verify_and_delete(new, self.slipway("clone", self.name, new), self.texts)

    def verify_and_delete(self, name: str, done: bool, texts: set[str]) -> None:
        """A container with a configuration is complete. Any other can be deleted."""
        if done or query.read_configuration(name):
            assert texts <= self.read_all(name), name
        if name in query.list_containers():
            disks = self.disks(name)
            self.node.surely("container", "delete", name)
            assert not any(query.has_disk(x.name, x.disk.storage) for x in disks), name

    def rename(self) -> None:
        """An interrupted rename is repeated."""
        new = self.node.name("store")
        self.slipway("rename", self.name, new)
        if read_unfinished_rename(self.name):
            self.node.surely("container", "rename", self.name, new)
        if new in query.list_containers():
            self.name = new

    def change(self) -> None:
        rate = str(self.node.chance.randrange(3))
        for words in (
            ("set", self.name, "--tags", self.node.name("tag")),
            ("nic", "set", self.name, "net0", "--rate", rate, "--ip", "dhcp"),
            ("nic", "add", self.name),
            ("nic", "remove", self.name, "net1"),
            ("template", self.name, *self.node.chance.choice(((), ("--undo",)))),
        ):
            self.slipway(*words, programs=3)
            self.disks()

    def check(self) -> None:
        assert self.texts <= self.read_all()

    def end(self) -> None:
        self.node.surely("container", "delete", self.name)
        registry.delete_storage_config(STORAGE)
        TemplateStore().remove(TEMPLATE)
