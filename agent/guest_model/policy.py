"""The one table that says what each operation does with each kind of part. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from agent.guest_model.parts import Part, PartKind, PartSource


class GuestOperation(Enum):
    """The columns of the table."""

    BACKUP = 0
    RESTORE = 1
    CLONE = 2
    MIGRATION = 3
    REPLICATION = 4
    FAILOVER = 5


class PartAction(Enum):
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


CARRY, RECREATE, OMIT, REFUSE, SHARED = PartAction

# A restore omits whatever gives access to the node, because a backup is not trusted. A restore
# under another name is a restore and then a clone. A LUN's data is restored as an ordinary disk.
# Backups have media only up to a size limit, and of host files only those that the VM boots from.
_Row = tuple[PartAction, PartAction, PartAction, PartAction, PartAction, PartAction]
# fmt: off
POLICY_TABLE: dict[PartKind, _Row] = {
    #                        backup  restore   clone     migration replication failover
    PartKind.DISK:              (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    PartKind.NETWORK_DISK:      (REFUSE, OMIT,     REFUSE,   CARRY,    CARRY,      CARRY),
    PartKind.BACKING_FILE:      (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    PartKind.LUN:               (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    PartKind.MEDIA:             (CARRY,  CARRY,    CARRY,    SHARED,   OMIT,       SHARED),
    PartKind.UEFI_VARIABLES:    (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    PartKind.TPM_STATE:         (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    PartKind.NIC:               (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    PartKind.HOST_DEVICE:       (OMIT,   OMIT,     OMIT,     REFUSE,   OMIT,       REFUSE),
    PartKind.SHARED_DIRECTORY:  (OMIT,   OMIT,     OMIT,     REFUSE,   SHARED,     SHARED),
    PartKind.HOST_FILE:         (OMIT,   OMIT,     CARRY,    SHARED,   OMIT,       SHARED),
    PartKind.HOST_OUTPUT:       (CARRY,  OMIT,     OMIT,     RECREATE, RECREATE,   RECREATE),
    PartKind.HUGEPAGES:         (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    PartKind.PINNING:           (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    PartKind.SMBIOS:            (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    PartKind.GENERATION_ID:     (CARRY,  RECREATE, RECREATE, CARRY,    CARRY,      CARRY),
    PartKind.SECURITY_OVERRIDE: (CARRY,  OMIT,     CARRY,    CARRY,    CARRY,      CARRY),
    PartKind.ROOT_FILESYSTEM:   (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    PartKind.MOUNT:             (OMIT,   OMIT,     CARRY,    SHARED,   SHARED,     SHARED),
    PartKind.UNKNOWN:           (OMIT,   OMIT,     REFUSE,   REFUSE,   REFUSE,     REFUSE),
}
# fmt: on


@dataclass(frozen=True)
class PolicyVerdict:
    """The parts of a guest, by what an operation does with them."""

    carried: tuple[Part, ...]
    recreated: tuple[Part, ...]
    omitted: tuple[Part, ...]
    refused: tuple[Part, ...]


def apply_policy(
    parts: Iterable[Part],
    operation: GuestOperation,
    is_shared: Callable[[PartSource], bool] = lambda _source: False,
) -> PolicyVerdict:
    """Apply the table. is_shared: whether every node reaches a source."""
    found: dict[PartAction, list[Part]] = {action: [] for action in PartAction}
    for part in parts:
        action = POLICY_TABLE[part.kind][operation.value]
        if action is SHARED:
            action = CARRY if part.source and is_shared(part.source) else REFUSE
        found[action].append(part)
    return PolicyVerdict(*(tuple(found[action]) for action in (CARRY, RECREATE, OMIT, REFUSE)))
