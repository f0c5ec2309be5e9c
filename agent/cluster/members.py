"""Keep /etc/hosts, the firewall, csync2 and chrony in step with the cluster's members.

pcs distributes corosync.conf, the list of members, after every change. slipway-members.path watches
that file. It also watches the join tokens, on which the firewall of a /32 or /128 link depends.
"""

from __future__ import annotations

import time
from pathlib import Path

from agent.cluster.clock import peers
from agent.cluster.names import own_name
from agent.cluster.network import csync2, firewall, hosts
from agent.cluster.network.links import own_addresses, own_routes
from agent.cluster.pacemaker import configuration
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.configuration import Configuration
from agent.cluster.trust.records import Records
from agent.core.errors import CommandFailed, Retry
from agent.node.systemd import Systemd

UNIT = "slipway-members.path"
LOOKS = 20
# note-records replaces this file when the join tokens in the CIB change.
TOKENS = Path("/run/slipway/records/tokens")


def refresh(systemd: Systemd | None = None) -> None:
    """Update the configuration files for the current members.

    Repeats until the inputs are stable, because systemd misses changes while the service runs.
    Raises Retry while this node lacks its cluster addresses, OSError or SlipwayError.
    """
    seen = _read_inputs()
    for _ in range(LOOKS):
        if seen[0] is None:
            return
        _apply(seen[0], systemd or Systemd())
        before, seen = seen, _read_inputs()
        if seen == before:
            return
    raise Retry("the cluster's members keep changing")


def _read_inputs() -> tuple[Configuration | None, bytes]:
    return configuration.read(), TOKENS.read_bytes() if TOKENS.exists() else b""


def _apply(conf: Configuration, systemd: Systemd) -> None:
    own = own_name()
    members = {node.name: node.addresses for node in conf.nodes}
    hosts.update(members, own)
    csync2.configure(members, own)
    ours, addresses = members.get(own, ()), own_addresses()
    known = {str(x.ip) for link in addresses.values() for x in link}
    if not ours or not known.issuperset(ours):
        raise Retry(f"the node does not have its addresses in the cluster: {', '.join(ours)}")
    everyone = [address for node in members.values() for address in node]
    networks = firewall.networks(ours, addresses, everyone, own_routes(), _has_valid_token)
    if firewall.update(networks, links=firewall.links_of(members, own)):
        systemd.restart(firewall.UNIT)
    if peers.write_sources(links[0] for name, links in members.items() if name != own):
        systemd.restart(peers.UNIT)


def _has_valid_token() -> bool:
    """Whether a node may be about to join. A member without a running Pacemaker enrols no node."""
    try:
        tokens = Records(Cib().texts()).tokens()
    except CommandFailed:
        return False
    return any(token.expires > time.time() for token in tokens.values())
