"""The storage types that a file in /etc/slipway/storages can configure.

To add a type, define a class here and add it to `Storage`. agent.node.storage explains the parts.
"""

from __future__ import annotations

import re
from abc import abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address
from pathlib import Path
from typing import Annotated, ClassVar, Literal, get_args
from xml.etree.ElementTree import Element

from pydantic import AfterValidator, Field, TypeAdapter, ValidationInfo
from pydantic.fields import FieldInfo

from agent.core.command_plan import Command
from agent.core.field_types import Host, Port, check_absolute, invalid_value_error
from agent.core.ports import CEPH_MONITOR, DRBD
from agent.node.storage import (
    CredentialField,
    Dataset,
    Directory,
    LvmThin,
    StorageKind,
    Zfs,
    libvirt_uuid,
    xml_element,
)
from agent.storage.ceph_kernel import mount_cephfs


def _word(value: str) -> str:
    if not re.fullmatch(r"[^\x00-\x20,/-][^\x00-\x1f,/]*", value):
        raise invalid_value_error(
            "a name without commas and slashes, not empty and not beginning with a hyphen"
        )
    return value


# Values end up in arguments, in mount's options and in libvirt's XML.
SafeName = Annotated[str, AfterValidator(_word)]
VolumeGroup = Annotated[str, Field(pattern=r"^[A-Za-z0-9+_.][A-Za-z0-9+_.-]{0,126}$")]
Hosts = Annotated[tuple[Host, ...], Field(min_length=1)]
# A LUN's NAA or EUI identifier, as multipath and udev write it.
Wwid = Annotated[str, Field(pattern=r"^[23][0-9a-f]{16,32}$")]
IscsiName = Annotated[str, Field(pattern=r"^(iqn|eui|naa)\.[A-Za-z0-9._:-]{1,219}$")]
# LIO requires a date and a domain with a dot. The length leaves room for a volume's name.
IscsiPrefix = Annotated[
    str, Field(pattern=r"^iqn\.[0-9]{4}-[01][0-9]\.[a-z0-9-]+\.[a-z0-9.:-]+$", max_length=120)
]
HostKey = Annotated[
    str, Field(pattern=r"^(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+) [A-Za-z0-9+/]+=*( [ -~]*)?$")
]
# The node's own disks are in these directories of /dev.
RESERVED_GROUPS = ("disk", "mapper", "md", "slipway", "zvol")


class Lvm(StorageKind):
    """An existing volume group with thick volumes, which only one node uses."""

    POOL = "logical"

    kind: Literal["lvm"] = "lvm"
    volume_group: VolumeGroup = Field(description="Name of the volume group")

    def __str__(self) -> str:
        return self.volume_group

    def device_folder(self) -> str:
        return f"/dev/{self.volume_group}"

    def devices(self) -> Iterable[Path]:
        return Path(self.device_folder()).glob("*")

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("name", self.volume_group)

    def has(self, name: str, path: str) -> bool:
        return path.startswith(f"{self.device_folder()}/")


class ThinPool(LvmThin):
    """An existing LVM thin pool. To create one, use `[[disk-setup.data]]`."""

    POOL = "dir"
    MOUNTED = True

    volume_group: VolumeGroup = Field(description="Name of the volume group")
    thin_pool: VolumeGroup = Field(description="Name of the thin pool")

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield from ()


class RemoteStorage(StorageKind):
    """Shared storage on a server that every node can reach."""

    @abstractmethod
    def endpoints(self) -> Sequence[tuple[str, int]]:
        """Return the host and TCP port of each server. One reachable server is enough."""


class Nfs(RemoteStorage):
    """An NFS export."""

    POOL = "netfs"
    MOUNTED = True
    # With NFS 3, a failed node's locks would keep its VMs from starting until it has booted again.
    # NFS 4 ignores this option, and its locks expire.
    POOL_MOUNT_OPTIONS = ("nolock",)

    kind: Literal["nfs"] = "nfs"
    server: Host = Field(description="Address or name of the server")
    export: Annotated[str, AfterValidator(check_absolute)] = Field(
        description="Path of the export on the server"
    )
    version: Literal["3", "4", "4.1", "4.2"] | None = Field(
        None, description="NFS version; default: the newest that client and server support"
    )

    def __str__(self) -> str:
        return f"{self.server}:{self.export}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(self.server, 2049)]

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("host", name=self.server)
        yield xml_element("dir", path=self.export)
        yield xml_element("format", type="nfs")
        if self.version:
            yield xml_element("protocol", ver=self.version)


