"""The files through which a member finds Ceph, and its firewall for Ceph's ports."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import cycle
from pathlib import Path

from agent.cluster.network import hosts
from agent.core import ports
from agent.core.errors import OperatorRequiredError
from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render
from agent.storage.ceph import client
from agent.storage.ceph.model import GUEST_STORAGE, MONITOR_HOSTS, CephCluster, CephNode, Members

RULES = Path("/etc/slipway/ceph.nft")
HOSTS_BLOCK = hosts.Block("# Ceph's monitors, kept by slipway", "# End of Ceph's monitors")
MANAGED = "# Managed by Slipway."
# The running daemons have read tunables in ceph.conf, which override the monitors' database.
PINNED = Path("/run/slipway/ceph/pinned")


def render_config(cluster: CephCluster, name: str, address: str) -> str:
    """Return ceph.conf for a node or for the external monitor. Pure."""
    return render(
        "agent/ceph/ceph.conf",
        fsid=cluster.fsid,
        monitors=[format_monitor(each) for each in cluster.monitors.values()],
        name=name,
        address=address,
        monitor=format_monitor(address),
        guests=GUEST_STORAGE.username,
    )


def format_monitor(address: str) -> str:
    """Return a monitor's address. Brackets around several would make them one monitor."""
    return f"[v2:{ports.format_endpoint(address, ports.CEPH_MONITOR)}]"


def render_rules(own: str, peers: Iterable[str]) -> str:
    """Return the nft rules for this node's address and those of all others. Pure."""
    return render(
        "agent/ceph/ceph.nft",
        family="ip6" if ":" in own else "ip",
        own=own,
        peers=sorted({own, *(each for each in peers if (":" in each) == (":" in own))}),
        ports=", ".join(map(str, ports.CEPH)),
        mark=ports.CEPH_MARK,
    )


def format_monitor_hosts(cluster: CephCluster) -> list[str]:
    """Return the lines of /etc/hosts. Every name resolves, even with fewer monitors. Pure."""
    pairs = zip(MONITOR_HOSTS, cycle(cluster.monitors.values()), strict=False)
    return [f"{address} {name}" for name, address in pairs]


def write_node_files(members: Members, cluster: CephCluster, node: CephNode) -> None:
    """Write the files, and load the rules. Raises SlipwayError or OSError."""
    check_config_is_managed()
    peers = [address for each in members.nodes.values() for address in each.addresses]
    peers += [cluster.external] if cluster.external else []
    rules = render_rules(node.address, peers)
    run(["nft", "--file", "-"], input=rules)
    write_if_changed(RULES, rules, mode=0o644)
    _write_hosts(format_monitor_hosts(cluster))
    if "osd heartbeat grace" in _read(client.CONFIG):
        write_if_changed(PINNED, "")
    write_if_changed(client.CONFIG, render_config(cluster, members.own, node.address), mode=0o644)


def check_config_is_managed() -> None:
    """Raise OperatorRequiredError if the node has the configuration of another Ceph cluster."""
    text = _read(client.CONFIG)
    # A file without a section is damaged, and configures nothing.
    if not text.startswith(MANAGED) and re.search(r"(?m)^\W*\[.+\]", text):
        raise OperatorRequiredError(
            f"{client.CONFIG} was not written by Slipway, and would be overwritten",
            hint="Move it and its keyrings to another directory.",
        )


def delete_node_files() -> None:
    """Undo `write_node_files`, and delete the administrator's key."""
    run(["nft", "destroy", "table", "inet", "slipway_ceph"])
    _write_hosts([])
    for path in (client.ADMIN_KEYRING, client.CONFIG, RULES):
        path.unlink(missing_ok=True)


def _write_hosts(lines: list[str]) -> None:
    hosts.edit_hosts_file(lambda text: hosts.replace_block(text, HOSTS_BLOCK, lines))


def _read(path: Path) -> str:
    return path.read_text(errors="replace") if path.exists() else ""
