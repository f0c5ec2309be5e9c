"""SSH keys between members, used only for replication.

A member with a job publishes its public key and its SSH host key in the CIB: the record `ssh-NODE`
is `KEY HOSTKEY`. The key may run only /usr/lib/slipway/replication-target, which allows syncoid's
commands on the disks that the record `disks-KEY` names.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from agent.cluster.store.registry import REPLICATION_KEYS
from agent.core.files import write_if_changed
from agent.core.process import run
from agent.ha.replication.plan import KNOWN_HOSTS, SSH_DIR, SSH_KEY_PATH

AUTHORIZED_KEYS = SSH_DIR / "authorized_keys"
HOST_KEY = Path("/etc/ssh/ssh_host_ed25519_key.pub")
FORCED_COMMAND = "/usr/lib/slipway/replication-target"
KEY_TYPE = "ssh-ed25519"
KEYGEN_TIMEOUT_SECONDS = 60
_TEXT = re.compile(r"([A-Za-z0-9+/=]+) ([A-Za-z0-9+/=]+)")


def parse_member_keys(texts: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Return the base64 public key and host key of every member that has published them."""
    found = REPLICATION_KEYS.with_codec(_TEXT.fullmatch).read_all(texts)
    return {node: (match[1], match[2]) for node, match in found.items()}


def render_ssh_files(
    known: Mapping[str, tuple[str, str]], members: Mapping[str, tuple[str, ...]], own: str
) -> dict[Path, str]:
    """Return the contents of authorized_keys and known_hosts by path.

    `members` has each member's IP addresses. Keys of former members are left out.
    """
    allowed, hosts = [], []
    for node, (key, host) in sorted(known.items()):
        if node != own and node in members:
            sources = ",".join(members[node])
            options = f'restrict,from="{sources}",command="{FORCED_COMMAND} {node}"'
            allowed.append(f"{options} {KEY_TYPE} {key} slipway-{node}\n")
            hosts.append(f"{node} {KEY_TYPE} {host}\n")
    return {AUTHORIZED_KEYS: "".join(allowed), KNOWN_HOSTS: "".join(hosts)}


def write_changed_files(texts: Mapping[Path, str]) -> None:
    """Write the files that differ. Raises OSError."""
    for path, text in texts.items():
        write_if_changed(path, text)


def ensure_local_keys(key: Path = SSH_KEY_PATH, host: Path = HOST_KEY) -> str:
    """Return this node's key record, generating the key if needed. Raises CommandFailed,
    OSError.
    """
    if not key.exists():
        key.parent.mkdir(parents=True, exist_ok=True)
        make = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "slipway"]
        run([*make, "-f", key], timeout=KEYGEN_TIMEOUT_SECONDS)
    public = key.with_name(f"{key.name}.pub")
    return " ".join(path.read_text().split()[1] for path in (public, host))