class MountedShare(RemoteStorage):
    """A file system that libvirt cannot mount. The node mounts it as a directory pool."""

    POOL = "dir"
    MOUNTED = True

    @abstractmethod
    def mount(self, name: str, secret: Path) -> Command:
        """Return the mount command. `secret` is the file with the password."""


class Smb(MountedShare):
    """An SMB share."""

    SECRET = CredentialField("password", "Password of the account")
    # Disks belong to QEMU's user; SMB has no owners of its own. Byte-range locks stay local
    # (nobrl), or a migrating VM would find its disk locked by the source node.
    OPTIONS: ClassVar[str] = (
        "uid=libvirt-qemu,gid=libvirt-qemu,forceuid,forcegid,file_mode=0660,dir_mode=0771,"
        "nosuid,nodev,noexec,hard,nobrl"
    )

    kind: Literal["smb"] = "smb"
    server: Host = Field(description="Address or name of the server")
    share: SafeName = Field(description="Name of the share")
    username: SafeName | None = Field(None, description="Account name; default: guest access")
    domain: SafeName | None = Field(None, description="Domain or workgroup of the account")

    def __str__(self) -> str:
        return f"//{self.server}/{self.share}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(self.server, 445)]

    def mount(self, name: str, secret: Path) -> Command:
        options = [self.OPTIONS, f"username={self.username}" if self.username else "guest"]
        if self.domain:
            options.append(f"domain={self.domain}")
        argv = ("mount", "-t", "cifs", "-o", ",".join(options), str(self), str(self.folder(name)))
        return Command(argv, env={"PASSWD_FILE": str(secret)} if self.username else {})


class CephFs(MountedShare):
    """A file system of an existing Ceph cluster."""

    SECRET = CredentialField("key", "Key of the client, as in its keyring", plain=False)

    kind: Literal["cephfs"] = "cephfs"
    monitors: Hosts = Field(description="Addresses of the monitors")
    file_system: SafeName = Field("cephfs", description="Name of the file system")
    username: SafeName = Field("admin", description="Ceph client, without `client.`")

    def __str__(self) -> str:
        return f"{','.join(self.monitors)} {self.file_system}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(host, CEPH_MONITOR) for host in self.monitors]

    def mount(self, name: str, secret: Path) -> Command:
        # After its node was blocked, the client logs in again instead of failing for good.
        options = f"name={self.username},mds_namespace={self.file_system},recover_session=clean"
        folder = str(self.folder(name))
        argv = ("mount", "-t", "ceph", "-o", options, f"{','.join(self.monitors)}:/", folder)
        return Command(argv, call=lambda: mount_cephfs(self.monitors, folder, options, secret))


class Iscsi(RemoteStorage):
    """The LUNs of an iSCSI target."""

    POOL = "iscsi"
    # libvirt would pass it to iscsiadm as an argument.
    SECRET = CredentialField("password", "CHAP secret")

    kind: Literal["iscsi"] = "iscsi"
    portal: Host = Field(description="Address or name of the portal")
    port: Port = Field(3260, description="TCP port of the portal")
    target: SafeName = Field(description="Qualified name of the target")
    username: SafeName | None = Field(None, description="CHAP account")

    def __str__(self) -> str:
        return f"{self.portal}:{self.port} {self.target}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(self.portal, self.port)]

    def device_folder(self) -> str:
        return "/dev/disk/by-path"

    def devices(self) -> Iterable[Path]:
        return (path for path in Path(self.device_folder()).glob("*") if self.has("", str(path)))

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("host", name=self.portal, port=str(self.port))
        yield xml_element("device", path=self.target)

    def has(self, name: str, path: str) -> bool:
        return f"-iscsi-{self.target}-lun-" in path


class Rbd(RemoteStorage):
    """A pool of an existing Ceph cluster."""

    POOL = "rbd"
    SECRET = CredentialField(
        "key", "Key of the client, as in its keyring", usage="ceph", holder="name", plain=False
    )

    kind: Literal["rbd"] = "rbd"
    monitors: Hosts = Field(description="Addresses of the monitors")
    pool: SafeName = Field(description="Name of the pool")
    username: SafeName = Field("admin", description="Ceph client, without `client.`")

    def __str__(self) -> str:
        return f"{','.join(self.monitors)} {self.pool}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        # The ports of messenger version 2, then of version 1.
        return [(host, port) for host in self.monitors for port in (3300, 6789)]

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield from (xml_element("host", name=monitor) for monitor in self.monitors)
        yield xml_element("name", self.pool)
        yield _auth("ceph", self.username, name)

    def has(self, name: str, path: str) -> bool:
        return path.startswith(f"rbd:{self.pool}/")


