"""Receives a stopped VM's volume with rsync over SSH."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.ownership.disk_dependencies import check_unused_by_guests
from agent.ownership.keys import make_guest_key
from agent.runtime.dispatch.rsync_sessions import offer_rsync_session, render_receiver_config
from agent.runtime.dispatch.ssh_sessions import SessionOffer
from agent.storage.volumes.query import read_storages

CONNECT_SECONDS = 120
RSYNC_MODULE = "volume"


def find_unused_volume(storage: str, name: str, vm: str) -> Path:
    """Return a volume's file or device. Raises SlipwayError if any guest but `vm` needs it."""
    volume = read_storages().get_volume(storage, name)
    path = Path(volume.source.path)
    if not path.is_file() and not path.is_block_device():
        raise SlipwayError(f"{volume} has no file or device", code=ErrorCode.NOT_FOUND)
    check_unused_by_guests(path, but=make_guest_key("vm", vm))
    return path.resolve()


def offer_upload(path: Path, key: str) -> SessionOffer:
    """Let the holder of a key overwrite a file or device once."""
    session = f"upload-{hashlib.sha256(bytes(path)).hexdigest()[:16]}"
    config = render_rsync_config(path)
    return offer_rsync_session(session, key, config, seconds=CONNECT_SECONDS, once=True)


def render_rsync_config(path: Path) -> str:
    """Return the configuration of an rsync daemon that writes only this file or device. Pure."""
    # Spaces and wildcards have a meaning in the filter, where "?" matches any one byte.
    pattern = re.sub(rb"[^\w.+-]", b"?", path.name.encode()).decode()
    settings = {"refuse options": "!write-devices", "filter": f"+ /{pattern} - *"}
    return render_receiver_config(RSYNC_MODULE, path.parent, settings)
