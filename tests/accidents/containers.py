"""Containers on each kind of storage."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.guest_model.lxc import config
from agent.guest_model.lxc.model import (
    FIRST_ID,
    LXC_DIR,
    METADATA_FILE,
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
    rootfs_dir,
)
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from tests.accidents.guests import Guest, Guests
from tests.accidents.node import Node

DISK_BYTES = 64 << 20


def create_container(name: str, storage: GuestStorage) -> None:
    """Create a container with an empty disk."""
    volumes = ContainerVolumes(storage)
    run_plan((*volumes[name].plan_allocate(DISK_BYTES), *volumes[name].plan_close()))
    network = ContainerNetwork("vmbr0", "00:16:3e:00:00:01")
    record = ContainerMetadata(storage=storage, disk_bytes=DISK_BYTES, template="debian")
    folder = LXC_DIR / name
    folder.mkdir(exist_ok=True)
    (folder / METADATA_FILE).write_text(record.model_dump_json())
    container = ContainerSpec(name, network, memory_bytes=512 << 20, cores=1)
    (folder / "config").write_text(config.render_config(container, volumes[name].lxc_source))


class Containers(Guests):
    """Two containers, and more."""

    SAVED = "container/{}/*Z/root.tar.zst"

    def __init__(self, node: Node, storage: GuestStorage) -> None:
        super().__init__(node)
        self.storage, self.volumes = storage, ContainerVolumes(storage)
        if isinstance(storage, LvmThin):
            node.restarted = self.start_again
        for name in ("mail", "web"):
            self.make(name)

    def make(self, name: str) -> None:
        create_container(name, self.storage)
        self.guests[name] = Guest({""})
        self.go_on(name)

    @contextmanager
    def disk(self, name: str, label: str = "") -> Iterator[Path]:
        """The files of a disk or of its snapshot; of what an interrupted rollback has set aside
        where there is no disk.
        """
        with TemporaryDirectory() as place, ExitStack() as after:
            match self.storage:
                case Directory(path=path):
                    disk = path / f"container-{name}{label and '.'}{label}"
                    yield disk if disk.exists() else disk.with_name(f"{disk.name}+old")
                case LvmThin(volume_group=group):
                    disk = Path(f"/dev/{group}/container-{name}{label and '.'}{label}")
                    if label:
                        run(["lvchange", "--activate", "y", "--ignoreactivationskip", disk])
                        after.callback(run, ["lvchange", "--activate", "n", disk])
                    there = disk if disk.exists() else disk.with_name(f"{disk.name}+old")
                    run(["mount", *(["-o", "ro,noload"] if label else []), there, place])
                    after.callback(run, ["umount", place])
                    yield Path(place)
                case _:
                    snapshot = Path(".zfs/snapshot", label) if label else Path()
                    yield rootfs_dir(name) / snapshot

    def read(self, name: str, label: str = "") -> str:
        with self.disk(name, label) as disk:
            return (disk / "content").read_text()

    def put(self, name: str, text: str) -> None:
        with self.disk(name) as disk:
            os.chown(disk, FIRST_ID, FIRST_ID)
            (disk / "content").write_text(text)

    def give_up(self, name: str) -> None:
        """What was cut off can be ended."""
        done = self.node.slipway("container", "delete", name)
        if not done and (LXC_DIR / name / METADATA_FILE).exists():
            self.end(name)

    def end(self, name: str) -> None:
        self.node.surely("container", "delete", name)

    def start_again(self) -> None:
        """Nothing is mounted after a power cut."""
        for place in LXC_DIR.glob("*/rootfs"):
            while place.is_mount():
                run(["umount", "--recursive", place])

    def steps(self) -> Sequence[Callable[[], object]]:
        return (*super().steps(), self.snapshot, self.rollback, self.clone)

    def write(self) -> None:
        """Nothing runs after an interrupted rollback."""
        name, _ = self.any()
        if run(self.volumes[name].identity_argv, check=False).status == 0:
            self.go_on(name)

    def snapshot(self) -> None:
        name, guest = self.any()
        label = self.node.name("s")
        if len(guest.texts) == 1 and self.node.slipway("container", "snapshot", name, label):
            guest.snapshots[label] = next(iter(guest.texts))

    def rollback(self) -> None:
        name, guest = self.any()
        label = self.node.chance.choice([*guest.snapshots] or ["none"])
        done = self.node.slipway("container", "rollback", name, label)
        if label in guest.snapshots:
            back = {guest.snapshots[label]}
            guest.texts = back if done else guest.texts | back

    def clone(self) -> None:
        name, guest = self.any()
        new = self.node.name("c")
        if len(guest.texts) == 1 and len(self.guests) < 5:
            # On ZFS the source would have to outlive it.
            linked = () if isinstance(self.storage, Zfs) else ("--linked",)
            if self.node.slipway("container", "clone", name, new, *linked):
                self.guests[new] = Guest(set(guest.texts))
            else:
                self.give_up(new)

    def check(self) -> None:
        super().check()
        for name, guest in self.guests.items():
            for label, text in guest.snapshots.items():
                assert self.read(name, label) == text, (name, label)
