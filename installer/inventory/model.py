"""The hardware inventory, which is the planner's only view of the server.

`slipway inventory` prints `Inventory` as JSON, and `plan --inventory FILE` reads it; see
docs/interfaces.md. SCHEMA_VERSION changes when a field changes its meaning.
"""

from __future__ import annotations

from typing import Any, Final, Literal

from pydantic import Field, model_validator

from agent.core.model import Model
from agent.network.node.planning.hardware import DhcpLease, NetworkInterface
from installer.inventory.attachment import (
    CARD,
    Attachment,
    classify_attachment,
    detect_bus,
    is_card,
)

SCHEMA_VERSION: Final = 1
SERIAL_CONSOLE_PREFIX = "console=ttyS"
NOMODESET = "nomodeset"


class DiskSignature(Model):
    """A signature on a disk: a partition table, a file system, or an LVM, md, ZFS or LUKS label.

    Attributes:
        device: The disk or partition, such as "/dev/sda1".
        kind: libblkid's TYPE or PTTYPE, such as "LVM2_member", "ext4" or "gpt".
        offset_bytes: The offset of the signature, if known.
    """

    device: str
    kind: str
    label: str = ""
    uuid: str = ""
    offset_bytes: int | None = None


class Disk(Model):
    """A whole block device that is a candidate for installation.

    Attributes:
        name: The kernel name, such as "sda".
        bus: "ata", "scsi", "nvme", "virtio" or "mmc" for a local disk; "usb"; "card"; or "fc",
            "iscsi", "srp" or "nvme-of" for a fabric disk.
        attachment: How the disk is attached. Guards decide by this field alone, never by `bus` or
            `removable`.
        partitions: The partitions' device paths.
        links: The symlinks in /dev/disk/by-id and /dev/disk/by-path.
        holders: The names of the md, dm and bcache devices that use the disk.
        in_use: Why the disk must not be touched, such as "mounted on /data"; otherwise empty.
        unfinished: The marker of an interrupted installation, if the disk has one.
        node: The ID of the Slipway installation on the disk, finished or not. Each installation
            gets a new ID.
    """

    name: str
    path: str
    size_bytes: int = Field(gt=0)
    logical_sector_bytes: int = 512
    physical_sector_bytes: int = 512
    model: str = ""
    serial: str = ""
    wwn: str = ""
    bus: str = ""
    attachment: Attachment = "local"
    rotational: bool = False
    removable: bool = False
    read_only: bool = False
    partitions: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    udev: dict[str, str] = {}
    contents: tuple[DiskSignature, ...] = ()
    holders: tuple[str, ...] = ()
    in_use: str = ""
    unfinished: str = ""
    node: str = ""

    @model_validator(mode="before")
    @classmethod
    def _derive_attachment(cls, data: Any) -> Any:
        """Classify a disk of a saved inventory.

        Cards and removable drives may be saved as "local". In the format without `attachment`,
        `bus` is udev's ID_BUS.
        """
        if not isinstance(data, dict) or data.get("attachment", "local") != "local":
            return data
        bus, udev = data.get("bus", ""), data.get("udev", {})
        if not isinstance(bus, str) or not isinstance(udev, dict):
            return data
        udev = {key: str(value) for key, value in udev.items()}
        if "attachment" not in data and classify_attachment(detect_bus(bus, udev)) != "local":
            bus = detect_bus(bus, udev)
        elif is_card(udev):
            bus = CARD
        attachment = classify_attachment(bus, removable=bool(data.get("removable")))
        return {**data, "bus": bus, "attachment": attachment}


class ExistingVolumeGroup(Model):
    """An existing LVM volume group. `devices` are its physical volumes."""

    name: str
    uuid: str
    devices: tuple[str, ...]


class DriverlessDevice(Model):
    """A PCI network or storage controller that no driver has taken.

    Attributes:
        id: The vendor's and the device's ID, such as "8086:57b0".
    """

    kind: Literal["network", "storage"]
    slot: str
    id: str
    name: str = ""

    def __str__(self) -> str:
        return " ".join(filter(None, (self.slot, self.name, f"[{self.id}]")))


class FirmwareInfo(Model):
    """The server's boot mode.

    Attributes:
        secure_boot: None in BIOS mode.
        site_modules: With Secure Boot enabled, whether the kernel accepts modules that are signed
            with the site's key.
    """

    mode: Literal["bios", "uefi"]
    secure_boot: bool | None = None
    site_modules: bool = False


class Inventory(Model):
    """The hardware of one server.

    Attributes:
        dmi: The values in /sys/class/dmi/id by file name, including serial numbers.
        consoles: The running kernel's console= parameters in order, without serial ports that do
            not exist. The node inherits them.
        nomodeset: Whether the kernel was booted with this parameter. The node inherits it.
    """

    schema_version: Literal[1] = SCHEMA_VERSION
    firmware: FirmwareInfo
    memory_mib: int = Field(gt=0)
    cpu_model: str = ""
    cpu_threads: int = 1
    cpu_virtualization: bool = False
    dmi: dict[str, str] = {}
    consoles: tuple[str, ...] = ()
    nomodeset: bool = False
    disks: tuple[Disk, ...] = ()
    volume_groups: tuple[ExistingVolumeGroup, ...] = ()
    interfaces: tuple[NetworkInterface, ...] = ()
    leases: tuple[DhcpLease, ...] = ()
    driverless: tuple[DriverlessDevice, ...] = ()
