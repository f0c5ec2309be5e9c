"""SSH sessions in which an rsync daemon receives files into one directory.

rrsync would drop named pipes, and the whiteouts that mark deleted files in the layers of nested
containers.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from agent.core.files import write_atomically
from agent.runtime.dispatch import ssh_sessions
from agent.runtime.dispatch.ssh_sessions import SessionOffer

# These settings confine the client to the directory, and let it read nothing.
_CONFINEMENT = {
    "use chroot": "yes",
    "read only": "no",
    "write only": "yes",
    "uid": "0",
    "gid": "0",
}


def render_receiver_config(module: str, folder: Path, settings: Mapping[str, str]) -> str:
    """Return the daemon's configuration, with further `settings` of rsyncd.conf. Pure."""
    values = {"path": str(folder), **_CONFINEMENT, **settings}
    lines = "".join(f"{key} = {value}\n" for key, value in values.items())
    return f"reverse lookup = no\n[{module}]\n{lines}"


def rsync_config_path(session: str) -> Path:
    """Return the file with the configuration of a session's daemon."""
    return ssh_sessions.FOLDER / f"{session}.conf"


def offer_rsync_session(
    session: str, key: str, config: str, *, seconds: int, once: bool
) -> SessionOffer:
    """Let the holder of a key use a daemon with this configuration; see `offer_session`."""
    path = rsync_config_path(session)
    write_atomically(path, config)
    daemon = ("rsync", "--server", "--daemon", f"--config={path}", ".")
    return ssh_sessions.offer_session(session, key, daemon, seconds=seconds, once=once)
