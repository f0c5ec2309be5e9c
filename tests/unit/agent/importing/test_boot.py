"""A real system boots after it was imported from a VMA archive."""

from itertools import chain

import pytest

from agent.core.process import run
from agent.importing.operations import import_guest
from agent.importing.request import ImportRequest
from image.tryout.wait import wait_until
from tests.foreign_guests import make_vma_extents, make_vma_header, split_clusters
from tests.guest_image import DISK_BYTES, build_guest_image

CONFIG = b"""agent: 1
bios: ovmf
cpu: x86-64-v2-AES
machine: q35
memory: 512
meta: creation-qemu=9.0.2
name: real
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
ostype: l26
scsi0: tank:vm-100-disk-0
scsihw: virtio-scsi-single
serial0: socket
"""


@pytest.fixture(scope="session")
def image():
    """It is built before the node's fixture leaves the host's network."""
    return build_guest_image()


@pytest.mark.lab
@pytest.mark.matrix
def test_imported_vm_boots_and_its_nic_keeps_its_name(image, node, tmp_path):
    raw, backup = tmp_path / "raw", tmp_path / "backup.vma"
    run(["qemu-img", "convert", "-fqcow2", "-Oraw", image, raw])
    with raw.open("rb") as disk, backup.open("wb") as file:
        header = make_vma_header({"qemu-server.conf": CONFIG}, {"drive-scsi0": DISK_BYTES})
        file.writelines(chain([header], make_vma_extents(split_clusters(1, disk))))
    raw.unlink()
    import_guest(ImportRequest(file=backup))
    backup.unlink()
    # A host can offer a KVM that boots no kernel.
    xml = run(["virsh", "dumpxml", "real"]).stdout.replace("type='kvm'", "type='qemu'")
    run(["virsh", "define", "/dev/stdin"], input=xml)
    run(["virsh", "start", "real"])
    query = ["virsh", "domifaddr", "real", "--source", "agent"]
    nics = wait_until(
        lambda: run(query, check=False).stdout.strip() or None,
        900,
        "the guest agent",
        where="real",
        interval=5,
    )
    assert ["ens18", "bc:24:11:00:00:01"] in [line.split()[:2] for line in nics.splitlines()]
    # Other guests name the NIC by its bus, as enp6s18.
    devices = run(["virsh", "qemu-monitor-command", "real", "--hmp", "info pci"]).stdout
    assert "Bus 6, device 18, function 0: Ethernet" in " ".join(devices.split())
