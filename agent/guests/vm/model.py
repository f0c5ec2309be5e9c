"""The requests of the operations on VMs."""

from __future__ import annotations

import re
from typing import Annotated, ClassVar, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from agent.access.model import NEW_POOL, PoolName
from agent.core.field_types import check_domain, parse_address
from agent.core.model import LenientModel, Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.core.request_fields import NONE, OPEN, Open, Option, Restriction
from agent.guest_model.cloud_init import SeedPart
from agent.guest_model.device_change import DeviceChange
from agent.guest_model.drives import DriveOptions, Slot
from agent.guest_model.hardware_change import HardwareChange
from agent.guest_model.nics import NicChange, NicName
from agent.guests.images.store import FILE_NAME
from agent.guests.location import locate
from agent.guests.metadata import MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import NAME_SERVERS, SEARCH_DOMAINS, SshKeys
from agent.guests.numbers.model import NEW_NUMBER, GuestNumber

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


def _is_path_or_url(image: Secret) -> bool:
    """A stored image is [STORAGE:]NAME, and one of the template sources is named like debian/13."""
    return not re.fullmatch(r"[^/]+|\w[\w.+-]*(/\w[\w.+-]*)+", image.get_secret_value())


class VmQuery(Request):
    """Names a VM to read."""

    name: Open[GuestName]


class VmRequest(ChangeRequest):
    """Names a VM to change."""

    name: Open[GuestName]


class StopRequest(VmRequest):
    """Names a VM to shut down within `timeout` seconds, or with `force` to power off.

    With `force_after_timeout`, a VM that does not shut down is powered off.
    """

    force: Annotated[bool, OPEN, Option("power it off immediately")] = False
    force_after_timeout: Annotated[
        bool, OPEN, Option("power it off after the timeout instead of failing")
    ] = False
    timeout: Annotated[
        int, Field(ge=1, le=86400), OPEN, Option("time that it has to shut down", "SECONDS")
    ] = STOP_SECONDS


class RebootRequest(VmRequest):
    """Names a VM to reboot, or with `force` to reset. `timeout` applies if it must shut down."""

    force: Annotated[bool, OPEN, Option("reset it immediately")] = False
    timeout: Annotated[
        int,
        Field(ge=1, le=86400),
        OPEN,
        Option("time that it has to shut down, if it must", "SECONDS"),
    ] = STOP_SECONDS


class RenameRequest(VmRequest):
    """Names a VM, and its new name."""

    new: Open[NewName]


class AgentQuery(VmQuery):
    """A query of the guest agent's protocol, without its prefix "guest-"."""

    query: Open[AgentQueryName]


class ExecRequest(VmQuery):
    """A program for the guest agent to run, with its arguments, and its standard input."""

    words: Annotated[tuple[Secret, ...], Field(min_length=1, max_length=256), OPEN]
    input: Open[Secret | None] = None


class ProgramQuery(VmQuery):
    """Names a program that the guest agent has started."""

    pid: Annotated[int, Field(ge=0, lt=1 << 32), OPEN]


class ProgramState(LenientModel):
    """A program in a guest. It has a `status` or a `signal`, and its output, once it has exited."""

    exited: bool
    status: int | None = None
    signal: int | None = None
    output: str = ""
    errors: str = ""
    truncated: bool = False


class KeysRequest(VmRequest):
    """Keys to press together, such as "ctrl-alt-delete"."""

    keys: Open[Secret]


class AddressChange(Model):
    """New values for the fields of NicAddresses. None leaves one unchanged."""

    OPTION_GROUP: ClassVar[str] = "NIC"

    addresses: Annotated[
        Addresses | None,
        OPEN,
        Option(
            "for cloud-init: ADDRESS/PREFIX, dhcp, dhcp6 or slaac", "ADDRESS", name="ip", empty=NONE
        ),
    ] = None
    gateways: Annotated[
        Addresses | None,
        OPEN,
        Option("for cloud-init: default gateway", "ADDRESS", name="gateway", empty=NONE),
    ] = None


class NicSettings(AddressChange, NicChange):
    """A NIC, with the IP configuration that cloud-init gives it."""


