"""The requests of the operations on VMs."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.access.model import PoolName
from agent.core.field_types import check_domain, parse_address
from agent.core.model import Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.guest_model.hardware_change import HardwareChange
from agent.guest_model.nics import NicChange, NicName
from agent.guests.definitions.owner import locate_guest
from agent.guests.metadata import MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import SshKeys
from agent.guests.numbers.model import GuestNumber

STOP_SECONDS = 180
MAX_DISK_BYTES = 1 << 50
# A new name is also a host name, and a part of the names of volumes and Pacemaker's resource.
NewName = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$")]
Addresses = Annotated[tuple[str, ...], Field(max_length=8)]
NameServer = Annotated[str, AfterValidator(lambda text: str(parse_address(text)))]
SearchDomain = Annotated[str, AfterValidator(check_domain)]


class VmQuery(Request):
    """Names a VM to read."""

    name: GuestName


class VmRequest(ChangeRequest):
    """Names a VM to change."""

    name: GuestName


class StopRequest(VmRequest):
    """Names a VM to shut down within `timeout` seconds, or with `force` to power off.

    With `force_after_timeout`, a VM that does not shut down is powered off.
    """

    force: bool = False
    force_after_timeout: bool = False
    timeout: Annotated[int, Field(ge=1, le=86400)] = STOP_SECONDS


class RebootRequest(VmRequest):
    """Names a VM to reboot, or with `force` to reset. `timeout` applies if it must shut down."""

    force: bool = False
    timeout: Annotated[int, Field(ge=1, le=86400)] = STOP_SECONDS


class RenameRequest(VmRequest):
    """Names a VM, and its new name."""

    new: NewName


class NicSettings(NicChange):
    """A NIC, with the IP configuration that cloud-init gives it; see NicAddresses."""

    addresses: Addresses | None = None
    gateways: Addresses | None = None


class NicRequest(VmRequest):
    """Names a VM's NIC."""

    nic: NicName


class SetNicRequest(NicRequest):
    """New settings for a NIC."""

    settings: NicSettings


class AddNicRequest(VmRequest):
    """A new NIC."""

    settings: NicSettings = Field(default_factory=NicSettings)


class CloudInitChange(Model):
    """New values for the fields of CloudInit. None leaves one unchanged, and "" or () clears it.

    Attributes:
        enabled: False removes cloud-init from the VM. Any other field implies True.
    """

    enabled: bool | None = None
    user: Annotated[str, Field(pattern=r"^([A-Za-z_][A-Za-z0-9_.-]{0,31})?$")] | None = None
    password: Secret | None = None
    ssh_keys: SshKeys | None = None
    nameservers: Annotated[tuple[NameServer, ...], Field(max_length=8)] | None = None
    search_domains: Annotated[tuple[SearchDomain, ...], Field(max_length=8)] | None = None
    user_data: Secret | None = None


class SetRequest(VmRequest, MetadataRequest):
    """New settings for a VM.

    Attributes:
        isos: The media of its CD drives, each [STORAGE:]NAME or a path.
        nic: Settings for its first NIC.
    """

    hardware: HardwareChange = Field(default_factory=HardwareChange)
    isos: Annotated[tuple[str, ...], Field(max_length=3)] | None = None
    nic: NicSettings = Field(default_factory=NicSettings)
    cloud_init: CloudInitChange = Field(default_factory=CloudInitChange)
    start_at_boot: bool | None = None


class CreateRequest(SetRequest):
    """A new VM. None selects the default for its operating system.

    Attributes:
        image: The cloud image for the first disk; see agent.guests.images.lookup. A URL may hold a
            password.
        disks: The sizes of its disks in bytes.
        os: libosinfo's short ID of its operating system, such as "win11".
        kvm: False emulates the CPU, which is slow.
        start: Whether to start it. By default it starts if it has an image or an ISO.
        number: The new guest's number. By default, it gets a free one when one is needed.
    """

    name: NewName
    image: Secret | None = None
    checksum: str = ""
    disks: (
        Annotated[
            tuple[Annotated[int, Field(ge=1 << 20, le=MAX_DISK_BYTES)], ...], Field(max_length=16)
        ]
        | None
    ) = None
    storage: Annotated[str, Field(pattern=r"^[^-/][^/]*$")] = "local"
    bus: Literal["virtio", "scsi", "sata"] | None = None
    os: Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+_-]{0,40}$")] | None = None
    firmware: Literal["bios", "uefi"] | None = None
    secure_boot: bool | None = None
    tpm: bool | None = None
    kvm: bool = True
    start: bool | None = None
    number: GuestNumber | None = None
    pool: PoolName | None = None


class LeftoversRequest(Request):
    """Describes a deleted VM to a member that may have its firmware state and replicas.

    Attributes:
        xml: The VM's last definition.
        datasets: The ZFS volumes that were replicated to the member.
    """

    xml: Secret
    datasets: tuple[Annotated[str, Field(pattern=r"^[A-Za-z][^@#%]*/[^@#%]+$")], ...] = ()


def locate_vm(request: VmQuery | VmRequest) -> str:
    """Return the member that has the VM; this is the `locate` of an operation."""
    return locate_guest(request.name, "vm")
