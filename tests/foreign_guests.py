"""Writes guests in the formats of other systems, for the tests and the benchmark of the import."""

from __future__ import annotations

import hashlib
import io
import struct
import tarfile
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import BinaryIO

BLOCK, CLUSTER = 4096, 65536
ARCHIVE_UUID = bytes(range(16))
# A device's ID, a cluster's number, and its data.
Cluster = tuple[int, int, bytes]


def _sign(header: bytearray, offset: int) -> bytearray:
    header[offset : offset + 16] = hashlib.md5(header).digest()
    return header


def make_vma_header(files: Mapping[str, bytes], sizes: Mapping[str, int]) -> bytes:
    """Return the header of an archive. The devices get the IDs from 1."""
    header, blobs = bytearray(12288), bytearray(1)

    def add_blob(data: bytes) -> int:
        blobs.extend(struct.pack("<H", len(data)) + data)
        return len(blobs) - len(data) - 2

    for index, (name, content) in enumerate(files.items()):
        struct.pack_into(">I", header, 2044 + 4 * index, add_blob(f"{name}\0".encode()))
        struct.pack_into(">I", header, 3068 + 4 * index, add_blob(content))
    for index, (name, size) in enumerate(sizes.items(), 1):
        struct.pack_into(">I4xQ", header, 4096 + 32 * index, add_blob(f"{name}\0".encode()), size)
    header += blobs + bytes(-len(blobs) % 512)
    fields = (b"VMA\0", 1, ARCHIVE_UUID, 12288, len(blobs), len(header))
    struct.pack_into(">4sI16s24xIII", header, 0, *fields)
    return bytes(_sign(header, 32))


def make_vma_extents(clusters: Iterable[Cluster], per_extent: int = 59) -> Iterator[bytes]:
    """Yield the extents for clusters, in their order."""
    remaining = iter(clusters)
    while batch := list(islice(remaining, per_extent)):
        header, blocks = bytearray(512), []
        for index, (device, number, data) in enumerate(batch):
            mask = 0
            for bit in range(16 if data.strip(b"\0") else 0):
                block = data[bit * BLOCK : (bit + 1) * BLOCK].ljust(BLOCK, b"\0")
                if block != bytes(BLOCK):
                    mask |= 1 << bit
                    blocks.append(block)
            struct.pack_into(">HxBI", header, 40 + 8 * index, mask, device, number)
        struct.pack_into(">4s2xH16s", header, 0, b"VMAE", len(blocks), ARCHIVE_UUID)
        yield b"".join((_sign(header, 24), *blocks))


def split_clusters(device: int, stream: BinaryIO) -> Iterator[Cluster]:
    """Yield the clusters of a raw disk."""
    for number, data in enumerate(iter(lambda: stream.read(CLUSTER), b"")):
        yield device, number, b"" if data == bytes(len(data)) else data


def list_clusters(devices: Mapping[str, bytes]) -> list[Cluster]:
    """Return the clusters of all devices."""
    numbered = enumerate(devices.values(), 1)
    return [each for device, data in numbered for each in split_clusters(device, io.BytesIO(data))]


def make_vma(config: str, devices: Mapping[str, bytes]) -> bytes:
    """Return a small backup of a VM. Its clusters are in reverse order."""
    sizes = {name: len(data) for name, data in devices.items()}
    header = make_vma_header({"qemu-server.conf": config.encode()}, sizes)
    return header + b"".join(make_vma_extents(reversed(list_clusters(devices))))


def make_tar(files: Mapping[str, bytes]) -> bytes:
    """Return a tar archive."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return stream.getvalue()


def make_ovf_item(number: int, kind: int, **values: object) -> str:
    """Return a device of an OVF file."""
    pairs = {"InstanceID": number, "ResourceType": kind, **values}.items()
    return f"<Item>{''.join(f'<rasd:{key}>{x}</rasd:{key}>' for key, x in pairs)}</Item>\n"


def make_ovf(name: str, file: str = 'ovf:href="disk.vmdk"', hardware: str = "") -> str:
    """Return an OVF file with one disk of 1 MiB on a paravirtual SCSI controller."""
    items = (
        make_ovf_item(1, 3, VirtualQuantity=2),
        make_ovf_item(2, 4, VirtualQuantity=64, AllocationUnits="byte * 2^20"),
        make_ovf_item(3, 6, ResourceSubType="VirtualSCSI"),
        make_ovf_item(4, 17, HostResource="ovf:/disk/d1", Parent=3, AddressOnParent=1),
    )
    return f"""<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="urn:o" xmlns:rasd="urn:r">
<References><File ovf:id="f1" {file}/></References>
<DiskSection><Disk ovf:diskId="d1" ovf:fileRef="f1" ovf:capacity="1048576"/></DiskSection>
<VirtualSystem ovf:id="vm"><Name>{name}</Name>
<VirtualHardwareSection>
{"".join(items)}{hardware}</VirtualHardwareSection></VirtualSystem>
</Envelope>
"""


PROXMOX_VM = """\
#The shop%3A <b>& more</b>
agent: 1
args: -object secret,data=hunter2
boot: order=scsi0;ide2;net0
cores: 2
cpu: x86-64-v2-AES,flags=+pcid;+hv-evmcs
hostpci0: 0000:01:00
ide2: local:iso/installer.iso,media=cdrom
memory: 512
meta: creation-qemu=9.0.2,ctime=1
name: shop
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1
onboot: 1
ostype: l26
scsi0: tank:vm-100-disk-0,discard=on,iothread=1,size=1M,ssd=1
scsi3: tank:vm-100-disk-1,backup=0,size=1G
scsihw: virtio-scsi-single
serial0: socket
serial1: /dev/ttyS0
smbios1: uuid=11111111-2222-4333-8444-555555555555,serial=QUJDIDEyMw==,base64=1
startup: order=3,up=20
tags: prod;web
vmgenid: 99999999-2222-4333-8444-555555555555
#qmdump#map:scsi0:drive-scsi0:tank:raw:

[before]
memory: 64
"""
PROXMOX_CONTAINER = """\
arch: amd64
cores: 2
features: nesting=1
hostname: Mail.example.org
lxc.mount.entry: /etc host none bind
memory: 256
mp0: tank:subvol-101-disk-1,mp=/srv,backup=1,size=1G
mp1: /etc,mp=/mnt/host,backup=1
net0: name=lan0,bridge=vmbr0,hwaddr=BC:24:11:00:00:02,ip=192.0.2.5/24,type=veth
rootfs: tank:subvol-101-disk-0,size=2G
unprivileged: 1
"""
VMX = """\
.encoding = "UTF-8"
virtualHW.version = "19"
displayName = "Café server"
memSize = "128"
numvcpus = "4"
cpuid.coresPerSocket = "2"
guestOS = "debian12-64"
uuid.bios = "00 11 22 33 44 55 66 77-88 99 aa bb cc dd ee ff"
scsi0.present = "TRUE"
scsi0.virtualDev = "pvscsi"
scsi0:1.present = "TRUE"
scsi0:1.fileName = "disk.vmdk"
sata0:0.present = "TRUE"
sata0:0.deviceType = "cdrom-image"
sata0:0.fileName = "/vmfs/volumes/installer.iso"
ethernet0.present = "TRUE"
ethernet0.virtualDev = "vmxnet3"
ethernet0.networkName = "VM Network"
ethernet0.generatedAddress = "00:50:56:00:00:03"
sound.present = "TRUE"
floppy0.present = "FALSE"
"""
