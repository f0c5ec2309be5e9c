"""Virtual machines, which are off, and storages with their disks."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import NamedTemporaryFile

from agent.core.process import run
from agent.guest_model.disk_locations import list_vm_disks
from agent.node import hypervisor
from tests.accidents.guests import Guest, Guests
from tests.accidents.node import Node
from tests.foreign_guests import make_vma

IMAGES = Path("/var/lib/libvirt/images")
MACHINE = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>64</memory>
<os><type arch='x86_64' machine='q35'>hvm</type></os>
<devices><disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
<source file='{disk}'/><target dev='vda'/></disk></devices></domain>"""


class Machines(Guests):
    """Two machines, and storages with more. A storage is a folder that says its name.

    images: where the node restores disks to.
    """

    SAVED = "vm/{}/*Z/vmconfig.copy.xml"

    def __init__(self, node: Node, storages: Path, images: Path = IMAGES) -> None:
        super().__init__(node)
        self.images = images
        self.folder = storages
        self.storages: set[str] = set()
        for name in ("db", "shop"):
            self.make(name)

    def make(self, name: str, folder: Path | None = None) -> None:
        disk = (folder or self.images) / f"{name}-vda.qcow2"
        run(["qemu-img", "create", "-q", "-f", "qcow2", disk, "1M"])
        run(["virsh", "define", "/dev/stdin"], input=MACHINE.format(name=name, disk=disk))
        self.guests[name] = Guest({""})
        self.go_on(name)

    def disk(self, name: str) -> Path:
        """Where its definition says that it is."""
        xml = next(each.xml for each in hypervisor.list_domain_definitions() if each.name == name)
        return next(Path(disk.place) for disk in list_vm_disks(xml, {}))

    def read(self, name: str) -> str:
        """Its file has nothing else that looks like it, and is not compressed."""
        return re.findall(rb"content: (\w+)", self.disk(name).read_bytes())[-1].decode()

    def put(self, name: str, text: str) -> None:
        with NamedTemporaryFile("w") as block:
            block.write(f"content: {text}".ljust(512, "\0"))
            block.flush()
            write = f"write -q -s {block.name} 0 512"
            run(["qemu-io", "-f", "qcow2", "-c", write, self.disk(name)])

    def give_up(self, name: str) -> None:
        if name in self.guests:
            self.disk(name).unlink()
        run(["virsh", "undefine", name], check=False)
        for folder in (self.images, *(self.folder / storage for storage in self.storages)):
            (folder / f"{name}-vda.qcow2").unlink(missing_ok=True)

    def steps(self) -> Sequence[Callable[[], object]]:
        others = (self.add_storage, self.remove_storage, self.import_vm, self.change_nic)
        return (*super().steps(), *others, self.create, self.change, self.rename, self.delete)

    def list_names(self) -> set[str]:
        return {each.name for each in hypervisor.list_vms()}

    def create(self) -> None:
        """A VM of the same name stays as it is, and a VM that exists afterwards is complete."""
        name = self.node.chance.choice([self.any()[0], self.node.name("vm")])
        words = ("--no-kvm", "--memory", "64M", "--disk", "1M", "--bridge", "vmbr0")
        done = self.node.slipway("vm", "create", name, *words)
        assert not (done and name in self.guests)
        if name not in self.guests and (done or name in self.list_names()):
            self.guests[name] = Guest({""})
            self.go_on(name)

    def change(self) -> None:
        memory, tag = self.node.chance.choice((64, 96, 128)), self.node.name("tag")
        name = self.any()[0]
        if self.node.slipway("vm", "set", name, "--memory", f"{memory}M", "--tags", tag):
            assert f'"{tag}"' in hypervisor.read_definition(name)

    def change_nic(self) -> None:
        name = self.any()[0]
        choices = (("add", name), ("set", name, "net0", "--rate", "5"), ("remove", name, "net0"))
        self.node.slipway("vm", "nic", *self.node.chance.choice(choices))

    def rename(self) -> None:
        """The VM has exactly one of the two names afterwards. Restores would share its volume."""
        old, new = self.any()[0], self.node.name("vm")
        if old not in self.saved:
            done = self.node.slipway("vm", "rename", old, new)
            (name,) = self.list_names() & {old, new}
            assert name == new or not done
            self.guests[name] = self.guests.pop(old)

    def delete(self) -> None:
        """A protected VM stays. Any other either is gone, or still has its data."""
        name, is_protected = self.any()[0], self.node.chance.random() < 0.3
        if len(self.guests) > 2:
            disk = self.disk(name)
            self.node.surely("vm", "set", name, "--protected" if is_protected else "--no-protected")
            done = self.node.slipway("vm", "delete", name)
            assert not (done and (is_protected or name in self.list_names()))
            if not is_protected and name not in self.list_names():
                disk.unlink(missing_ok=True)
                del self.guests[name]

    def import_vm(self) -> None:
        """An existing VM stays as it is, and a new one is defined only with all its data."""
        if not self.storages:
            self.add_storage()
            return
        chance, text = self.node.chance, self.node.name("imported")
        name = chance.choice([self.any()[0], self.node.name("vm"), self.node.name("vm")])
        disk = f"content: {text}".encode().ljust(1 << 20, b"\0")
        backup = make_vma("memory: 64\nvirtio0: disk", {"drive-virtio0": disk})
        is_cut = chance.random() < 0.25
        with NamedTemporaryFile() as file:
            Path(file.name).write_bytes(backup[:-1] if is_cut else backup)
            options = ("--name", name, "--storage", chance.choice(sorted(self.storages)))
            done = self.node.slipway("guest", "import", file.name, *options)
        assert not (done and (is_cut or name in self.guests)), name
        if name not in self.guests:
            if hypervisor.read_definition(name):
                assert not is_cut and (not done or self.read(name) == text), name
            if done:
                self.guests[name] = Guest({text})
            else:
                self.give_up(name)

    def add_storage(self) -> None:
        """One that is there already stays as it is."""
        name = self.node.chance.choice([*sorted(self.storages), self.node.name("storage")])
        folder = self.folder / name
        folder.mkdir(exist_ok=True)
        (folder / "content").write_text(name)
        done = self.node.slipway("storage", "create", "directory", name, "--path", str(folder))
        assert not (done and name in self.storages)
        if done:
            self.storages.add(name)
            self.make(self.node.name("vm"), folder)

    def remove_storage(self) -> None:
        """Not while a machine has its disk there."""
        if self.storages:
            name = self.node.chance.choice(sorted(self.storages))
            needed = any(self.disk(each).parent == self.folder / name for each in self.guests)
            done = self.node.slipway("storage", "delete", name)
            assert not (done and needed), name
            if not needed:
                self.storages.remove(name)

    def check(self) -> None:
        super().check()
        for folder in self.folder.iterdir():
            assert (folder / "content").read_text() == folder.name
        pools = hypervisor.read_pool_states()
        assert all(pools.get(name) for name in self.storages), pools
