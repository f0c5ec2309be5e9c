"""Reads the public SSH host keys of running containers, to find those that share a key."""

from __future__ import annotations

import hashlib
import os
import stat
from contextlib import ExitStack, suppress
from pathlib import Path

from agent.core.process import run
from agent.guest_model.lxc.query import list_containers
from agent.monitoring.health.model import HealthReport

KEY_TYPES = ("ecdsa", "ed25519", "rsa")
MAX_KEY_BYTES = 4096


def read_host_keys(_before: HealthReport, _now: float) -> dict[str, tuple[str, ...]]:
    """Return the digests of each running container's keys."""
    if not list_containers():
        return {}
    listed = run(["lxc-ls", "--running", "--fancy", "--fancy-format=NAME,PID"], timeout=30)
    rows = map(str.split, listed.stdout.splitlines()[1:])
    return {name: read_key_digests(Path("/proc", pid, "root")) for name, pid in rows}


def read_key_digests(root: Path) -> tuple[str, ...]:
    """Return the digests of the keys in a root file system, without their comments."""
    keys = (_read_file(root, f"etc/ssh/ssh_host_{x}_key.pub").split()[1:2] for x in KEY_TYPES)
    return tuple(hashlib.sha256(key[0]).hexdigest()[:32] for key in keys if key)


def _read_file(root: Path, path: str) -> bytes:
    """The container controls its files, so no link is followed and no device or pipe opened."""
    with suppress(OSError), ExitStack() as opened:
        found = os.open(root, os.O_PATH)
        opened.callback(os.close, found)
        for name in path.split("/"):
            found = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=found)
            opened.callback(os.close, found)
        if stat.S_ISREG(os.fstat(found).st_mode):
            # The container's lease on the file would otherwise block this.
            readable = os.open(f"/proc/self/fd/{found}", os.O_RDONLY | os.O_NONBLOCK)
            opened.callback(os.close, readable)
            return os.read(readable, MAX_KEY_BYTES)
    return b""
