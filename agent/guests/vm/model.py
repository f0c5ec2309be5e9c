"""The requests of the operations on VMs."""

from __future__ import annotations

from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from agent.access.model import PoolName
from agent.core.field_types import check_domain, parse_address
from agent.core.model import Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.definitions.guest_model.device_change import DeviceChange
from agent.definitions.guest_model.drives import DriveOptions, Slot
from agent.definitions.guest_model.hardware_change import HardwareChange
from agent.definitions.guest_model.nics import NicChange, NicName
from agent.definitions.owner import locate_guest
from agent.guests.images.store import FILE_NAME
from agent.guests.metadata import MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import SshKeys
from agent.guests.numbers.model import GuestNumber

STOP_SECONDS = 180
# ZFS, Ceph and qcow2 all support a volume of this size.
MAX_DISK_BYTES = 1 << 50
# A new name is also a host name, and a part of the names of volumes and Pacemaker's resource.
NewName = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$")]
Addresses = Annotated[tuple[str, ...], Field(max_length=8)]
NameServer = Annotated[str, AfterValidator(lambda text: str(parse_address(text)))]
SearchDomain = Annotated[str, AfterValidator(check_domain)]
DiskBytes = Annotated[int, Field(ge=1 << 20, le=MAX_DISK_BYTES)]
StorageName = Annotated[str, Field(pattern=r"^[^-/][^/]*$", max_length=255)]
# An image in a storage, as STORAGE:NAME. It is never a path or a URL.
_STORED_IMAGE = f"[^-/:][^/:]{{0,254}}:{FILE_NAME}"
AgentQueryName = Literal[
    "ping",
    "info",
    "network-get-interfaces",
    "get-osinfo",
    "get-host-name",
    "get-fsinfo",
    "get-time",
    "get-timezone",
    "get-users",
    "get-vcpus",
    "get-memory-blocks",
    "get-memory-block-info",
    "fsfreeze-status",
]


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


class AgentQuery(VmQuery):
    """A query of the guest agent's protocol, without its prefix "guest-"."""

    query: AgentQueryName


class KeysRequest(VmRequest):
    """Keys to press together, such as "ctrl-alt-delete"."""

    keys: Secret


class AddressChange(Model):
    """New values for the fields of NicAddresses. None leaves one unchanged."""

    addresses: Addresses | None = None
    gateways: Addresses | None = None


class NicSettings(AddressChange, NicChange):
    """A NIC, with the IP configuration that cloud-init gives it."""


class DriveChange(Model):
    """A change of the drive in a slot.

    Attributes:
        iso: Make it a CD drive with this medium; "" leaves the drive empty.
        seed: Make it the drive of cloud-init's seed.
        options: All of its options.
    """

    iso: Annotated[str, Field(pattern=f"^({_STORED_IMAGE})?$")] | None = None
    seed: bool = False
    options: DriveOptions | None = None


class VolumeNaming(Model):
    """The name and format of new volumes.

    Attributes:
        volume_prefix: They are named PREFIX-0, PREFIX-1 and so on, and not after the VM.
        format: By default, a file is a qcow2 image. Other volumes are always raw.
    """

    volume_prefix: NewName | None = None
    format: Literal["raw", "qcow2"] | None = None


class NewDisk(VolumeNaming):
    """A new disk. With a cloud image, it is a copy of that image, of at least the given size."""

    size_bytes: DiskBytes | None = None
    storage: StorageName | None = None
    image: Annotated[str, Field(pattern=f"^{_STORED_IMAGE}$")] | None = None
    options: DriveOptions | None = None

    @model_validator(mode="after")
    def _check_size(self) -> Self:
        if self.size_bytes is None and self.image is None:
            raise ValueError("a disk needs a size or an image")
        return self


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
        password_hash: The password in the form of /etc/shadow, instead of `password`.
        networks: The IP configuration of NICs, which need not exist yet.
    """

    enabled: bool | None = None
    user: Annotated[str, Field(pattern=r"^([A-Za-z_][A-Za-z0-9_.-]{0,31})?$")] | None = None
    password: Secret | None = None
    ssh_keys: SshKeys | None = None
    nameservers: Annotated[tuple[NameServer, ...], Field(max_length=8)] | None = None
    search_domains: Annotated[tuple[SearchDomain, ...], Field(max_length=8)] | None = None
    user_data: Secret | None = None
    password_hash: Secret | None = None
    upgrade: bool | None = None
    networks: dict[NicName, AddressChange] | None = None


class SetRequest(VmRequest, MetadataRequest):
    """New settings for a VM.

    Attributes:
        isos: The media of its CD drives, each [STORAGE:]NAME or a path.
        nic: Settings for its first NIC.
        nics: NICs to change or add; None removes one.
        drives: Drives to change, by slot; None removes a CD drive, or the seed with its settings.
        boot_order: Slots and NICs; see agent.definitions.guest_model.drives.with_boot_order.
        revision: Refuse the change unless the definition still has this revision.
    """

    hardware: HardwareChange = Field(default_factory=HardwareChange)
    isos: Annotated[tuple[str, ...], Field(max_length=3)] | None = None
    nic: NicSettings = Field(default_factory=NicSettings)
    cloud_init: CloudInitChange = Field(default_factory=CloudInitChange)
    start_at_boot: bool | None = None
    devices: DeviceChange = Field(default_factory=DeviceChange)
    nics: dict[NicName, NicSettings | None] = {}
    drives: dict[Slot, DriveChange | None] = {}
    boot_order: Annotated[tuple[Slot | NicName, ...], Field(max_length=100)] | None = None
    revision: str = ""


class CreateRequest(SetRequest):
    """A new VM. None selects the default for its operating system.

    Attributes:
        image: The cloud image for the first disk; see agent.guests.images.lookup. A URL may hold a
            password.
        disks: The sizes of its disks in bytes.
        os: libosinfo's short ID of its operating system, such as "win11".
        kvm: False emulates the CPU, which is slow. None uses KVM if the node has it.
        slot_disks: Its disks by slot, instead of `image`, `disks`, `bus`, `firmware`,
            `secure_boot`, `tpm` and `nic`. The VM then has only the requested drives, NICs and
            devices, and not those that libosinfo recommends.
        start: Whether to start it. By default it starts if it has an image or an ISO.
        number: The new guest's number. By default, it gets a free one when one is needed.
    """

    name: NewName
    image: Secret | None = None
    checksum: str = ""
    disks: Annotated[tuple[DiskBytes, ...], Field(max_length=16)] | None = None
    slot_disks: dict[Slot, NewDisk] | None = None
    storage: Annotated[str, Field(pattern=r"^[^-/][^/]*$")] = "local"
    bus: Literal["virtio", "scsi", "sata"] | None = None
    os: Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+_-]{0,40}$")] | None = None
    firmware: Literal["bios", "uefi"] | None = None
    secure_boot: bool | None = None
    tpm: bool | None = None
    kvm: bool | None = True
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
