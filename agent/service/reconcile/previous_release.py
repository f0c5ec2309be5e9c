"""Opens the previous release's ports for a member that runs it, and closes them after the last.

They close only when every member answers that it cannot roll back, and open only when one answers
as the previous release does. A silent member therefore changes nothing, and neither does the
snapshot of a later upgrade.
"""

from __future__ import annotations

from agent.cluster import peer_config
from agent.cluster.network import tunnel
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.previous_release import channels
from agent.cluster.trust import authority
from agent.cluster.trust.identity import read_node_certificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.operation import Request
from agent.core.process import run
from agent.node.systemd import CALL_SECONDS, Systemd
from agent.runtime.dispatch.operations import (
    ONE_CHANNEL,
    ONLY_ONE_CHANNEL,
    have_all_members,
    list_features,
)
from agent.runtime.dispatch.router import call_in_parallel


def reconcile_previous_release() -> None:
    """Switch the units, the tunnel and the firewall. Raises SlipwayError or OSError."""
    systemd = Systemd()
    if _is_needed():
        systemd.bring_up(channels.SOCKETS)
    elif channels.is_served():
        # The marker goes last, so that an interrupted run is repeated.
        run(["systemctl", "stop", *channels.UNITS], timeout=CALL_SECONDS)
        for unit in reversed(channels.SOCKETS):
            run(["systemctl", "disable", unit], timeout=CALL_SECONDS)
    folder = ClusterStateDir()
    if _is_tunnelled() != channels.is_served() and (certificate := read_node_certificate(folder)):
        peer_config.refresh_peer_config(systemd)
        tunnel.configure(authority.node_addresses(certificate), folder)
        systemd.restart(tunnel.UNIT)


def _is_needed() -> bool:
    if channels.is_served():
        return not have_all_members(ONLY_ONE_CHANNEL)
    answers = call_in_parallel(list_features, Request(), corosync_conf.list_node_names()).values()
    return any(not each.exception() and ONE_CHANNEL not in each.result() for each in answers)


def _is_tunnelled() -> bool:
    return tunnel.STUNNEL.exists() and "[csync2-" in tunnel.STUNNEL.read_text()
