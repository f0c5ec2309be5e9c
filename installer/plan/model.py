"""The plan: a description of everything that an installation will do.

`slipway plan --json` prints `InstallationPlan` as JSON; see docs/interfaces.md. A plan holds no
secrets. Actions refer to secrets by name, and the executor receives them separately.
"""

from __future__ import annotations

from typing import Annotated, Final, Literal

from pydantic import Field, IPvAnyAddress, IPvAnyNetwork

from agent.core.model import Model
from agent.node.encryption.policy import UnlockPolicy
from agent.node.storage import Directory, LvmThin, Zfs
from installer.inventory.model import DiskSignature
from installer.plan.storage_actions import CreateContainer, Partition, StorageAction

SCHEMA_VERSION: Final = 1


class PlannedDisk(Model):
    """The current contents and the planned use of one disk.

    Attributes:
        use: "system" for a system disk, "data" for a data pool or Ceph, "untouched" if it is not
            modified.
        reason: A human-readable explanation of why the disk was or was not selected.
    """

    path: str
    size_bytes: int
    logical_sector_bytes: int
    model: str
    serial: str
    wwn: str
    contents: tuple[DiskSignature, ...]
    use: Literal["system", "data", "untouched"]
    reason: str
    partitions: tuple[Partition, ...] = ()


class SealKeys(Model):
    """Generate the disks' keys, and seal and unseal them with the real TPM and Tang servers.

    Attributes:
        label: The label of the root's containers.
        certificate: The certificate for which the recovery key is encrypted, or "".
        secret: The name of the secret that is the recovery key; "" for a random one.
    """

    kind: Literal["seal-keys"] = "seal-keys"
    label: str
    policy: UnlockPolicy
    certificate: str
    secret: str


class WriteKeys(Model):
    """Store the disks' keys on the encrypted root."""

    kind: Literal["write-keys"] = "write-keys"


class UnpackImage(Model):
    """Unpack one of the medium's images over the target."""

    kind: Literal["unpack-image"] = "unpack-image"
    image: str


class CopyKernel(Model):
    """Put the medium's kernel and initrd into the target's /boot."""

    kind: Literal["copy-kernel"] = "copy-kernel"


class WriteFiles(Model):
    """Write the plan's `files` into the target."""

    kind: Literal["write-files"] = "write-files"


class OfferMirrorDisk(Model):
    """Record the UUID of a disk's partition, for the mirror with this name."""

    kind: Literal["offer-mirror-disk"] = "offer-mirror-disk"
    name: str
    disk: str
    network: IPvAnyNetwork | None = None


class WriteCephConfig(Model):
    """Write /etc/slipway/ceph.toml. It lists the UUIDs of the partitions on `disks`.

    The UUIDs are random, so they are known only after partitioning. An erased disk must not be
    taken for the OSD that it held before.
    """

    kind: Literal["write-ceph-config"] = "write-ceph-config"
    disks: tuple[str, ...]
    network: IPvAnyNetwork | None = None
    monitor: IPvAnyAddress | None = None
    cephfs: bool = False


class WriteFirstBootProgram(Model):
    """Write the first-boot program to this path. `source` describes its origin, for display."""

    kind: Literal["write-first-boot"] = "write-first-boot"
    path: str
    source: str


class WriteSecret(Model):
    """Write the secret with the name `secret` to this path."""

    kind: Literal["write-secret"] = "write-secret"
    path: str
    secret: str


class SetPassword(Model):
    """Set the account's password to the secret with the name `secret`."""

    kind: Literal["set-password"] = "set-password"
    user: str
    secret: str
    hashed: bool


class AddUser(Model):
    """Create an account. Its password and SSH keys are set by other actions."""

    kind: Literal["add-user"] = "add-user"
    name: str
    full_name: str
    groups: tuple[str, ...]


class RunInTarget(Model):
    """Run a setup command, or a command of the answer file, in a chroot of the target."""

    kind: Literal["run-in-target"] = "run-in-target"
    argv: tuple[str, ...]


class CopyLog(Model):
    """Write the installer's log to the node."""

    kind: Literal["keep-log"] = "keep-log"
    path: str


class GenerateMachineIdAndHostKeys(Model):
    """Generate a new machine ID and new SSH host keys."""

    kind: Literal["write-identity"] = "write-identity"


class InstallBootLoader(Model):
    """Install kernel, initrd and GRUB on one disk: its ESP, boot sector and UEFI boot entry.

    Attributes:
        esp_uuid: The FAT volume ID of the ESP.
        bios: Whether the disk has a BIOS boot partition.
        kernel_parameters: The node's kernel command line, in order.
    """

    kind: Literal["install-boot-loader"] = "install-boot-loader"
    disk: str
    esp: str
    esp_number: int
    esp_uuid: str
    bios: bool
    firmware_entry: bool
    kernel_parameters: tuple[str, ...]


class Unmount(Model):
    """Flush all data and unmount the target recursively."""

    kind: Literal["unmount"] = "unmount"


PlanAction = Annotated[
    StorageAction
    | SealKeys
    | CreateContainer
    | WriteKeys
    | UnpackImage
    | CopyKernel
    | WriteFiles
    | WriteCephConfig
    | OfferMirrorDisk
    | WriteFirstBootProgram
    | WriteSecret
    | SetPassword
    | AddUser
    | RunInTarget
    | GenerateMachineIdAndHostKeys
    | InstallBootLoader
    | CopyLog
    | Unmount,
    Field(discriminator="kind"),
]


class PlannedFile(Model):
    """A file of the node, with its complete content.

    Attributes:
        mode: An octal string, such as "0644".
        owner: An account of the node. The file also gets that account's primary group.
        link_target: If set, the file is a symlink to this path.
    """

    path: str
    content: str = ""
    mode: str = "0644"
    owner: str = "root"
    link_target: str = ""


GuestStorage = Annotated[LvmThin | Zfs | Directory, Field(discriminator="kind")]


class StoragePlan(Model):
    """The storage part of a plan.

    Attributes:
        prepare: The actions from wiping the disks to mounting the target.
        finish: The actions after everything has been written, such as exporting pools.
        kernel_root: The kernel parameters that locate the root file system.
        fstab: The entries as (device, path, type, options, dump, pass).
        esps: (disk, partition device, FAT volume ID "XXXX-XXXX") for each system disk.
        guests: The default storage for guests.
        data_pools: The additional storage for guests, by pool name.
        zfs_arc_max_bytes: The value of zfs_arc_max; 0 uses the ZFS default.
        multipath: The WWID of the system disk, if it is a multipath LUN.
    """

    disks: tuple[PlannedDisk, ...]
    prepare: tuple[PlanAction, ...]
    finish: tuple[PlanAction, ...] = ()
    kernel_root: tuple[str, ...]
    fstab: tuple[tuple[str, str, str, str, int, int], ...]
    esps: tuple[tuple[str, str, str], ...]
    guests: GuestStorage
    data_pools: dict[str, GuestStorage] = {}
    zfs_arc_max_bytes: int
    multipath: str = ""
    summary: str
    warnings: tuple[str, ...] = ()


class InstallationPlan(Model):
    """All actions and files of an installation, in order. Warnings do not prevent it."""

    schema_version: Literal[1] = SCHEMA_VERSION
    fqdn: str
    summary: str
    warnings: tuple[str, ...] = ()
    disks: tuple[PlannedDisk, ...]
    actions: tuple[PlanAction, ...]
    files: tuple[PlannedFile, ...]
    reboot: Literal["reboot", "power-off"] = "reboot"
