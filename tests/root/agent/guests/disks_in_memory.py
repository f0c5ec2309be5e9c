"""A node's disks of containers on btrfs, LVM and ZFS, in memory, for Slipway's own commands.

It stands in for the executor of programs. What is in files is in files.
"""

from __future__ import annotations

import json
import os
import shutil
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path

from agent.core import process
from agent.core.executors import Invocation, Outcome
from agent.guest_model.lxc.model import LXC_DIR
from agent.node import config
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from tests.accidents import BTRFS

# Where disks are subvolumes, volumes and datasets.
POOL, DATASET = "/dev/pool", "tank"

STORAGES = {
    "btrfs": Directory(path=Path(BTRFS)),
    "lvm": LvmThin(volume_group="pool", thin_pool="data"),
    "zfs": Zfs(dataset=DATASET),
}
SETTINGS = """fqdn = "node1.example.org"
[storage]
{}
[boot]
esps = []
kernel_parameters = []
"""


@dataclass
class Disk:
    """A disk or a snapshot. text: its files; number: no other ever has it; mark: tag, property;
    origin: the snapshot below a clone of ZFS.
    """

    text: str
    number: int
    mark: str = ""
    origin: str = ""


class Failed(Exception):
    """A program ends with status 1."""


@dataclass
class Disks:
    """disks: by folder, by volume below /dev/pool, or by dataset; states: of containers, by their
    names; mounted: disks by their places.
    """

    disks: dict[str, Disk]
    states: dict[str, str] = field(default_factory=dict)
    mounted: dict[str, str] = field(default_factory=dict)
    numbers: count[int] = field(default_factory=count)

    def __call__(self, call: Invocation) -> Outcome:
        try:
            output = self.do(*call.argv, given=(call.input or b"").decode()) or ""
        except Failed as error:
            return 1, b"", str(error).encode()
        self.show()
        return 0, output.encode(), b""

    def show(self) -> None:
        """Subvolumes are seen as folders, too."""
        there = {f"{BTRFS}/{name}" for name in os.listdir(BTRFS)}
        wanted = {name for name in self.disks if name.startswith(BTRFS)}
        for name in there - wanted:
            Path(name).rmdir()
        for name in wanted - there:
            Path(name).mkdir()

    def add(self, name: str, text: str = "", mark: str = "") -> Disk:
        if name in self.disks:
            raise Failed(f"{name} exists")
        self.disks[name] = Disk(text, next(self.numbers), mark)
        return self.disks[name]

    def get(self, name: str) -> Disk:
        if name not in self.disks:
            raise Failed(f"{name} does not exist")
        return self.disks[name]

    def rename(self, old: str, new: str) -> None:
        if new in self.disks:
            raise Failed(f"{new} exists")
        self.get(old)
        self.disks[new] = self.disks.pop(old)

    def delete(self, *names: str) -> None:
        for name in names:
            self.get(name)
        for name in names:
            if name in self.mounted.values():
                raise Failed(f"{name} is in use")
            del self.disks[name]

    def at(self, path: str) -> Disk:
        """The disk whose files are in this folder."""
        path = path.removesuffix("/.")
        if path in self.disks or path in self.mounted:
            return self.get(self.mounted.get(path, path))
        container = Path(path).relative_to(LXC_DIR).parts[0]
        label = f"@{Path(path).name}" if "/.zfs/snapshot/" in path else ""
        return self.get(f"{DATASET}/container-{container}{label}")

    def do(self, *words: str, given: str = "") -> str | None:
        """Run a program; gives what it says. Raises Failed."""
        match words:
            case ("lxc-info", "--name", name, *_):
                return self.states.get(name, "STOPPED")
            case ("lxc-ls", "--active", "--fancy", *_):
                rows = (f"{name} {x} - -" for name, x in self.states.items() if x != "STOPPED")
                return "\n".join(("NAME STATE IPV4 IPV6", *rows))
            case ("lxc-start", "--name", name, *_):
                if not any(disk.endswith(f"/container-{name}") for disk in self.disks):
                    raise Failed(f"{name} has no disk")
                self.states[name] = "RUNNING"
            case ("btrfs" | "mv" | "stat", *_):
                return self._btrfs(words)
            case ("lvcreate" | "lvremove" | "lvrename" | "lvs" | "mkfs.ext4" | "dd", *_):
                return self._lvm(words)
            case ("zfs", *_):
                return self._zfs(words[1:])
            case ("mount", device, place):
                if place in self.mounted:
                    raise Failed(f"{place} is mounted")
                self.get(device)
                self.mounted[place] = device
            case ("umount", place):
                if not self.mounted.pop(place, ""):
                    raise Failed(f"{place} is not mounted")
            case ("cp", *_, source, target):
                self.at(target).text = self.at(source).text
            case ("tar", "--create", *_, "--file", archive, "--directory", place, "."):
                Path(archive).write_text(self.at(place).text)
            case ("sh", "-c", _, "sh", archive, place, *_):
                self.at(place).text = Path(archive).read_text()
            case ("chown", *_, place):
                self.at(place)
            case ("findmnt", "--fstab", *_):
                pass
            case ("tune2fs" | "unshare" | "systemctl" | "sync" | "slipway", *_):
                pass
            case _:
                self._files(words, given)
        return None

    def _files(self, words: tuple[str, ...], given: str) -> None:
        path = Path(words[-1])
        match words[0]:
            case "mkdir":
                if path.exists():
                    raise Failed(f"{path} exists")
                path.mkdir()
            case "install" if "--directory" in words:
                path.mkdir(parents=True, exist_ok=True)
            case "install":
                path.write_text(given)
            case "rmdir":
                if not path.exists() or any(path.iterdir()):
                    raise Failed(f"{path} is not there or not empty")
                path.rmdir()
            case "rm":
                shutil.rmtree(path, ignore_errors=True)
            case "find":
                for old in Path(words[1]).glob(words[words.index("-name") + 1]):
                    shutil.rmtree(old)
            case _:
                raise AssertionError(words)

    def _btrfs(self, words: tuple[str, ...]) -> str | None:
        match words:
            case ("btrfs", "subvolume", "create", new):
                self.add(new)
            case ("btrfs", "subvolume", "snapshot", *_, old, new):
                self.add(new, self.get(old).text)
            case ("btrfs", "subvolume", "delete", *names):
                self.delete(*names)
            case ("btrfs", "subvolume", "show", name):
                return f"Name: {name} UUID: {self.get(name).number}"
            case ("mv", "--no-target-directory", old, new) if old in self.disks:
                self.rename(old, new)
            case ("mv", "--no-target-directory", old, new):
                Path(old).rename(new)
            case ("stat", _, path):
                self.get(path)
        return None

    def _lvm(self, words: tuple[str, ...]) -> str | None:
        def path(name: str) -> str:
            return f"/dev/{name}"

        match words:
            case ("lvcreate", *_):
                mark = words[words.index("--addtag") + 1] if "--addtag" in words else ""
                origin = self.get(path(words[-1])).text if "--snapshot" in words else ""
                self.add(f"{POOL}/{words[words.index('--name') + 1]}", origin, mark)
            case ("lvremove", "--yes", *names):
                self.delete(*map(path, names))
            case ("lvrename", group, old, new):
                self.rename(path(f"{group}/{old}"), path(f"{group}/{new}"))
            case ("lvs", "--reportformat", *_):
                found = sorted(self.disks.items(), key=lambda each: each[1].number)
                rows = [{"lv_name": Path(name).name} for name, _ in found]
                return json.dumps({"report": [{"lv": rows}]})
            case ("lvs", "--noheadings", "--options", "lv_tags", name):
                return self.get(path(name)).mark
            case ("lvs", "--noheadings", "--options", "lv_size", *_):
                return str(1 << 40)
            case ("lvs", *_, name):
                return f"number-{self.get(path(name)).number}"
            case ("mkfs.ext4", *_, name):
                self.get(name).text = ""
            case ("dd", source, target, *_):
                self.get(target[3:]).text = self.get(source[3:]).text
        return None

    def _zfs(self, words: tuple[str, ...]) -> str | None:
        name = words[-1]
        match words[0]:
            case "create" | "snapshot" | "clone":
                origin = {"create": "", "snapshot": name.partition("@")[0], "clone": words[-2]}
                source = origin[words[0]]
                mark = next(
                    (w.partition("=")[2] for w in words if w.startswith("slipway:run=")), ""
                )
                made = self.add(name, self.get(source).text if source else "", mark)
                made.origin = source if words[0] == "clone" else ""
            case "destroy":
                self.get(name)
                below = self.snapshots(name)
                if below and "-r" not in words:
                    raise Failed(f"{name} has snapshots")
                self.delete(name, *below)
            case "rename":
                for each in (words[1], *self.snapshots(words[1])):
                    self.rename(each, each.replace(words[1], name))
            case "promote":
                self._promote(name)
            case "rollback":
                self.get(name.partition("@")[0]).text = self.get(name).text
            case "list" if "snapshot" in words:
                return self._list(name, words)
            case "get":
                return self._get(name, words)
            case "list" | "set" | "unmount":
                self.get(name)
        return None

    def snapshots(self, dataset: str) -> list[str]:
        """Those of a dataset, oldest first."""
        found = [name for name in self.disks if name.startswith(f"{dataset}@")]
        return sorted(found, key=lambda name: self.disks[name].number)

    def _promote(self, dataset: str) -> None:
        """What the dataset has been cloned from becomes its own, with all that is older."""
        origin = self.get(dataset).origin
        if not origin:
            raise Failed(f"{dataset} is no clone")
        parent, newest = origin.partition("@")[0], self.get(origin).number
        for each in self.snapshots(parent):
            if self.disks[each].number <= newest:
                self.rename(each, each.replace(parent, dataset))
        self.get(dataset).origin = ""

    def _list(self, dataset: str, words: tuple[str, ...]) -> str:
        found = self.snapshots(dataset)
        if words[-3:-1] == ("-d", "2"):
            found += [name for name in self.disks if name.startswith(f"{dataset}/") and "@" in name]
        if "name,guid" in words:
            return "\n".join(f"{each}\t{self.disks[each].number}" for each in reversed(found))
        return "\n".join(found)

    def _get(self, name: str, words: tuple[str, ...]) -> str:
        disk = self.get(name)
        if "type,written" in words:
            newest = self.snapshots(name)[-1:]
            written = 0 if newest and self.disks[newest[0]].text == disk.text else 4096
            return f"filesystem\n{written}"
        if "local" in words:
            return ""
        return f"number-{disk.number}" if "guid" in words else disk.mark or "-"


def new_node(storage: GuestStorage) -> Disks:
    """From now on the node has no container, and this storage."""
    for folder in (LXC_DIR, Path(BTRFS)):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
    values = storage.model_dump(mode="json").items()
    lines = "\n".join(f"{name} = {json.dumps(value)}" for name, value in values)
    config.PATH.write_text(SETTINGS.format(lines))
    disks = process.execute = Disks({})
    return disks
