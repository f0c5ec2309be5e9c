"""The section [transfers]. Each member publishes its addresses on the dedicated networks."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from agent.cluster.network.links import read_local_addresses
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import TRANSFER_ADDRESSES
from agent.configuration import Section
from agent.ha.transfers.model import TransfersConfig


def choose_addresses(
    config: TransfersConfig, local: Collection[str], links: Sequence[str]
) -> tuple[tuple[str, ...], list[str]]:
    """Return a member's addresses on the dedicated networks, and what is wrong with them. Pure.

    Its address on a cluster link has precedence, because the virtual IP may be in that network too.
    """
    chosen, problems = set[str](), []
    for kind, settings in (("migration", config.migration), ("replication", config.replication)):
        found = settings.select_addresses(links)[:1] or settings.select_addresses(sorted(local))
        if len(found) == 1:
            chosen.update(found)
        elif settings.network:
            what = f"several addresses ({', '.join(found)})" if found else "no address"
            problems.append(
                f"the node has {what} in the {kind} network {settings.network}, "
                f"so its {kind} uses the first cluster link"
            )
    return tuple(sorted(chosen)), problems


def publish_addresses(config: TransfersConfig, node: str) -> list[str]:
    """Tell the other members where to send data, and which source addresses to accept."""
    cluster = corosync_conf.read_corosync_conf()
    if cluster is None:
        return []
    links = [x for member in cluster.nodes if member.name == node for x in member.addresses]
    local = {str(x.ip) for interface in read_local_addresses().values() for x in interface}
    addresses, problems = choose_addresses(config, local, links)
    store, record = Cib(), TRANSFER_ADDRESSES[node]
    if addresses != (record.read(store.texts()) or ()):
        if addresses:
            record.write(store, addresses)
        else:
            record.delete(store)
    return problems


SECTION = Section(
    name="transfers", type=TransfersConfig, default=TransfersConfig(), apply=publish_addresses
)
