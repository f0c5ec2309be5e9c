"""Start this node's Corosync and Pacemaker, and check whether the node is online."""

from __future__ import annotations

from pathlib import Path

from agent.cluster.pacemaker import corosync_conf
from agent.cluster.view import read_members
from agent.core.errors import SlipwayError
from agent.core.wait import wait_until
from agent.node.systemd import Systemd

UNITS = ("corosync.service", "pacemaker.service")
# One node alone waits 20 s (dc-deadtime) before it becomes the controller.
ONLINE_SECONDS = 240.0
# After an interrupted join the members may not know this node, so it requests to be added again
# when this timeout expires.
RESUME_SECONDS = 90.0


def is_cluster_configured(path: Path = corosync_conf.PATH) -> bool:
    """Return whether this node has a corosync.conf."""
    return path.exists()


def is_known_to_members(systemd: Systemd, path: Path = corosync_conf.PATH) -> bool:
    """Return whether all running members have loaded a configuration that includes this node.

    pcs distributes the configuration, makes the running members reload it, enables the new node's
    units, and then starts it. If the node starts earlier, only some members accept it: memberships
    form repeatedly, and the CIB cannot be changed. Raises TransientError.
    """
    return is_cluster_configured(path) and all(systemd.enabled(name) for name in UNITS)


def is_online(name: str) -> bool:
    """Return whether this node is online in a quorate cluster that has a controller."""
    try:
        view = read_members(name)
    except SlipwayError:
        return False
    return view.quorate and view.leader is not None and name in view.online


def start_and_wait(name: str, systemd: Systemd, seconds: float = ONLINE_SECONDS) -> None:
    """Start Corosync and Pacemaker, and wait until this node is online. Raises TransientError."""
    systemd.bring_up(UNITS)
    wait_until(lambda: is_online(name), seconds, f"{name} to be online in the cluster")
