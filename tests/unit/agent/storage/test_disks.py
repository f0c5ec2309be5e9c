"""Where a machine's disks are, and whether every node reaches them."""

from __future__ import annotations

from agent.guest_model.disk_locations import VmDisk, list_vm_disks
from agent.node.storage import Zfs
from agent.storage.model import Nfs, Storage
from tests.unit.agent.domain_xml import machine

STORAGES: dict[str, Storage] = {
    "local-zfs": Zfs(dataset="rpool/guests"),
    "nas": Nfs(server="192.0.2.9", export="/export/guests"),
}
DISKS = """
 <disk type='volume' device='disk'><source pool='local-zfs' volume='web'/><target dev='vda'/></disk>
 <disk type='block' device='disk'><source dev='/dev/zvol/rpool/guests/data'/>
  <target dev='vdb'/></disk>
 <disk type='file' device='disk'><source file='/var/lib/slipway/storages/nas/log.qcow2'/>
  <target dev='vdc'/></disk>
 <disk type='file' device='cdrom'><source file='/var/lib/libvirt/images/debian.iso'/>
  <target dev='sda'/></disk>
 <disk type='network' device='disk'><source protocol='rbd' name='pool/web'/>
  <target dev='vdd'/></disk>
 <disk type='file' device='cdrom'><target dev='sdb'/></disk>
"""


def test_every_disk_with_a_source() -> None:
    assert list_vm_disks(machine(DISKS), STORAGES) == (
        VmDisk("vda", "local-zfs/web", shared=False, dataset="rpool/guests/web"),
        VmDisk("sda", "/var/lib/libvirt/images/debian.iso", shared=False, disk=False),
        VmDisk("vdb", "/dev/zvol/rpool/guests/data", shared=False, dataset="rpool/guests/data"),
        VmDisk("vdc", "/var/lib/slipway/storages/nas/log.qcow2", shared=True),
        VmDisk("vdd", "pool/web", shared=True),
    )


def test_a_disk_is_named_with_its_place() -> None:
    assert str(VmDisk("vda", "local-zfs/web", shared=False)) == "vda (local-zfs/web)"
