"""The one table that says what each operation does with each kind of part. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.storage.sources import DeviceSource


class GuestOperation(Enum):
    """The columns of the table."""

    BACKUP = 0
    RESTORE = 1
    CLONE = 2
    MIGRATION = 3
    REPLICATION = 4
    FAILOVER = 5


class DeviceAction(Enum):
    """What an operation does with a part."""

    # The result has the same part, with its data if it has any.
    CARRY = auto()
    # The result has a new one: a new identity, or empty state.
    RECREATE = auto()
    # The operation continues without the part, and names it in a warning.
    OMIT = auto()
    # The operation does not begin, and names the part in its error.
    REFUSE = auto()
    # CARRY if every node reaches the part's source, otherwise REFUSE.
    SHARED = auto()


CARRY, RECREATE, OMIT, REFUSE, SHARED = DeviceAction

# A restore omits whatever gives access to the node, because a backup is not trusted. A restore
# under another name is a restore and then a clone. A LUN's data is restored as an ordinary disk.
# Backups have media only up to a size limit, and of host files only those that the VM boots from.
# Three callers accept some refused parts: a container's clone, a replication job, and
# a live migration that a user requests. A guest with a mapping moves only while it is stopped, and
# only to the mapping's nodes. agent.guests.container.grants says which grants a restore gives back.
_Row = tuple[DeviceAction, DeviceAction, DeviceAction, DeviceAction, DeviceAction, DeviceAction]
# fmt: off
POLICY_TABLE: dict[DeviceKind, _Row] = {
    #                              backup  restore   clone     migration replication failover
    DeviceKind.DISK:              (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.NETWORK_DISK:      (REFUSE, OMIT,     CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.BACKING_FILE:      (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    DeviceKind.LUN:               (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    DeviceKind.MEDIA:             (CARRY,  CARRY,    CARRY,    SHARED,   OMIT,       SHARED),
    DeviceKind.UEFI_VARIABLES:    (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.TPM_STATE:         (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.NIC:               (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    DeviceKind.HOST_DEVICE:       (OMIT,   OMIT,     OMIT,     REFUSE,   OMIT,       REFUSE),
    DeviceKind.MAPPING:           (OMIT,   OMIT,     OMIT,     CARRY,    CARRY,      CARRY),
    DeviceKind.COMMON_DEVICE:     (CARRY,  OMIT,     CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.SHARED_DIRECTORY:  (OMIT,   OMIT,     OMIT,     REFUSE,   SHARED,     SHARED),
    DeviceKind.HOST_FILE:         (OMIT,   OMIT,     CARRY,    SHARED,   OMIT,       SHARED),
    DeviceKind.HOST_OUTPUT:       (CARRY,  OMIT,     OMIT,     RECREATE, RECREATE,   RECREATE),
    DeviceKind.HUGEPAGES:         (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    DeviceKind.PINNING:           (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    DeviceKind.SMBIOS:            (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    DeviceKind.GENERATION_ID:     (CARRY,  RECREATE, RECREATE, CARRY,    CARRY,      CARRY),
    DeviceKind.SECURITY_OVERRIDE: (CARRY,  OMIT,     CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.ROOT_FILESYSTEM:   (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    DeviceKind.MOUNT:             (OMIT,   OMIT,     CARRY,    SHARED,   SHARED,     SHARED),
    DeviceKind.UNKNOWN:           (OMIT,   OMIT,     REFUSE,   REFUSE,   REFUSE,     REFUSE),
}
# fmt: on


@dataclass(frozen=True)
class DevicesByAction:
    """The parts of a guest, by what an operation does with them."""

    carried: tuple[DeviceOrSetting, ...]
    recreated: tuple[DeviceOrSetting, ...]
    omitted: tuple[DeviceOrSetting, ...]
    refused: tuple[DeviceOrSetting, ...]


def group_devices_by_action(
    parts: Iterable[DeviceOrSetting],
    operation: GuestOperation,
    is_shared: Callable[[DeviceSource], bool] = lambda _source: False,
) -> DevicesByAction:
    """Apply the table. is_shared: whether every node reaches a source."""
    found: dict[DeviceAction, list[DeviceOrSetting]] = {action: [] for action in DeviceAction}
    for part in parts:
        action = POLICY_TABLE[part.kind][operation.value]
        if action is SHARED:
            action = CARRY if part.source and is_shared(part.source) else REFUSE
        found[action].append(part)
    return DevicesByAction(*(tuple(found[action]) for action in (CARRY, RECREATE, OMIT, REFUSE)))
