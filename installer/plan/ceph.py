"""Check that an answer's cluster can run Ceph, and plan the node's settings for it."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address

from agent.core.errors import SlipwayError
from agent.node import ceph
from installer.answers.cluster import Cluster
from installer.answers.disks import DataPool
from installer.answers.schema import Answer
from installer.plan.kit import decode_kit
from installer.plan.model import StoragePlan, WriteCephConfig
from installer.plan.readback import check_agent_can_parse

WHERE = 'answer file, disk-setup.data with layout = "ceph"'


def check_ceph(answer: Answer) -> None:
    """Raise SlipwayError if the answer gives disks to Ceph, and that can work on no server."""
    entry = answer.disk_setup.ceph
    if entry is None:
        return
    if answer.cluster.mode == "none":
        raise SlipwayError(
            "Ceph keeps its copies on several nodes, but this node is in no cluster",
            where=WHERE,
            hint="Add the [cluster] table that slipway kit writes, or choose another layout.",
        )
    _check_kit(answer.cluster, entry)
    _check_name_is_free(answer)
    check_address_in_network(answer, entry, WHERE)
    config = ceph.CephConfig(network=entry.network, monitor=entry.monitor)
    check_agent_can_parse(str(ceph.PATH), ceph.render_config(config))


def _check_kit(cluster: Cluster, entry: DataPool) -> None:
    """Only a kit tells the cluster's size. Without one, the agent checks it."""
    kit = decode_kit(cluster)
    if not kit and not cluster.authority:
        return
    size = len(kit.nodes) if kit else len(cluster.tokens) + 1
    if size < 2:
        raise SlipwayError(
            "Ceph keeps its copies on several nodes, but the kit has only one",
            where=WHERE,
            hint="Create a kit for three nodes, or choose another layout.",
        )
    if size == 2 and entry.monitor is None:
        raise SlipwayError(
            "Ceph on two nodes needs a third monitor, or it would stop when either node fails",
            where=WHERE,
            hint="Set monitor to the IP address of the quorum device's host; see docs/ceph.md. Or "
            "create a kit for three nodes.",
        )
    for node, addresses in kit.nodes.items() if kit else ():
        if str(entry.monitor) in addresses:
            raise SlipwayError(
                f"the third monitor must run outside the cluster, but {entry.monitor} is {node}",
                where=WHERE,
                hint="Set monitor to the IP address of the quorum device's host.",
            )


def _check_name_is_free(answer: Answer) -> None:
    shared = (key.partition("@")[0] for key in answer.sections.get("storages", ()))
    if ceph.STORAGE in (*shared, *(storage.name for storage in answer.storage)):
        raise SlipwayError(
            f"Ceph provides the storage {ceph.STORAGE}, and another storage has that name",
            where=WHERE,
            hint="Choose another name for the other storage.",
        )


def check_address_in_network(answer: Answer, entry: DataPool, where: str) -> None:
    """Raise SlipwayError if the node cannot have an address in the entry's network."""
    network = answer.network
    if network.source != "from-answer" or any(link.dhcp for link in network.links):
        return
    own = network.static_addresses
    if entry.network and not any(ip_address(address) in entry.network for address in own):
        raise SlipwayError(
            f"the node has no address in the network {entry.network}",
            where=where,
            hint=f"It has {', '.join(own)}. Add an address in [network], or correct the key.",
        )


def plan_ceph_config(answer: Answer, storage: StoragePlan) -> Iterator[WriteCephConfig]:
    """Yield the action that writes the node's settings for Ceph, if it has disks for Ceph."""
    if entry := answer.disk_setup.ceph:
        yield WriteCephConfig(
            disks=list_ceph_disks(storage),
            network=entry.network,
            monitor=entry.monitor,
            cephfs=bool(entry.cephfs),
        )


def list_ceph_disks(storage: StoragePlan) -> tuple[str, ...]:
    """Return the paths of the disks that the plan gives to Ceph."""
    return tuple(
        disk.path for disk in storage.disks if any(x.type == "ceph" for x in disk.partitions)
    )
