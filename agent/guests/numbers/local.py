"""This node's own part of the numbers: its table while it is standalone, and its locks."""

from __future__ import annotations

import fcntl
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.cluster.local_store import LocalRecordStore
from agent.core.operation import Request
from agent.guests.definitions.model import make_guest_key
from agent.guests.definitions.operations import list_local_keys
from agent.guests.definitions.query import list_ha_markers, list_lxc_names, read_local_definition
from agent.guests.numbers.model import TABLE, NodeNumbers, NumberTable

STORE = LocalRecordStore(Path("/var/lib/slipway/numbers"))
LOCKS = Path("/run/slipway/numbers")


def read_node_numbers() -> NodeNumbers:
    """Read what other members need to know. Raises OSError."""
    # The locks come first: a creation defines its guest before it releases its lock.
    held = frozenset(int(path.stem) for path in LOCKS.glob("*.held") if _is_locked(path))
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
