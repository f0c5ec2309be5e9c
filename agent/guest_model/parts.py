"""The parts of a guest: everything that its definition names besides plain settings."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from agent.storage.sources import DeviceSource


class DeviceKind(StrEnum):
    """A kind of part. The value is its name in messages."""

    DISK = "disk"
    NETWORK_DISK = "network disk"
    BACKING_FILE = "backing file"
    LUN = "LUN"
    MEDIA = "removable media"
    UEFI_VARIABLES = "UEFI variables"
    TPM_STATE = "TPM state"
    NIC = "network interface"
    HOST_DEVICE = "host device"
    MAPPING = "mapping"
    COMMON_DEVICE = "device"
    SHARED_DIRECTORY = "shared directory"
    HOST_FILE = "host file"
    HOST_OUTPUT = "host log or socket"
    HUGEPAGES = "hugepages"
    PINNING = "CPU or NUMA pinning"
    SMBIOS = "SMBIOS data"
    GENERATION_ID = "generation ID"
    SECURITY_OVERRIDE = "security override"
    ROOT_FILESYSTEM = "root file system"
    MOUNT = "mount"
    UNKNOWN = "unknown device or setting"


@dataclass(frozen=True)
class DeviceOrSetting:
    """One part of a guest.

    Attributes:
        name: Distinguishes the part from others of its kind, such as "vda" or "PCI 0000:3b:00.0". A
            backing file has the name of its disk.
        position: The part's location in the definition, used to remove it; empty if the definition
            only implies the part.
    """

    kind: DeviceKind
    name: str = ""
    source: DeviceSource | None = None
    position: tuple[int, ...] = ()

    def __str__(self) -> str:
        joint = "of" if self.kind is DeviceKind.BACKING_FILE else ""
        source = f"({self.source})" if self.source else ""
        return " ".join(filter(None, (self.kind.value, joint, self.name, source)))
