"""The one table that says which fields of requests need the role on the whole cluster.

It applies to a caller who has an operation's role only on a pool or a guest. A field that is in
neither part of the table may have only its default value. Classes are named without "agent.".
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pydantic import BaseModel, SecretStr

from agent.core.errors import ErrorCode, SlipwayError

# No value of these fields reaches a file or a device of the node, or another guest's volume.
OPEN_FIELDS = {
    "api.spellings.operations.WriteGuestRequest": "kind name texts",
    "core.operation.ChangeRequest": "dry_run",
    # The source of random numbers is only /dev/urandom or /dev/random.
    "guest_model.device_change.DeviceChange": (
        "chipset machine_version uefi secure_boot tpm kvm acpi local_time cpu_flags cpu_limit "
        "agent tablet keymap video video_mib serial_ports rng_source rng_bytes rng_period "
        "watchdog watchdog_action scsi_controller smbios"
    ),
    "guest_model.drives.DriveOptions": (
        "cache io error_policy rerror_policy discard ssd io_thread read_only serial wwn limits "
        "backup"
    ),
    "guest_model.hardware_change.HardwareChange": (
        "memory_bytes balloon_bytes cores max_cores sockets cpu nested numa display boot"
    ),
    "guest_model.nics.NicChange": "mac bridge model vlan rate mtu connected queues",
    "guests.backup.operations.BackupRequest": "guests keep here forward notes",
    "guests.backup.operations.DeleteRequest": "guest time kind",
    "guests.backup.operations.RestoreRequest": (
        "guest time name storage number pool disk_storages size_bytes"
    ),
    "guests.backup.repository.operations.ChangeBackupRequest": (
        "guest target time kind notes protected"
    ),
    "guests.consoles.model.ConsoleRequest": "type force",
    "guests.consoles.model.ConsolesQuery": "kind name",
    "guests.container_lifecycle.disks.operations.AttachRequest": "path",
    "guests.container_lifecycle.disks.operations.DiskRequest": "disk",
    "guests.container_lifecycle.disks.operations.MoveRequest": "storage delete_snapshots",
    "guests.container_lifecycle.disks.operations.ResizeRequest": "size",
    "guests.container_lifecycle.disks.operations.SetDiskRequest": "backup",
    "guests.container_lifecycle.migration.departure.MigrateRequest": (
        "node storage delete_snapshots timeout"
    ),
    "guests.container_lifecycle.model.CloneRequest": (
        "name new linked storage number pool description"
    ),
    "guests.container_lifecycle.model.ContainerQuery": "name",
    "guests.container_lifecycle.model.ContainerRequest": "name",
    "guests.container_lifecycle.model.CreateRequest": (
        "name template bridge memory cores disk storage start_at_boot nics volumes password "
        "ssh_keys start any_node number pool no_default_nic swap"
    ),
    "guests.container_lifecycle.model.CreateSnapshotRequest": "description",
    "guests.container_lifecycle.model.DnsRequest": "nameservers search_domains",
    "guests.container_lifecycle.model.NewNic": "index",
    "guests.container_lifecycle.model.NicSettings": (
        "bridge vlan rate mac addresses gateways interface mtu"
    ),
    "guests.container_lifecycle.model.RebootRequest": "timeout",
    "guests.container_lifecycle.model.RenameRequest": "new",
    "guests.container_lifecycle.model.RollbackRequest": "force",
    "guests.container_lifecycle.model.SetRequest": "memory cores start_at_boot swap revision",
    "guests.container_lifecycle.model.SnapshotRequest": "snapshot",
    "guests.container_lifecycle.model.StopRequest": "force no_kill",
    "guests.container_lifecycle.model.TemplateRequest": "undo",
    # The path is inside the container.
    "guests.container_lifecycle.model.VolumeSettings": "path size storage",
    "guests.container_lifecycle.nics.operations.NicRequest": "nic",
    "guests.container_lifecycle.sessions.operations.ConsoleRequest": "key",
    "guests.container_lifecycle.sessions.operations.ExecRequest": "command",
    "guests.contents.operations.ContentsRequest": "storage kinds guest",
    "guests.ha.operations.AddGuestRequest": "group failback stopped ignore_networks max_restarts",
    "guests.ha.operations.HaGuestRequest": "guest",
    "guests.ha.operations.SetGuestRequest": "group failback stopped max_restarts",
    "guests.images.operations.ListRequest": "storage",
    "guests.maintenance.operations.DrainPlanRequest": "node",
    "guests.metadata.MetadataRequest": "tags description protected spellings",
    "guests.migration.operations.MigrateRequest": "guest node",
    "guests.operations.StartRequest": "name kind",
    "guests.operations.StopRequest": "force",
    "guests.replacement.operations.ReplaceRequest": "guest time storage source name pool",
    "guests.vms.clones.operations.CloneRequest": "new_name description linked storage number pool",
    "guests.vms.clones.operations.TemplateRequest": "template",
    "guests.vms.disks.model.AddRequest": "bus slot",
    "guests.vms.disks.model.AttachRequest": "bus format slot options",
    "guests.vms.disks.model.DetachRequest": "for_deletion",
    "guests.vms.disks.model.DiskRequest": "disk",
    "guests.vms.disks.model.MoveRequest": "storage keep_source",
    "guests.vms.disks.model.ResizeRequest": "size_bytes relative",
    "guests.vms.disks.model.SetDiskRequest": "backup",
    # The operations accept only one of the VM's own detached disks.
    "guests.vms.disks.model.VolumeRequest": "volume",
    "guests.vms.model.AddNicRequest": "settings",
    "guests.vms.model.AddressChange": "addresses gateways",
    "guests.vms.model.AgentQuery": "query",
    # The user data is the file's content.
    "guests.vms.model.CloudInitChange": (
        "enabled user password ssh_keys nameservers search_domains user_data password_hash "
        "upgrade networks"
    ),
    "guests.vms.model.CreateRequest": (
        "name checksum disks storage bus os firmware secure_boot tpm kvm start number pool "
        "slot_disks"
    ),
    # The patterns of `iso` and `image` admit only the name of a stored image.
    "guests.vms.model.DriveChange": "iso seed options",
    "guests.vms.model.KeysRequest": "keys",
    "guests.vms.model.NewDisk": "size_bytes storage image options",
    "guests.vms.model.NicRequest": "nic",
    "guests.vms.model.RebootRequest": "force timeout",
    "guests.vms.model.RenameRequest": "new",
    "guests.vms.model.SetNicRequest": "settings",
    "guests.vms.model.SetRequest": (
        "hardware nic cloud_init start_at_boot devices nics drives boot_order revision"
    ),
    "guests.vms.model.StopRequest": "force timeout force_after_timeout",
    "guests.vms.model.VmQuery": "name",
    "guests.vms.model.VmRequest": "name",
    "guests.vms.model.VolumeNaming": "volume_prefix format",
    "guests.vms.snapshots.model.CreateRequest": "description memory state_storage",
    "guests.vms.snapshots.model.RollbackRequest": "start disks_only",
    "guests.vms.snapshots.model.SnapshotRequest": "snapshot",
    "overview.operations.EventsRequest": "last",
    "tasks.operations.TaskListRequest": "last",
    "tasks.operations.TaskLogRequest": "follow skip",
    "tasks.operations.TaskRequest": "id",
    "inventory.node.operations.NodeGuestsRequest": "known",
    "usage.operations.GuestHistoryRequest": "name kind period",
}


@dataclass(frozen=True)
class Restriction:
    """The values of a field that are refused, and their description in the error."""

    what: str
    is_refused: Callable[[Any], bool] = bool


def _is_path_or_url(image: SecretStr) -> bool:
    """A stored image is [STORAGE:]NAME, and one of the template sources is named like debian/13."""
    return not re.fullmatch(r"[^/]+|\w[\w.+-]*(/\w[\w.+-]*)+", image.get_secret_value())


_BACKUP_TARGET = {"target": Restriction("a directory as the backup target", lambda x: "/" in x)}
_CPU_WEIGHT = {
    "cpu_weight": Restriction("a CPU weight above that of other guests", lambda x: x > 100)
}
RESTRICTED_FIELDS = {
    "guest_model.device_change.DeviceChange": _CPU_WEIGHT,
    "guest_model.hardware_change.HardwareChange": {
        "pci": Restriction("passing through a PCI device"),
        "usb": Restriction("passing through a USB device"),
        "pinning": Restriction("pinning a VM to CPUs of the node"),
        "numa_nodes": Restriction("pinning a VM to NUMA nodes"),
        "hugepages": Restriction("using the node's hugepages", lambda size: size != "none"),
    },
    "guests.backup.operations.BackupRequest": {
        **_BACKUP_TARGET,
        "all": Restriction("backing up all guests"),
        "cluster": Restriction("backing up the cluster's settings"),
    },
    "guests.backup.operations.DeleteRequest": _BACKUP_TARGET,
    "guests.backup.operations.RestoreRequest": _BACKUP_TARGET,
    "guests.container_lifecycle.model.WeightRequest": _CPU_WEIGHT,
    # These delay the other guests when the node boots.
    "guests.metadata.MetadataRequest": {
        "start_order": Restriction("a start order"),
        "start_delay": Restriction("a start delay"),
    },
    "guests.replacement.operations.ReplaceRequest": _BACKUP_TARGET,
    "guests.vms.model.CreateRequest": {
        "image": Restriction("a path or a URL as the image", _is_path_or_url)
    },
    "guests.vms.model.SetRequest": {
        "isos": Restriction("a path as an ISO", lambda names: any("/" in x for x in names))
    },
}


def check_fields(request: BaseModel) -> None:
    """Raise SlipwayError if a field's value needs the role on the whole cluster."""
    for name, field in type(request).model_fields.items():
        value, owner = getattr(request, name), find_declaring_class(type(request), name)
        if value == field.get_default(call_default_factory=True):
            continue
        if name not in OPEN_FIELDS.get(owner, "").split():
            unlisted = Restriction(f"the option {name}", lambda _value: True)
            restriction = RESTRICTED_FIELDS.get(owner, {}).get(name, unlisted)
            if restriction.is_refused(value):
                raise refusal_error(restriction.what)
        _check_nested(value)


def _check_nested(value: object) -> None:
    if isinstance(value, BaseModel):
        check_fields(value)
    elif isinstance(value, dict | tuple | list | frozenset):
        for each in value.values() if isinstance(value, dict) else value:
            _check_nested(each)


def find_declaring_class(model: type[BaseModel], field: str) -> str:
    """Return the table's name for the class that declares a model's field."""
    found = next(x for x in model.__mro__ if field in vars(x).get("__annotations__", ()))
    return f"{found.__module__.removeprefix('agent.')}.{found.__name__}"


def refusal_error(what: str) -> SlipwayError:
    """Return the error for something that a role on a pool or a guest does not permit."""
    return SlipwayError(
        f"{what} needs the role administrator on the whole cluster",
        hint="Ask an administrator of the cluster to do it; see docs/permissions.md.",
        code=ErrorCode.FORBIDDEN,
    )