class DriveChange(Model):
    """A change of the drive in a slot.

    Attributes:
        iso: Make it a CD drive with this medium; "" leaves the drive empty.
        seed: Make it the drive of cloud-init's seed.
        options: All of its options.
    """

    iso: Open[Annotated[str, Field(pattern=f"^({_STORED_IMAGE})?$")] | None] = None
    seed: Open[bool] = False
    options: Open[DriveOptions | None] = None


class VolumeNaming(Model):
    """The name and format of new volumes."""

    volume_prefix: Annotated[
        NewName | None,
        OPEN,
        Option("name new volumes PREFIX-0 and so on, not after the VM", "PREFIX"),
    ] = None
    format: Annotated[
        Literal["raw", "qcow2"] | None, OPEN, Option("format of a new file; default: qcow2")
    ] = None


class NewDisk(VolumeNaming):
    """A new disk. With a cloud image, it is a copy of that image, of at least the given size."""

    size_bytes: Open[DiskBytes | None] = None
    storage: Annotated[
        StorageName | None, OPEN, Option("default: the storage of the VM's first disk", "STORAGE")
    ] = None
    image: Annotated[
        Annotated[str, Field(pattern=f"^{_STORED_IMAGE}$")] | None,
        OPEN,
        Option("stored cloud image to copy", "STORAGE:NAME"),
    ] = None
    options: Open[DriveOptions | None] = None

    @model_validator(mode="after")
    def _check_size(self) -> Self:
        if self.size_bytes is None and self.image is None:
            raise ValueError("a disk needs a size or an image")
        return self


class NicRequest(VmRequest):
    """Names a VM's NIC."""

    nic: Open[NicName]


class SetNicRequest(NicRequest):
    """New settings for a NIC."""

    settings: Open[NicSettings]


class AddNicRequest(VmRequest):
    """A new NIC."""

    settings: Open[NicSettings] = Field(default_factory=NicSettings)


class CloudInitChange(Model):
    """New values for the fields of CloudInit. None leaves one unchanged, and "" or () clears it.

    Attributes:
        enabled: False removes cloud-init from the VM. Any other field implies True.
        networks: The IP configuration of NICs, which need not exist yet.
    """

    OPTION_GROUP: ClassVar[str] = "cloud-init"

    enabled: Annotated[
        bool | None,
        OPEN,
        Option(
            "give it a cloud-init drive; an image and the options below imply this",
            name="cloud-init",
        ),
    ] = None
    user: Annotated[
        Annotated[str, Field(pattern=r"^([A-Za-z_][A-Za-z0-9_.-]{0,31})?$")] | None,
        OPEN,
        Option("user to create instead of the image's default user", "NAME"),
    ] = None
    password: Annotated[
        Secret | None,
        OPEN,
        Option(
            "file with the user's password; - is standard input",
            "FILE",
            name="password-file",
            empty=NONE,
            read="password",
        ),
    ] = None
    ssh_keys: Annotated[
        SshKeys | None,
        OPEN,
        Option(
            "SSH public key, or a file of keys", "KEY", name="ssh-key", empty=NONE, read="ssh-keys"
        ),
    ] = None
    nameservers: Annotated[
        Annotated[tuple[NameServer, ...], Field(max_length=8)] | None, OPEN, NAME_SERVERS
    ] = None
    search_domains: Annotated[
        Annotated[tuple[SearchDomain, ...], Field(max_length=8)] | None, OPEN, SEARCH_DOMAINS
    ] = None
    user_data: Annotated[
        Secret | None,
        OPEN,
        Option(
            "file with your own user-data; - is standard input", "FILE", empty=NONE, read="text"
        ),
    ] = None
    # A snippet may hold the secrets of any guest.
    snippets: Annotated[
        dict[SeedPart, Annotated[str, Field(max_length=512)]] | None,
        Restriction("using a snippet"),
        Option(
            "snippet to copy into the seed; PART is user, vendor, network or meta",
            "PART=STORAGE:NAME",
            name="snippet",
            empty=NONE,
        ),
    ] = None
    password_hash: Annotated[
        Secret | None,
        OPEN,
        Option(
            "file with the password in the form of /etc/shadow",
            "FILE",
            name="password-hash-file",
            empty=NONE,
            read="password",
        ),
    ] = None
    upgrade: Annotated[
        bool | None, OPEN, Option("upgrade the guest's packages when cloud-init runs")
    ] = None
    networks: Open[dict[NicName, AddressChange] | None] = None


