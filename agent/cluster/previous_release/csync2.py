"""Exchange firmware state with members of the previous release: csync2 inside the TLS tunnel.

The tunnel ends on the receiving member, which therefore sees every sender at 127.0.0.1. csync2
accepts a host name only from that name's address. A sender thus calls itself NODE.tunnel, which
/etc/hosts maps to 127.0.0.1, and addresses receivers by their real names. Sending and receiving
need separate configurations for this.
"""

from __future__ import annotations

import hashlib
import shutil
from collections.abc import Iterable, Sequence
from pathlib import Path

from agent.cluster.network.tunnel import tunnel_hostname
from agent.cluster.paths import COPIES, SHARED_SECRET
from agent.cluster.previous_release.channels import is_served
from agent.core.errors import TransientError
from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render

FOLDER = Path("/etc/slipway/csync2")
# csync2@.service uses the receiving configuration.
SENDING, RECEIVING = FOLDER / "send", FOLDER / "receive"
SECRET = FOLDER / "key"
SECONDS = 300


def render_configurations(nodes: Iterable[str], own: str) -> dict[Path, str]:
    """Render csync2's configuration files for these members."""
    names = sorted(nodes)
    sending = [tunnel_hostname(name) if name == own else name for name in names]
    hosts = {SENDING: sending, RECEIVING: [tunnel_hostname(name) for name in names]}
    return {
        folder
        / "csync2.cfg": render(
            "agent/etc/slipway/csync2.cfg", hosts=known, key=SECRET, folder=COPIES
        )
        for folder, known in hosts.items()
    }


def derive_key(shared: bytes) -> str:
    """Derive csync2's key, which keeps out local users who can bypass the tunnel.

    `shared` is Corosync's key, which all members have and which is rotated after a removal.
    """
    return hashlib.sha256(b"slipway csync2 " + shared).hexdigest()


def configure(nodes: Iterable[str], own: str) -> None:
    """Write configurations and key for these members, or delete them if unused. Raises OSError."""
    if not is_served():
        shutil.rmtree(FOLDER, ignore_errors=True)
        return
    for path, text in render_configurations(nodes, own).items():
        write_if_changed(path, text, mode=0o644)
    write_if_changed(SECRET, derive_key(SHARED_SECRET.read_bytes()) + "\n")


def send_files(own: str, files: Sequence[Path], nodes: Sequence[str]) -> None:
    """Send files to members, overwriting their copies. Raises SlipwayError.

    The files are marked dirty first, because csync2 remembers what it has sent but not whether the
    copy still exists. Forcing is safe, because only this member writes these files.
    """
    if not is_served():
        raise TransientError(
            f"the tunnel to {', '.join(nodes)}, which runs the previous release, is not open yet",
            hint="It opens within a minute. See: slipway reconcile status",
        )
    common, env = ["csync2", "-N", tunnel_hostname(own), "-B"], {"CSYNC2_SYSTEM_DIR": str(SENDING)}
    run([*common, "-F", "-m", *files], env=env, timeout=SECONDS)
    run([*common, "-P", ",".join(nodes), "-u", *files], env=env, timeout=SECONDS)