class Gluster(RemoteStorage):
    """A GlusterFS volume."""

    POOL = "gluster"

    kind: Literal["gluster"] = "gluster"
    servers: Hosts = Field(description="Servers of the volume; the first reachable one is used")
    volume: SafeName = Field(description="Name of the volume")

    def __str__(self) -> str:
        return f"{','.join(self.servers)} {self.volume}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(host, 24007) for host in self.servers]

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("host", name=server or self.servers[0])
        yield xml_element("dir", path="/")
        yield xml_element("name", self.volume)

    def has(self, name: str, path: str) -> bool:
        return path.startswith(f"gluster:{self.volume}/")


class PoollessStorage(RemoteStorage):
    """Shared storage whose volumes Slipway manages without a libvirt pool."""

    POOL = ""


def _unreserved(value: str) -> str:
    if value in RESERVED_GROUPS:
        raise invalid_value_error(f"a name other than {', '.join(RESERVED_GROUPS)}")
    return value


def _with_portals(value: str | None, info: ValidationInfo) -> str | None:
    if "portals" in info.data and bool(value) != bool(info.data["portals"]):
        raise invalid_value_error("a target if there are portals, and no target otherwise")
    return value


class SharedGroup(PoollessStorage):
    """A volume group that several nodes use under the cluster's lock."""

    volume_group: Annotated[VolumeGroup, AfterValidator(_unreserved)] = Field(
        description="Name of the volume group"
    )

    def device_folder(self) -> str:
        return f"/dev/{self.volume_group}"

    def devices(self) -> Iterable[Path]:
        return Path(self.device_folder()).glob("*")

    def has(self, name: str, path: str) -> bool:
        return path.startswith(f"{self.device_folder()}/")

    @property
    @abstractmethod
    def physical_volumes(self) -> tuple[str, ...]:
        """The devices through which this node reaches the group."""

    @abstractmethod
    def is_extension_of(self, old: StorageKind) -> bool:
        """Return whether the change from the old settings needs no disconnection."""

    def lvm_argv(self, program: str, *arguments: str) -> tuple[str, ...]:
        """Return an LVM command line that sees only these devices, and none below them."""
        return program, "--devices", ",".join(self.physical_volumes), *arguments


class SharedLvm(SharedGroup):
    """A volume group on iSCSI or Fibre Channel LUNs that all nodes share.

    libvirt's pool would activate every volume on every node, and change the group without a lock.
    """

    SECRET = CredentialField("password", "CHAP secret")

    kind: Literal["shared-lvm"] = "shared-lvm"
    wwids: Annotated[tuple[Wwid, ...], Field(min_length=1)] = Field(
        description="WWIDs of the group's LUNs"
    )
    portals: tuple[Host, ...] = Field(
        (), description="Addresses of the iSCSI portals; none for Fibre Channel"
    )
    port: Port = Field(3260, description="TCP port of the portals")
    target: Annotated[IscsiName | None, AfterValidator(_with_portals)] = Field(
        None, description="Qualified name of the iSCSI target", validate_default=True
    )
    username: SafeName | None = Field(None, description="CHAP account")

    def __str__(self) -> str:
        return f"{self.volume_group} on {','.join(self.wwids)}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return [(portal, self.port) for portal in self.portals]

    @property
    def physical_volumes(self) -> tuple[str, ...]:
        return self.lun_paths

    @property
    def lun_paths(self) -> tuple[str, ...]:
        """The multipath devices of the LUNs."""
        return tuple(f"/dev/disk/by-id/dm-uuid-mpath-{wwid}" for wwid in self.wwids)

    def is_extension_of(self, old: StorageKind) -> bool:
        """Return whether it has only gained LUNs or portals, which needs no disconnection."""
        if not isinstance(old, SharedLvm):
            return False
        has_all = {*old.wwids} <= {*self.wwids} and {*old.portals} <= {*self.portals}
        rest = old.model_copy(update={"wwids": self.wwids, "portals": self.portals})
        return has_all and rest == self


def _check_pair(values: tuple[str, ...]) -> tuple[str, ...]:
    if not len(values) == len(set(values)) == 2:
        raise invalid_value_error("two different values, one for each host")
    return values


