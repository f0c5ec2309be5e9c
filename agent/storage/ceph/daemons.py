"""Starts and stops Ceph's daemons through Debian's units."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from agent.core.process import run
from agent.node.systemd import Systemd

DATA = Path("/var/lib/ceph")
AS_CEPH = ("--setuser", "ceph", "--setgroup", "ceph")
Kind = Literal["mon", "mgr", "osd"]


def start_daemon(kind: Kind, name: str) -> None:
    """Start a daemon, now and at every boot. Raises SlipwayError."""
    Systemd().bring_up(("ceph.target", f"ceph-{kind}.target", f"ceph-{kind}@{name}.service"))


def stop_daemon(kind: Kind, name: str) -> None:
    """Stop a daemon, and keep it from starting at boot. Raises SlipwayError."""
    run(["systemctl", "disable", "--now", f"ceph-{kind}@{name}.service"])


def give_to_ceph(*folders: Path) -> None:
    """Make the daemons' account the owner of these directories and their contents."""
    run(["chown", "--recursive", "ceph:ceph", *folders])


def flush_directory(folder: Path) -> None:
    """Flush only its file system. That of a container would wait for as long as Ceph is full."""
    run(["sync", "--file-system", folder])
