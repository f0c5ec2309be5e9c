"""The description of a guest from another system, whatever format it came in."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.cloud_init import CloudInit

MAX_CORES = 4096
MAX_MEMORY_MIB = 64 << 20
MAX_DRIVES = 128
MAX_NICS = 32
MAX_NAME_CHARACTERS = 63

Bus = Literal["ide", "sata", "scsi", "virtio"]
Chipset = Literal["i440fx", "q35"]
# A bridge in Proxmox VE's numbering, and a slot on it; see `agent.importing.domain`.
PciSlot = tuple[int, int]


class SourceError(SlipwayError):
    """The file to import is damaged, unsafe or of an unsupported kind."""

    code = ErrorCode.INVALID


@dataclass(kw_only=True)
class Controller:
    """A SCSI or SATA controller. `model` is libvirt's name, for SCSI."""

    bus: Bus
    index: int
    model: str = ""
    slot: PciSlot | None = None


@dataclass(kw_only=True)
class Drive:
    """A disk, or an empty CD drive.

    Attributes:
        is_seed: It is the CD drive for cloud-init's seed.
        content: The name of the disk's data in the source; empty for a blank disk.
        size_bytes: The size that the settings state; 0 if they state none.
        address: The attributes of libvirt's drive address. A virtio disk has a `slot` instead.
        driver: Attributes of libvirt's <driver>.
        identity: Elements that the guest can read, such as <serial>, with their texts.
        boot: The position in the boot order, from 1.
    """

    bus: Bus
    is_cdrom: bool = False
    is_seed: bool = False
    content: str = ""
    size_bytes: int = 0
    address: dict[str, int] = field(default_factory=dict)
    slot: PciSlot | None = None
    driver: dict[str, str] = field(default_factory=dict)
    identity: dict[str, str] = field(default_factory=dict)
    is_ssd: bool = False
    is_read_only: bool = False
    boot: int = 0


@dataclass(kw_only=True)
class Nic:
    """A NIC.

    Attributes:
        network: The bridge or network that it is connected to.
        interface: Its name inside a container.
        rate_mbit: Its rate limit, or 0.
        is_filtered: The guest's firewall applies to it.
    """

    name: str
    network: str
    interface: str = ""
    model: str = "virtio"
    mac: str = ""
    vlan: int = 0
    trunks: str = ""
    mtu: int = 0
    queues: int = 0
    rate_mbit: int = 0
    is_connected: bool = True
    is_filtered: bool = False
    slot: PciSlot | None = None
    boot: int = 0


@dataclass(kw_only=True)
class ForeignGuest:
    """What guests of both kinds have.

    Attributes:
        number: Its VMID; 0 if the source has none.
        metadata: Values for the fields of `agent.guests.metadata.MetadataRequest`.
        is_disconnected: It is a copy that must not reach its networks.
        firewall: The file with its firewall rules on Proxmox VE.
        left_out: The source's settings that are not carried over. Values may be secret, so they
            are not quoted.
        warnings: What the guest may notice.
    """

    name: str = ""
    number: int = 0
    memory_mib: int = 512
    nics: list[Nic] = field(default_factory=list)
    start_at_boot: bool = False
    metadata: dict[str, object] = field(default_factory=dict)
    is_disconnected: bool = False
    firewall: bytes = b""
    left_out: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


@dataclass(kw_only=True)
class ForeignVm(ForeignGuest):
    """A VM.

    Attributes:
        cores: All its virtual CPUs, which `sockets` divides.
        cpu_model: A model of QEMU, "host" or "max"; empty for this cluster's default.
        cpu_features: Whether each of these features is enabled.
        machine_version: Such as (9, 2); None for the newest.
        smbios: The entries of libvirt's <sysinfo><system>, without the UUID.
        tpm: The version of its TPM, if it has one.
        needs_ide: Its system has no driver for AHCI.
        keeps_pci_slots: The devices get the PCI addresses that they have on Proxmox VE.
    """

    uuid: str = ""
    cores: int = 1
    sockets: int = 1
    cpu_model: str = ""
    cpu_features: dict[str, bool] = field(default_factory=dict)
    chipset: Chipset = "q35"
    machine_version: tuple[int, int] | None = None
    is_windows: bool = False
    needs_ide: bool = False
    has_hyperv: bool = False
    has_local_clock: bool = False
    has_uefi: bool = False
    has_smm: bool = False
    has_secure_boot_keys: bool = False
    tpm: Literal["", "1.2", "2.0"] = ""
    smbios: dict[str, str] = field(default_factory=dict)
    has_generation_id: bool = False
    controllers: list[Controller] = field(default_factory=list)
    drives: list[Drive] = field(default_factory=list)
    serial_ports: list[int] = field(default_factory=list)
    video: str = "vga"
    has_tablet: bool = True
    has_balloon: bool = True
    has_agent: bool = False
    has_rng: bool = False
    keeps_pci_slots: bool = False
    cloud_init: CloudInit | None = None

    @property
    def disks(self) -> Iterator[Drive]:
        """The drives that need a volume."""
        return (drive for drive in self.drives if not drive.is_cdrom)


@dataclass(kw_only=True)
class ForeignContainer(ForeignGuest):
    """A container.

    Attributes:
        cpu_limit: A CPU time quota in cores; 0 means no limit.
        volumes: The size of each further disk, by its path.
    """

    cpu_limit: float = 0
    disk_bytes: int = 0
    swap_mib: int = 0
    nesting: bool = True
    volumes: dict[str, int] = field(default_factory=dict)


def make_guest_name(text: str) -> str:
    """Turn a name from another system into one that Slipway accepts; it may become empty."""
    plain = "".join(x for x in unicodedata.normalize("NFKD", text) if not unicodedata.combining(x))
    return re.sub(r"[^A-Za-z0-9_.]+", "-", plain)[:MAX_NAME_CHARACTERS].strip("._-")


def parse_mac(text: str, where: str) -> str:
    """Return a unicast MAC address in libvirt's notation, or "" for none. Raises SourceError."""
    digits = re.sub("[-:]", "", text).lower()
    if text and not re.fullmatch("[0-9a-f][02468ace][0-9a-f]{10}", digits):
        raise SourceError(f"invalid MAC address: {text[:40]!r}", where=where)
    return ":".join(re.findall("..", digits))
