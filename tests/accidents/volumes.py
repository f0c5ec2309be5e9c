"""Stopped VMs whose disks are added, moved, snapshotted, rolled back, cloned and deleted."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from agent.core.process import run
from agent.guest_model.disks import list_disks
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import read_volume_record
from agent.node import hypervisor
from tests.accidents.machines import MACHINE
from tests.accidents.node import Node

STORAGES = ("volumes-a", "volumes-b")
MAX_VMS = 3


@dataclass
class Contents:
    """The byte patterns that a VM must have.

    first: those that vda may have; others: one for each further disk, attached or not;
    snapshots: vda's pattern in each snapshot.
    """

    first: set[int]
    others: set[int] = field(default_factory=set)
    snapshots: dict[str, int] = field(default_factory=dict)


def read(path: str) -> int:
    output = run(["qemu-io", "-r", "-f", "qcow2", "-c", "read -v 0 1", path]).stdout
    return int(output.split()[1], 16)


class Volumes:
    """One VM at first, on two storages below `folder`."""

    def __init__(self, node: Node, folder: Path) -> None:
        self.node, self.folder, self.pattern = node, folder, 0
        for name in STORAGES:
            node.surely("storage", "create", "directory", name, "--path", str(folder / name))
        disk = folder / STORAGES[0] / "files.qcow2"
        run(["qemu-img", "create", "-q", "-f", "qcow2", disk, "1M"])
        run(["virsh", "define", "/dev/stdin"], input=MACHINE.format(name="files", disk=disk))
        self.guests = {"files": Contents({self.fill(str(disk))})}

    def fill(self, path: str) -> int:
        self.pattern = self.pattern % 255 + 1
        run(["qemu-io", "-f", "qcow2", "-c", f"write -P {self.pattern} 0 512", path])
        return self.pattern

    def vm(self, name: str) -> Vm:
        return Vm(hypervisor.read_definition(name) or "")

    def disks(self, name: str) -> dict[str, str]:
        return {disk.target: disk.source.path for disk in list_disks(self.vm(name))}

    def detached(self, name: str) -> list[str]:
        """A deletion that was interrupted leaves the record of a missing file."""
        paths = (each.path for each in read_volume_record(self.vm(name)).detached)
        return [x for x in paths if Path(x).exists() and x not in self.disks(name).values()]

    def any(self) -> tuple[str, Contents]:
        name = self.node.chance.choice(sorted(self.guests))
        return name, self.guests[name]

    def slipway(self, words: str) -> bool:
        return self.node.slipway("vm", *words.split())

    def steps(self) -> Sequence[Callable[[], object]]:
        disks = (self.add, self.resize, self.move, self.detach, self.attach, self.delete)
        vms = (self.clone, self.clone_linked, self.delete_vm)
        return (self.write, *disks, self.snapshot, self.rollback, self.forget, *vms)

    def write(self) -> None:
        name, contents = self.any()
        contents.first = {self.fill(self.disks(name)["vda"])}

    def add(self) -> None:
        name, contents = self.any()
        before = self.disks(name)
        if len(before) < 3:
            self.slipway(f"disk add {name} 1M")
            contents.others |= {
                self.fill(x) for t, x in self.disks(name).items() if t not in before
            }

    def any_disk(self, name: str) -> str:
        return self.node.chance.choice(sorted(self.disks(name)))

    def resize(self) -> None:
        name, _ = self.any()
        self.slipway(f"disk resize {name} {self.any_disk(name)} +1M")

    def move(self) -> None:
        name, storage = self.any()[0], self.node.chance.choice(STORAGES)
        self.slipway(f"disk move {name} {self.any_disk(name)} {storage}")

    def detach(self) -> None:
        name, _ = self.any()
        if (target := self.any_disk(name)) != "vda":
            self.slipway(f"disk detach {name} {target}")

    def attach(self) -> None:
        name, _ = self.any()
        for path in self.detached(name)[:1]:
            self.slipway(f"disk attach {name} {Path(path).relative_to(self.folder)}")

    def delete(self) -> None:
        name, contents = self.any()
        for path in self.detached(name)[:1]:
            pattern = read(path)
            self.slipway(f"disk delete {name} {Path(path).relative_to(self.folder)}")
            if not Path(path).exists():
                contents.others.discard(pattern)

    def snapshot(self) -> None:
        (name, contents), label = self.any(), self.node.name("s")
        if self.slipway(f"snapshot {name} {label}"):
            contents.snapshots[label] = read(self.disks(name)["vda"])

    def rollback(self) -> None:
        name, contents = self.any()
        if contents.snapshots:
            label = self.node.chance.choice(sorted(contents.snapshots))
            back = {contents.snapshots[label]}
            done = self.slipway(f"rollback {name} {label}")
            contents.first = back if done else contents.first | back

    def forget(self) -> None:
        """This also deletes incomplete snapshots."""
        name, contents = self.any()
        if snapshots := read_volume_record(self.vm(name)).snapshots:
            label = self.node.chance.choice(snapshots).name
            contents.snapshots.pop(label, None)
            self.slipway(f"snapshot {name} {label} --remove")

    def clone(self) -> None:
        if len(self.guests) < MAX_VMS:
            self.clone_from(self.any()[0])

    def clone_from(self, name: str, options: str = "") -> str:
        """Return the clone's name, or "". A clone that exists is complete, even after a failure."""
        new = self.node.name("clone")
        first, *others = map(read, self.disks(name).values())
        self.slipway(f"clone {name} {new} {options}")
        if not hypervisor.read_definition(new):
            return ""
        self.guests[new] = Contents({first}, set(others))
        return new

    def clone_linked(self) -> None:
        """A template stays as it is until its clone has been made independent."""
        name, _ = self.any()
        if len(self.guests) >= MAX_VMS:
            return
        if self.slipway(f"template {name}") and (new := self.clone_from(name, "--linked")):
            for words in (f"delete {name}", f"disk move {name} vda {STORAGES[1]}"):
                assert not self.slipway(words), words
            self.check()
            for target in self.disks(new):
                if not self.slipway(f"disk move {new} {target} {STORAGES[0]}"):
                    self.check()
                    self.node.surely("vm", "disk", "move", new, target, STORAGES[1])
        self.node.surely("vm", "template", name, "--undo")

    def delete_vm(self) -> None:
        """A VM that is still defined afterwards has all its data, and the others keep theirs."""
        name, _ = self.any()
        if len(self.guests) > 1:
            self.slipway(f"delete {name}")
            if not hypervisor.read_definition(name):
                del self.guests[name]

    def check(self) -> None:
        for name, contents in self.guests.items():
            disks, record = self.disks(name), read_volume_record(self.vm(name))
            assert read(disks.pop("vda")) in contents.first, name
            assert contents.others <= set(map(read, (*disks.values(), *self.detached(name)))), name
            complete = [each for each in record.snapshots if each.complete]
            assert contents.snapshots.keys() <= {each.name for each in complete}, name
            for each in complete:
                assert Path(each.state.volume.path).exists(), (name, each.name)
                for disk in each.disks:
                    assert each.label in run(["qemu-img", "snapshot", "-l", disk.path]).stdout

    def end(self) -> None:
        """Remove the VMs and the storages."""
        for name in self.guests:
            run(["virsh", "undefine", name])
        for name in STORAGES:
            self.node.surely("storage", "delete", name)
