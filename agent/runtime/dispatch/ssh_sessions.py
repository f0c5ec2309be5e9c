"""Streams between a client and one program on a member, which SSH carries.

The client makes a key for the occasion, and sends it with an operation. The member accepts that key
for a limited time and only to run that program, and replies with its host key. SSH provides what
operations lack: terminals, data of any size, and the program's exit status.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated

from pydantic import Field

from agent.cluster.names import local_node_name
from agent.core.caller import current_caller
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.process import ENVIRONMENT, run

FOLDER = Path("/run/slipway/sessions")
# etc/ssh/sshd_config.d/80-slipway-replication.conf names this file.
AUTHORIZED_KEYS = FOLDER / "authorized_keys"
HOST_KEY = Path("/etc/ssh/ssh_host_ed25519_key.pub")
KEY_TYPE = "ssh-ed25519"
PublicKey = Annotated[str, Field(pattern=r"^[A-Za-z0-9+/]{68}$")]


class SessionOffer(LenientModel):
    """Where the client connects to, and the key with which that host identifies itself."""

    host: str
    host_key: PublicKey


def offer_session(
    name: str, key: str, argv: Sequence[str], *, seconds: int, once: bool
) -> SessionOffer:
    """Let the holder of a key run a program as root. An earlier offer of this name ends.

    Args:
        seconds: The time within which the client must connect. A session itself has no limit.
        once: The program runs only for the first connection.
    """
    script, end = FOLDER / f"{name}.sh", int(time.time()) + seconds
    lines = [f"export PATH={ENVIRONMENT['PATH']}", *(['rm -- "$0" || exit'] if once else [])]
    write_atomically(script, "\n".join([*lines, f"exec {shlex.join(argv)}\n"]))
    expiry = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(end))
    options = f'restrict,pty,expiry-time="{expiry}",command="/bin/sh {script}"'
    _replace_keys(name, f"{options} {KEY_TYPE} {key} {end} {name}\n")
    host = local_node_name() if current_caller().origin else "localhost"
    return SessionOffer(host=host, host_key=HOST_KEY.read_text().split()[1])


def end_offer(name: str) -> None:
    """Accept no further connections for an offer."""
    if AUTHORIZED_KEYS.exists():
        _replace_keys(name, "")
        (FOLDER / f"{name}.sh").unlink(missing_ok=True)


def _replace_keys(name: str, line: str) -> None:
    with file_lock(FOLDER / "lock"):
        kept = []
        for old in AUTHORIZED_KEYS.read_text().splitlines(True) if AUTHORIZED_KEYS.exists() else ():
            end, other = old.split()[-2:]
            if other != name and int(end) < time.time():
                (FOLDER / f"{other}.sh").unlink(missing_ok=True)
            elif other != name:
                kept.append(old)
        write_atomically(AUTHORIZED_KEYS, "".join([*kept, line]))


@dataclass(frozen=True)
class SessionKey:
    """A client's key, whose files are in `folder`."""

    folder: Path

    @property
    def public(self) -> str:
        """The public key, which goes into the request."""
        return (self.folder / "key.pub").read_text().split()[1]

    def trust(self, offer: SessionOffer) -> None:
        """Accept the host that has made an offer for this key."""
        (self.folder / "known_hosts").write_text(f"{offer.host} {KEY_TYPE} {offer.host_key}\n")

    @property
    def ssh(self) -> tuple[str, ...]:
        """The command line that connects to the host which follows it."""
        options = {
            "BatchMode": "yes",
            "ConnectTimeout": "30",
            "EscapeChar": "none",
            "GlobalKnownHostsFile": "/dev/null",
            "IdentitiesOnly": "yes",
            "IdentityFile": self.folder / "key",
            "LogLevel": "ERROR",
            "ServerAliveInterval": "20",
            "StrictHostKeyChecking": "yes",
            "User": "root",
            "UserKnownHostsFile": self.folder / "known_hosts",
        }
        return "ssh", "-F", "/dev/null", *(f"-o{key}={value}" for key, value in options.items())


@contextmanager
def make_session_key() -> Iterator[SessionKey]:
    """Create a key that exists only in the context."""
    with TemporaryDirectory(prefix="slipway-session-") as folder:
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", Path(folder, "key")])
        yield SessionKey(Path(folder))