class SetRequest(VmRequest, MetadataRequest):
    """New settings for a VM.

    Attributes:
        nic: Settings for its first NIC.
        nics: NICs to change or add; None removes one.
        drives: Drives to change, by slot; None removes a CD drive, or the seed with its settings.
        boot_order: Slots and NICs; see agent.guest_model.drives.with_boot_order.
        revision: Refuse the change unless the definition still has this revision.
    """

    hardware: Open[HardwareChange] = Field(default_factory=HardwareChange)
    isos: Annotated[
        Annotated[tuple[str, ...], Field(max_length=3)] | None,
        Restriction("a path as an ISO", lambda names: any("/" in x for x in names)),
        Option(
            "medium of a CD drive: [STORAGE:]NAME or a path",
            "ISO",
            name="iso",
            empty=NONE,
            read="image",
        ),
    ] = None
    nic: Open[NicSettings] = Field(default_factory=NicSettings)
    cloud_init: Open[CloudInitChange] = Field(default_factory=CloudInitChange)
    start_at_boot: Annotated[bool | None, OPEN, Option("start it when its node boots")] = None
    devices: Open[DeviceChange] = Field(default_factory=DeviceChange)
    nics: Open[dict[NicName, NicSettings | None]] = {}
    drives: Open[dict[Slot, DriveChange | None]] = {}
    boot_order: Annotated[
        Annotated[tuple[Slot | NicName, ...], Field(max_length=100)] | None,
        OPEN,
        Option("boot order of single drives and NICs, such as scsi0,net0", "SLOT,..."),
    ] = None
    revision: Open[str] = ""


class CreateRequest(SetRequest):
    """A new VM. None selects the default for its operating system.

    Attributes:
        image: The cloud image for the first disk; see agent.guests.images.lookup. A URL may hold a
            password.
        kvm: False emulates the CPU, which is slow. None uses KVM if the node has it.
        slot_disks: Its disks by slot, instead of `image`, `disks`, `bus`, `firmware`,
            `secure_boot`, `tpm` and `nic`. The VM then has only the requested drives, NICs and
            devices, and not those that libosinfo recommends.
    """

    name: Open[NewName]
    image: Annotated[
        Secret | None,
        Restriction("a path or a URL as the image", _is_path_or_url),
        Option("cloud image: debian/13, [STORAGE:]NAME, a URL or a path", "IMAGE", read="image"),
    ] = None
    checksum: Annotated[str, OPEN, Option("the image's checksum; needed for a URL", "DIGEST")] = ""
    disks: Annotated[
        Annotated[tuple[DiskBytes, ...], Field(max_length=16)] | None,
        OPEN,
        Option("size of a disk", "SIZE", name="disk", empty=NONE),
    ] = None
    slot_disks: Open[dict[Slot, NewDisk] | None] = None
    storage: Annotated[
        str, Field(pattern=r"^[^-/][^/]*$"), OPEN, Option("storage for its disks", "STORAGE")
    ] = "local"
    bus: Annotated[Literal["virtio", "scsi", "sata"] | None, OPEN, Option("bus of its disks")] = (
        None
    )
    os: Annotated[
        Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9.+_-]{0,40}$")] | None,
        OPEN,
        Option("its operating system, as in `virt-install --osinfo list`", "ID"),
    ] = None
    firmware: Annotated[
        Literal["bios", "uefi"] | None, OPEN, Option("default: what the image or system needs")
    ] = None
    secure_boot: Annotated[bool | None, OPEN, Option("default: only for Windows")] = None
    tpm: Annotated[bool | None, OPEN, Option("default: only for Windows")] = None
    kvm: Annotated[bool | None, OPEN, Option("without KVM, the CPU is emulated, which is slow")] = (
        True
    )
    start: Annotated[bool | None, OPEN, Option("default: with an image or an ISO")] = None
    number: Annotated[GuestNumber | None, OPEN, NEW_NUMBER] = None
    pool: Annotated[PoolName | None, OPEN, NEW_POOL] = None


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
    return locate(request.name, "vm")
