"""Small guests with known data."""

from agent.guest_model.disks import list_disks
from agent.guest_model.lxc import query
from agent.guest_model.vm import Vm
from agent.node import config
from agent.storage.volumes.query import read_storages
from tests.kernel.contents import Blocks, Files
from tests.kernel.node import sh, slipway
from tests.unit.agent.own_node import define

DATA = {0: 1, 5: 2, 7: 3}
CHECKSUM = "cd {}/srv; stat --format='%n %u %g %a %h' *; md5sum *"


def find_disks(name):
    disks = list_disks(Vm(sh(f"virsh dumpxml {name}")))
    return [read_storages().find_volume(disk.source) for disk in disks]


def find_root(name):
    return query.list_disks(query.read_container(name))[0].volume


class Vms:
    kind, disk = "vm", "vda"

    def create(self, name, storage):
        define(name)
        slipway(f"vm disk add {name} 8M --storage {storage}")
        Blocks().write(find_disks(name)[0], DATA)

    def check(self, name, storage):
        for volume in find_disks(name):
            assert (volume.storage, volume.inspect().size) == (storage, Blocks.SIZE)
            Blocks().check(volume, DATA)


class Containers:
    kind, disk = "container", "rootfs"

    def create(self, name, storage):
        slipway(f"container create {name} --template tiny --disk 64M --storage {storage}")
        with Files().opened(find_root(name)) as path:
            sh(f"cd {path}/srv; seq 200000 >data; ln data link; chown 1000000007:1000000008 data")
            self.checksum = sh(CHECKSUM.format(path))

    def check(self, name, storage):
        (disk,) = query.read_container(name).record.disks
        assert query.find_storage_name(config.load(), disk.storage) == storage
        with Files().opened(find_root(name)) as path:
            assert sh(CHECKSUM.format(path)) == self.checksum
