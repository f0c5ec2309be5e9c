"""The one table that says what each operation does with each kind of part. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from agent.guest_model.parts import Kind, Part, Source


class Operation(Enum):
    """The columns of the table."""

    BACKUP = 0
    RESTORE = 1
    CLONE = 2
    MIGRATION = 3
    REPLICATION = 4
    FAILOVER = 5


class Action(Enum):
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


CARRY, RECREATE, OMIT, REFUSE, SHARED = Action

# A restore omits whatever gives access to the node, because a backup is not trusted. A restore
# under another name is a restore and then a clone. A LUN's data is restored as an ordinary disk.
# Backups have media only up to a size limit, and of host files only those that the VM boots from.
# fmt: off
TABLE: dict[Kind, tuple[Action, Action, Action, Action, Action, Action]] = {
    #                        backup  restore   clone     migration replication failover
    Kind.DISK:              (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    Kind.NETWORK_DISK:      (REFUSE, OMIT,     REFUSE,   CARRY,    CARRY,      CARRY),
    Kind.BACKING_FILE:      (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    Kind.LUN:               (CARRY,  CARRY,    CARRY,    SHARED,   SHARED,     SHARED),
    Kind.MEDIA:             (CARRY,  CARRY,    CARRY,    SHARED,   OMIT,       SHARED),
    Kind.UEFI_VARIABLES:    (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    Kind.TPM_STATE:         (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    Kind.NIC:               (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    Kind.HOST_DEVICE:       (OMIT,   OMIT,     OMIT,     REFUSE,   OMIT,       REFUSE),
    Kind.SHARED_DIRECTORY:  (OMIT,   OMIT,     OMIT,     REFUSE,   SHARED,     SHARED),
    Kind.HOST_FILE:         (OMIT,   OMIT,     CARRY,    SHARED,   OMIT,       SHARED),
    Kind.HOST_OUTPUT:       (CARRY,  OMIT,     OMIT,     RECREATE, RECREATE,   RECREATE),
    Kind.HUGEPAGES:         (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    Kind.PINNING:           (CARRY,  CARRY,    CARRY,    REFUSE,   CARRY,      REFUSE),
    Kind.SMBIOS:            (CARRY,  CARRY,    RECREATE, CARRY,    CARRY,      CARRY),
    Kind.GENERATION_ID:     (CARRY,  RECREATE, RECREATE, CARRY,    CARRY,      CARRY),
    Kind.SECURITY_OVERRIDE: (CARRY,  OMIT,     CARRY,    CARRY,    CARRY,      CARRY),
    Kind.ROOT_FILESYSTEM:   (CARRY,  CARRY,    CARRY,    CARRY,    CARRY,      CARRY),
    Kind.MOUNT:             (OMIT,   OMIT,     CARRY,    SHARED,   SHARED,     SHARED),
    Kind.UNKNOWN:           (OMIT,   OMIT,     REFUSE,   REFUSE,   REFUSE,     REFUSE),
}
# fmt: on


@dataclass(frozen=True)
class Verdict:
    """The parts of a guest, by what an operation does with them."""

    carried: tuple[Part, ...]
    recreated: tuple[Part, ...]
    omitted: tuple[Part, ...]
    refused: tuple[Part, ...]


def judge(
    parts: Iterable[Part],
    operation: Operation,
    is_shared: Callable[[Source], bool] = lambda _source: False,
) -> Verdict:
    """Apply the table. is_shared: whether every node reaches a source."""
    found: dict[Action, list[Part]] = {action: [] for action in Action}
    for part in parts:
        action = TABLE[part.kind][operation.value]
        if action is SHARED:
            action = CARRY if part.source and is_shared(part.source) else REFUSE
        found[action].append(part)
    return Verdict(*(tuple(found[action]) for action in (CARRY, RECREATE, OMIT, REFUSE)))
