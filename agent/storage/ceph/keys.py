"""The monitors' key, from which a server obtains all other keys. It is as secret as root's."""

from __future__ import annotations

import base64
import hashlib
import re
import secrets
import struct
import time
from collections.abc import Sequence
from pathlib import Path

from agent.core.files import write_atomically, write_if_changed
from agent.storage.ceph import client
from agent.storage.ceph.daemons import DATA, Kind, give_to_ceph

FOLDER = Path("/var/lib/slipway/ceph")
MONITOR = "mon."
AES, KEY_BYTES = 1, 16
ADMIN_CAPS = [word for daemon in ("mon", "osd", "mgr", "mds") for word in (daemon, "allow *")]


def generate_key() -> str:
    """Return a new key in the encoding of `ceph-authtool --gen-print-key`."""
    header = struct.pack("<HIIH", AES, int(time.time()), 0, KEY_BYTES)
    return base64.b64encode(header + secrets.token_bytes(KEY_BYTES)).decode()


def monitor_keyring_path(fsid: str) -> Path:
    """Return the file with the monitors' key. A node may have belonged to other clusters."""
    return FOLDER / f"{fsid}.keyring"


def read_monitor_key(fsid: str) -> str:
    """Return the monitors' keyring; empty if this node lacks it, or if it is damaged."""
    path = monitor_keyring_path(fsid)
    text = path.read_text(errors="replace") if path.exists() else ""
    return text if (key := parse_key(text)) and text == format_monitor_keyring(key) else ""


def parse_key(keyring: str) -> str:
    """Return the first key in a keyring, or ""."""
    found = re.search(r"key = ([A-Za-z0-9+/]{38}==)", keyring)
    return found[1] if found else ""


def digest_keyring(keyring: str) -> str:
    """Return what identifies a keyring in the cluster's records, without revealing it."""
    return hashlib.sha256(keyring.encode()).hexdigest()[:16]


def format_monitor_keyring(key: str) -> str:
    """Return the keyring with which monitors are created."""
    return f'[{MONITOR}]\n\tkey = {key}\n\tcaps mon = "allow *"\n'


def save_monitor_key(fsid: str, keyring: str) -> None:
    """Store the monitors' keyring. Raises OSError."""
    write_atomically(monitor_keyring_path(fsid), keyring)


def save_next_key(fsid: str, keyring: str) -> None:
    """Store the keyring that a rotation is about to announce. Raises OSError."""
    save_monitor_key(f"{fsid}-next", keyring)


def use_next_key(fsid: str, digest: str) -> None:
    """Make that keyring the current one, if it has been announced. Raises OSError."""
    if digest_keyring(read_monitor_key(f"{fsid}-next")) == digest:
        monitor_keyring_path(f"{fsid}-next").replace(monitor_keyring_path(fsid))


def fetch_admin_key(fsid: str) -> None:
    """Store the administrator's key, which waits for the monitors' quorum. Raises SlipwayError."""
    with client.connect(MONITOR, monitor_keyring_path(fsid)) as ceph:
        keyring = _fetch_keyring(ceph, client.ADMIN, ADMIN_CAPS)
    write_if_changed(client.ADMIN_KEYRING, keyring)


def fetch_daemon_key(ceph: client.Ceph, kind: Kind, name: str, caps: Sequence[str]) -> None:
    """Store a daemon's key in its directory. Raises SlipwayError or OSError."""
    path = DATA / kind / f"ceph-{name}" / "keyring"
    write_if_changed(path, _fetch_keyring(ceph, f"{kind}.{name}", caps))
    give_to_ceph(path.parent)


def _fetch_keyring(ceph: client.Ceph, entity: str, caps: Sequence[str]) -> str:
    """After an interrupted rotation, Ceph's own text has a pending key, which it cannot parse."""
    key = ceph.ask("auth get-or-create-key", entity=entity, caps=caps)["key"]
    return f"[{entity}]\n\tkey = {key}\n"


def replace_key(ceph: client.Ceph, entity: str) -> str:
    """Give an account a new key, and return it. Its open sessions continue."""
    ceph.ask("auth get-or-create-pending", entity=entity)
    ceph.ask("auth commit-pending", entity=entity)
    return str(ceph.ask("auth get-key", entity=entity)["key"])
