"""Reads the public SSH host keys of containers, to find those that share a key."""

from __future__ import annotations

import hashlib
import os
import stat
from contextlib import ExitStack, suppress
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.lxc.query import find_metadata, list_containers, read_configuration
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.monitoring.health.model import HealthReport
from agent.node.storage import Directory, Zfs

KEY_TYPES = ("ecdsa", "ed25519", "rsa")
MAX_KEY_BYTES = 4096


def read_host_keys(before: HealthReport, _now: float) -> dict[str, tuple[str, ...]]:
    """Return the digests of each container's keys."""
    if not (names := list_containers()):
        return {}
    listed = run(["lxc-ls", "--running", "--fancy", "--fancy-format=NAME,PID"], timeout=30)
    rows = map(str.split, listed.stdout.splitlines()[1:])
    running = {name: read_key_digests(Path("/proc", pid, "root")) for name, pid in rows}
    return {name: _read_stopped(name, before) for name in names if name not in running} | running


def _read_stopped(name: str, before: HealthReport) -> tuple[str, ...]:
    """A check must not mount a disk, so the keys on a block device are those that it last saw."""
    with suppress(SlipwayError, OSError):
        root = find_metadata(name, read_configuration(name)).disks[0]
        if isinstance(root.storage, Directory | Zfs):
            return read_key_digests(ContainerVolumes(root.storage)[root.name_for(name)].path)
    return before.host_keys.get(name, ())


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
