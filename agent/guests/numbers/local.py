"""This node's own part of the numbers: its table while it is standalone, and its locks."""

from __future__ import annotations

import fcntl
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.cluster.local_store import LocalRecordStore
from agent.core.caller import Role
from agent.core.files import write_atomically
from agent.core.operation import Request, operation
from agent.guests.numbers.model import TABLE, NodeNumbers, NumberTable
from agent.ownership.keys import make_guest_key
from agent.ownership.operations import list_local_keys
from agent.ownership.query import list_ha_markers, list_lxc_names, read_local_definition

STORE = LocalRecordStore(Path("/var/lib/slipway/numbers"))
LOCKS = Path("/run/slipway/numbers")
# The time in which a task must begin to create the guest for which a number was leased.
LEASE_SECONDS = 120


def read_node_numbers() -> NodeNumbers:
    """Read what other members need to know. Raises OSError."""
    # In this order, because a creation locks before its lease ends, and defines before it unlocks.
    held = frozenset(int(x.stem) for x in LOCKS.glob("*.lease") if read_lease(int(x.stem)))
    held |= {int(path.stem) for path in LOCKS.glob("*.held") if _is_locked(path)}
    keys = list_ha_markers().union(list_local_keys(Request()))
    entries = (TABLE.read(STORE.texts()) or NumberTable()).entries
    return NodeNumbers(keys=keys, held=held, former={x.key: x.number for x in entries})


def list_defined_keys() -> list[str]:
    """Return a standalone node's guests. A container counts once its creation is complete."""
    keys = list_local_keys(Request())
    # As in a cluster, the containers that lxc-create has made count too.
    names = list_lxc_names()
    others = (make_guest_key("container", x) for x in names if re.fullmatch(r"[\w.-]+", x, re.A))
    found = dict.fromkeys((*keys, *others))
    return [key for key in found if key.startswith("vm-") or read_local_definition(key)]


@contextmanager
def lock_table() -> Iterator[None]:
    """Let one process of this node change the table, so that only members compete for the store."""
    with _lock("table"):
        yield


@contextmanager
def hold_number(number: int) -> Iterator[None]:
    """Show that this node is working on the guest with this number, until the process ends."""
    with _lock(f"{number}.held"):
        yield


def write_lease(number: int, key: str) -> None:
    """Hold a number for a guest that another process is about to create."""
    write_atomically(LOCKS / f"{number}.lease", f"{time.monotonic() + LEASE_SECONDS} {key}")


def read_lease(number: int) -> str:
    """Return the key of the guest for which a number is leased, or ""."""
    with suppress(FileNotFoundError):
        deadline, key = (LOCKS / f"{number}.lease").read_text().split()
        return key if time.monotonic() < float(deadline) else ""
    return ""


def end_lease(number: int) -> None:
    """End a number's lease, if it has one."""
    (LOCKS / f"{number}.lease").unlink(missing_ok=True)


@contextmanager
def _lock(name: str) -> Iterator[None]:
    LOCKS.parent.mkdir(parents=True, exist_ok=True)
    # A user who could open a lock could block every creation.
    LOCKS.mkdir(mode=0o700, exist_ok=True)
    with (LOCKS / name).open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _is_locked(path: Path) -> bool:
    with path.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


@operation("guest.numbers.here", role=Role.VIEWER, changes=False)
def describe_local_numbers(_request: Request) -> NodeNumbers:
    """Report this node's guests, their former numbers, and the numbers that it holds."""
    return read_node_numbers()