_PAIR = AfterValidator(_check_pair)
_Address = Annotated[
    str, Field(pattern="^[0-9a-f.:]+$"), AfterValidator(lambda x: str(ip_address(x)))
]
_Partition = Annotated[str, Field(pattern=r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")]
ResyncRate = Annotated[int, Field(ge=1, le=4096)]
DEFAULT_RESYNC_MIB = 100


class Drbd(SharedGroup):
    """A synchronous mirror of one disk in each of two members.

    Only [`slipway storage create drbd` or the layout `drbd`](two-nodes.md) can create one.
    """

    # Lower device numbers are left to the administrator.
    FIRST_MINOR: ClassVar[int] = 100

    kind: Literal["drbd"] = "drbd"
    number: int = Field(ge=0, lt=len(DRBD), description="Chooses the device and the TCP port")
    hosts: Annotated[tuple[Host, ...], _PAIR] = Field(description="Names of the two members")
    addresses: Annotated[tuple[_Address, ...], _PAIR] = Field(
        description="Their addresses for the replication"
    )
    partitions: Annotated[tuple[_Partition, ...], _PAIR] = Field(
        description="UUIDs of their partitions"
    )
    size_mib: int = Field(gt=0, description="Size of the mirror")
    resync_mib: ResyncRate = Field(
        DEFAULT_RESYNC_MIB, description="Limit of a resynchronisation, in MiB per second"
    )

    def __str__(self) -> str:
        return f"{self.volume_group} on {' and '.join(self.hosts)}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        return ()

    @property
    def minor(self) -> int:
        """The number of its device."""
        return self.FIRST_MINOR + self.number

    @property
    def physical_volumes(self) -> tuple[str, ...]:
        return (f"/dev/drbd{self.minor}",)

    def is_extension_of(self, old: StorageKind) -> bool:
        changeable = {"partitions", "resync_mib"}
        return old.model_dump(exclude=changeable) == self.model_dump(exclude=changeable)

    def find_peer(self, host: str) -> str:
        """Return the other host."""
        return self.hosts[1 - self.hosts.index(host)]

    def find_address(self, host: str) -> str:
        """Return a host's address for the replication."""
        return self.addresses[self.hosts.index(host)]

    def find_partition(self, host: str) -> str:
        """Return the UUID of a host's partition."""
        return self.partitions[self.hosts.index(host)]


class ZfsIscsi(PoollessStorage):
    """A ZFS dataset on a Linux server that exports its volumes over iSCSI."""

    SECRET = CredentialField("password", "CHAP secret", usage="iscsi", holder="target")

    kind: Literal["zfs-iscsi"] = "zfs-iscsi"
    server: Host = Field(description="Address or name of the server, for SSH and iSCSI")
    host_key: HostKey = Field(description="Public SSH host key of the server")
    dataset: Dataset = Field(description="Name of the dataset on the server")
    target: IscsiPrefix = Field(description="Qualified name with which each volume's target begins")
    ssh_port: Port = Field(22, description="TCP port of the SSH server")
    username: SafeName = Field("slipway", description="CHAP account that the targets require")

    def __str__(self) -> str:
        return f"{self.server} {self.dataset}"

    def endpoints(self) -> Sequence[tuple[str, int]]:
        # LIO listens only while it has a target.
        return [(self.server, self.ssh_port)]

    def has(self, name: str, path: str) -> bool:
        return path.rpartition(":")[0] == f"iscsi:{self.target}"


Storage = Annotated[
    Directory
    | Lvm
    | ThinPool
    | Zfs
    | Nfs
    | Smb
    | Iscsi
    | Rbd
    | Gluster
    | SharedLvm
    | ZfsIscsi
    | CephFs
    | Drbd,
    Field(discriminator="kind"),
]
# The storage types by name, in the order in which they are shown.
KINDS: dict[str, type[StorageKind]] = {
    each.model_fields["kind"].default: each for each in get_args(get_args(Storage)[0])
}
# These are added from their settings alone, whereas Slipway must prepare a mirror's disks.
EXISTING_KINDS = tuple(name for name, kind in KINDS.items() if kind is not Drbd)
_ADAPTER: TypeAdapter[Storage] = TypeAdapter(Storage)


def parse_storage(values: Mapping[str, object]) -> Storage:
    """Validate a storage's settings from its file or the command line. Raises ValidationError."""
    return _ADAPTER.validate_python(values)


def list_storage_fields(kind: str) -> dict[str, FieldInfo]:
    """Return the settings of this storage type by name."""
    return {name: field for name, field in KINDS[kind].model_fields.items() if name != "kind"}


def keeps_connection(old: StorageKind, new: StorageKind) -> bool:
    """Return whether guests can keep using a storage while it gets these settings."""
    return old == new or (isinstance(new, SharedGroup) and new.is_extension_of(old))


def needs_secret(storage: StorageKind) -> bool:
    """Whether the storage cannot be used without a secret."""
    return storage.SECRET is not None and getattr(storage, "username", None) is not None


def secret_id(name: str) -> str:
    """The UUID of a storage's secret in libvirt, the same on every node."""
    return libvirt_uuid("secret", name)


def _auth(kind: str, username: str, name: str) -> Element:
    made = xml_element("auth", type=kind, username=username)
    made.append(xml_element("secret", uuid=secret_id(name)))
    return made
