"""The keys of a VM's configuration, as parameters."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import Field, SecretStr

from agent.api.guest_config import MetadataOptions
from agent.api.notices import NoEffect
from agent.api.parameters import Flag, NodeParameters, Numbered, Vmid, list_numbered_keys

VM_PATH = "/nodes/{node}/qemu/{vmid}"
MAX_NICS = 32
Texts = dict[int, str]
Drives = Annotated[Texts, NoEffect("replication includes every disk", ("1",), key="replicate")]
_SHARED_CONTROLLER = NoEffect(
    "it acts like virtio-scsi-pci, where seven disks share a controller",
    ("virtio-scsi-pci", "lsi", "megasas", "pvscsi"),
)
_EFI_TYPE = NoEffect("the firmware always has 4 MiB", ("4m",), key="efitype")
_PCIE = NoEffect("Slipway chooses the bus", key="pcie")
_USB3 = NoEffect("Slipway chooses the port", ("1",), key="usb3")
_DIRECT_IO = NoEffect("the node's cache is always used", ("0",), key="direct-io")
# Clients delete these keys when they do not use them. No VM has them.
_ABSENT_KEYS = re.compile(
    r"args|hookscript|hugepages|ivshmem|amd-sev|spice_enhancements|startdate|lock"
    r"|vmstatestorage|(numa|parallel|audio)[0-9]{1,2}"
)


class VmParameters(NodeParameters):
    """Names a VM."""

    vmid: Vmid


class VmOptions(MetadataOptions):
    """The keys that a client can set. An empty text deletes a key."""

    name: str | None = Field(None, description="The VM's name, which need not be unique.")
    onboot: Flag | None = Field(None, description="Start the VM when its node boots.")
    template: Flag | None = Field(None, description="The VM is only a source of clones.")
    ostype: str | None = Field(None, description="The guest's system, such as l26 or win11.")
    memory: str | None = Field(None, description="The RAM in MiB.")
    balloon: int | None = Field(None, description="The guaranteed RAM in MiB; 0 for no balloon.")
    sockets: int | None = Field(None, description="The number of CPU sockets.")
    cores: int | None = Field(None, description="The number of cores in each socket.")
    vcpus: int | None = Field(None, description="The number of vCPUs that are online.")
    cpu: str | None = Field(None, description="The CPU model, and flags=+NAME;-NAME.")
    cpulimit: str | None = Field(None, description="The number of CPUs whose time it may use.")
    cpuunits: int | None = Field(None, description="Its share of contended CPUs; normally 100.")
    affinity: str | None = Field(None, description="The node's CPUs that it may use.")
    numa: Flag | None = Field(None, description="Give the guest a NUMA node for each socket.")
    kvm: Flag | None = Field(None, description="Use KVM instead of emulating the CPU.")
    machine: str | None = Field(None, description="q35, pc, or a version such as pc-q35-9.2.")
    bios: str | None = Field(None, description="seabios, or ovmf for UEFI.")
    efidisk0: Annotated[str | None, _EFI_TYPE] = Field(
        None, description="The UEFI variables; see pre-enrolled-keys."
    )
    tpmstate0: str | None = Field(None, description="A TPM, with version=v2.0 or v1.2.")
    acpi: Flag | None = Field(None, description="Provide ACPI.")
    localtime: Flag | None = Field(None, description="The guest's clock has the local time.")
    smbios1: str | None = Field(None, description="The SMBIOS entries of the system.")
    agent: str | None = Field(None, description="Provide the channel of the guest agent.")
    vga: str | None = Field(None, description="The display adapter, and memory=MIB.")
    keyboard: str | None = Field(None, description="The keyboard layout of the VNC display.")
    tablet: Flag | None = Field(None, description="Provide a USB tablet.")
    rng0: str | None = Field(None, description="A random number generator.")
    watchdog: str | None = Field(None, description="A watchdog's model, and its action.")
    scsihw: Annotated[str | None, _SHARED_CONTROLLER] = Field(
        None, description="The model of the SCSI controller."
    )
    boot: str | None = Field(None, description="The boot order, such as order=scsi0;net0.")
    bootdisk: str | None = Field(None, description="The disk that the letter c in boot means.")
    cdrom: str | None = Field(None, description="The medium of the CD drive ide2.")
    ide: Annotated[Drives, Numbered(4)] = Field({}, description="A drive.")
    sata: Annotated[Drives, Numbered(6)] = Field({}, description="A drive.")
    scsi: Annotated[Drives, Numbered(31)] = Field({}, description="A drive.")
    virtio: Annotated[Drives, Numbered(16)] = Field({}, description="A disk.")
    net: Annotated[Texts, Numbered(MAX_NICS)] = Field({}, description="A NIC.")
    serial: Annotated[Texts, Numbered(4)] = Field({}, description="A serial port: socket.")
    hostpci: Annotated[Texts, Numbered(16), _PCIE] = Field(
        {}, description="A PCI device or mapping."
    )
    usb: Annotated[Texts, Numbered(15), _USB3] = Field({}, description="A USB device or mapping.")
    virtiofs: Annotated[Texts, Numbered(10), _DIRECT_IO] = Field(
        {}, description="A directory's mapping."
    )
    vmgenid: str | None = Field(None, description="1 for a generation ID, and 0 for none.")
    cicustom: str | None = Field(None, description="Snippets, such as user=local:snippets/NAME.")
    ipconfig: Annotated[Texts, Numbered(MAX_NICS)] = Field({}, description="A NIC's addresses.")
    ciuser: str | None = Field(None, description="The user that cloud-init creates.")
    cipassword: SecretStr | None = Field(None, description="That user's password, or its hash.")
    sshkeys: str | None = Field(None, description="That user's SSH keys, percent-encoded.")
    nameserver: str | None = Field(None, description="The guest's DNS servers.")
    searchdomain: str | None = Field(None, description="The guest's DNS search domains.")
    ciupgrade: Flag | None = Field(None, description="Upgrade packages at the first boot.")
    citype: str | None = Field(None, description="Only nocloud.")
    arch: str | None = Field(None, description="Only x86_64.")
    hotplug: str | None = Field(None, description="Only the default, network,disk,usb.")
    shares: int | None = Field(None, description="Only 1000 or 0.")
    migrate_speed: int | None = Field(None, description="Only 0.")
    reboot: Flag | None = Field(None, description="Only 1.")
    allow_ksm: Flag | None = Field(None, alias="allow-ksm", description="Only 1.")
    autostart: Flag | None = Field(None, description="Only 0.")
    freeze: Flag | None = Field(None, description="Only 0.")
    tdf: Flag | None = Field(None, description="Only 0.")
    keephugepages: Flag | None = Field(None, description="Only 0.")


def is_known_key(key: str) -> bool:
    """Return whether a client may name this key among those to delete."""
    stem = key.rstrip("0123456789")
    if key in (field.alias or name for name, field in VmOptions.model_fields.items()):
        return key not in list_numbered_keys(VmOptions)
    if not re.fullmatch(r"[a-z_-]+(0|[1-9][0-9]{0,2})?", key):
        return False
    count = {"unused": 256, **list_numbered_keys(VmOptions)}.get(stem, 0)
    return bool(
        count and key != stem and int(key[len(stem) :]) < count or _ABSENT_KEYS.fullmatch(key)
    )
