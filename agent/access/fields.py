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
    "definitions.guest_model.device_change.DeviceChange": (
        "chipset machine_version uefi secure_boot tpm kvm acpi local_time cpu_flags cpu_limit "
        "agent tablet keymap video video_mib serial_ports rng_source rng_bytes rng_period "
        "watchdog watchdog_action scsi_controller smbios"
    ),
    "definitions.guest_model.drives.DriveOptions": (
        "cache io error_policy rerror_policy discard ssd io_thread read_only serial wwn limits "
        "backup"
    ),
    "definitions.guest_model.hardware_change.HardwareChange": (
        "memory_bytes balloon_bytes cores max_cores sockets cpu nested numa display boot"
    ),
    "definitions.guest_model.nics.NicChange": "mac bridge model vlan rate mtu connected queues",
    "backup.operations.BackupRequest": "guests keep here forward notes",
    "backup.operations.DeleteRequest": "guest time kind",
    "backup.operations.RestoreRequest": (
        "guest time name storage number pool disk_storages size_bytes"
    ),
    "backup.repository.operations.ChangeBackupRequest": ("guest target time kind notes protected"),
    "guests.consoles.model.ConsoleRequest": "type force",
    "guests.consoles.model.ConsolesQuery": "kind name",
    "guests.container.disks.AttachRequest": "path",
    "guests.container.disks.DiskRequest": "disk",
    "guests.container.disks.MoveRequest": "storage delete_snapshots",
    "guests.container.disks.ResizeRequest": "size",
    "guests.container.disks.SetDiskRequest": "backup",
    "guests.container.migration.departure.MigrateRequest": (
        "node storage delete_snapshots timeout"
    ),
    "guests.container.model.CloneRequest": ("name new linked storage number pool description"),
    "guests.container.model.ContainerQuery": "name",
    "guests.container.model.ContainerRequest": "name",
    "guests.container.model.CreateRequest": (
        "name template bridge memory cores disk storage start_at_boot nics volumes password "
        "ssh_keys start any_node number pool no_default_nic swap"
    ),
    "guests.container.model.CreateSnapshotRequest": "description",
    "guests.container.model.DnsRequest": "nameservers search_domains",
    "guests.container.model.NewNic": "index",
    "guests.container.model.NicSettings": ("bridge vlan rate mac addresses gateways interface mtu"),
    "guests.container.model.RebootRequest": "timeout",
    "guests.container.model.RenameRequest": "new",
    "guests.container.model.RollbackRequest": "force",
    "guests.container.model.SetRequest": "memory cores start_at_boot swap revision",
    "guests.container.model.SnapshotRequest": "snapshot",
    "guests.container.model.StopRequest": "force no_kill",
    "guests.container.model.TemplateRequest": "undo",
    # The path is inside the container.
    "guests.container.model.VolumeSettings": "path size storage",
    "guests.container.nics.NicRequest": "nic",
    "guests.container.sessions.ConsoleRequest": "key",
    "guests.container.sessions.ExecRequest": "command",
    "monitoring.inventory.contents.operations.ContentsRequest": "storage kinds guest",
    "ha.operations.AddGuestRequest": "group failback stopped ignore_networks max_restarts",
    "ha.operations.HaGuestRequest": "guest",
    "ha.operations.SetGuestRequest": "group failback stopped max_restarts",
    "guests.images.operations.ListRequest": "storage",
    "lifecycle.maintenance.operations.DrainPlanRequest": "node",
    "guests.metadata.MetadataRequest": "tags description protected spellings",
    "guests.vm.migration.operations.MigrateRequest": "guest node",
    "guests.operations.StartRequest": "name kind",
    "guests.operations.StopRequest": "force",
    "backup.replacement.operations.ReplaceRequest": "guest time storage source name pool",
    "guests.vm.clones.operations.CloneRequest": "new_name description linked storage number pool",
    "guests.vm.clones.operations.TemplateRequest": "template",
    "guests.vm.disks.model.AddRequest": "bus slot",
    "guests.vm.disks.model.AttachRequest": "bus format slot options",
    "guests.vm.disks.model.DetachRequest": "for_deletion",
    "guests.vm.disks.model.DiskRequest": "disk",
    "guests.vm.disks.model.MoveRequest": "storage keep_source",
    "guests.vm.disks.model.ResizeRequest": "size_bytes relative",
    "guests.vm.disks.model.SetDiskRequest": "backup",
    # The operations accept only one of the VM's own detached disks.
    "guests.vm.disks.model.VolumeRequest": "volume",
    "guests.vm.model.AddNicRequest": "settings",
    "guests.vm.model.AddressChange": "addresses gateways",
    "guests.vm.model.AgentQuery": "query",
    # The user data is the file's content.
    "guests.vm.model.CloudInitChange": (
        "enabled user password ssh_keys nameservers search_domains user_data password_hash "
        "upgrade networks"
    ),
    "guests.vm.model.CreateRequest": (
        "name checksum disks storage bus os firmware secure_boot tpm kvm start number pool "
        "slot_disks"
    ),
    # The patterns of `iso` and `image` admit only the name of a stored image.
    "guests.vm.model.DriveChange": "iso seed options",
    "guests.vm.model.KeysRequest": "keys",
    "guests.vm.model.NewDisk": "size_bytes storage image options",
    "guests.vm.model.NicRequest": "nic",
    "guests.vm.model.RebootRequest": "force timeout",
    "guests.vm.model.RenameRequest": "new",
    "guests.vm.model.SetNicRequest": "settings",
    "guests.vm.model.SetRequest": (
        "hardware nic cloud_init start_at_boot devices nics drives boot_order revision"
    ),
    "guests.vm.model.StopRequest": "force timeout force_after_timeout",
    "guests.vm.model.VmQuery": "name",
    "guests.vm.model.VmRequest": "name",
    "guests.vm.model.VolumeNaming": "volume_prefix format",
    "guests.vm.snapshots.model.CreateRequest": "description memory state_storage",
    "guests.vm.snapshots.model.RollbackRequest": "start disks_only",
    "guests.vm.snapshots.model.SnapshotRequest": "snapshot",
    "monitoring.overview.operations.EventsRequest": "last",
    "runtime.tasks.operations.TaskListRequest": "last",
    "runtime.tasks.operations.TaskLogRequest": "follow skip",
    "runtime.tasks.operations.TaskRequest": "id",
    "monitoring.inventory.node.operations.NodeGuestsRequest": "known",
    "monitoring.usage.operations.GuestHistoryRequest": "name kind period",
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
    "definitions.guest_model.device_change.DeviceChange": _CPU_WEIGHT,
    "definitions.guest_model.hardware_change.HardwareChange": {
        "pci": Restriction("passing through a PCI device"),
        "usb": Restriction("passing through a USB device"),
        "pinning": Restriction("pinning a VM to CPUs of the node"),
        "numa_nodes": Restriction("pinning a VM to NUMA nodes"),
        "hugepages": Restriction("using the node's hugepages", lambda size: size != "none"),
    },
    "backup.operations.BackupRequest": {
        **_BACKUP_TARGET,
        "all": Restriction("backing up all guests"),
        "cluster": Restriction("backing up the cluster's settings"),
    },
    "backup.operations.DeleteRequest": _BACKUP_TARGET,
    "backup.operations.RestoreRequest": _BACKUP_TARGET,
    "guests.container.model.WeightRequest": _CPU_WEIGHT,
    # These delay the other guests when the node boots.
    "guests.metadata.MetadataRequest": {
        "start_order": Restriction("a start order"),
        "start_delay": Restriction("a start delay"),
    },
    "backup.replacement.operations.ReplaceRequest": _BACKUP_TARGET,
    "guests.vm.model.CreateRequest": {
        "image": Restriction("a path or a URL as the image", _is_path_or_url)
    },
    "guests.vm.model.SetRequest": {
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
