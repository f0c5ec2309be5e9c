"""Starts and stops Ceph's daemons through Debian's units."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from agent.core.files import write_atomically
from agent.core.process import run
from agent.node.systemd import Systemd

DATA = Path("/var/lib/ceph")
AS_CEPH = ("--setuser", "ceph", "--setgroup", "ceph")
Kind = Literal["mon", "mgr", "mds", "osd"]
# It has a file for each daemon that was started in this boot.
STARTED = Path("/run/slipway/ceph/started")


def start_daemon(kind: Kind, name: str) -> None:
    """Start a daemon, now and at every boot. Raises SlipwayError or OSError.

    One that has since been stopped, or that systemd has given up on, stays so until the next boot.
    """
    unit, systemd = f"ceph-{kind}@{name}.service", Systemd()
    # An OSD's unit is skipped while its disk or its address is missing.
    if not (STARTED / unit).exists() or systemd.ending(unit).startswith("exec-condition"):
        run(["systemctl", "reset-failed", unit], check=False)
        systemd.bring_up(("ceph.target", f"ceph-{kind}.target", unit))
        write_atomically(STARTED / unit, "")


def restart_daemon(kind: Kind, name: str) -> None:
    """Stop a daemon and start it again, whatever has stopped it before."""
    stop_daemon(kind, name)
    start_daemon(kind, name)


def stop_daemon(kind: Kind, name: str) -> None:
    """Stop a daemon, and keep it from starting at boot. Raises SlipwayError."""
    # systemd finishes the stop even if this process is interrupted.
    (STARTED / f"ceph-{kind}@{name}.service").unlink(missing_ok=True)
    run(["systemctl", "disable", "--now", f"ceph-{kind}@{name}.service"])


def give_to_ceph(*folders: Path) -> None:
    """Make the daemons' account the owner of these directories and their contents."""
    run(["chown", "--recursive", "ceph:ceph", *folders])


def flush_directory(folder: Path) -> None:
    """Flush only its file system. That of a container would wait for as long as Ceph is full."""
    run(["sync", "--file-system", folder])
