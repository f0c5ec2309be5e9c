"""Give a formed cluster what its nodes' answer files add to the kit: further links, and HA.

A cluster forms with the settings of its kit, because each node knows only its own answer file. Both
additions change all members at once, so a node that asks for one waits until all are online.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence

from agent.cluster import ha, status
from agent.cluster.membership_lock import lock_membership
from agent.cluster.network.links import read_local_addresses, resolve_link_addresses
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.readdress import certify_addresses
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import ADDED_LINKS
from agent.core.command_plan import Command, command, run_plan
from agent.core.errors import OperatorRequiredError, TransientError
from agent.node.config import PATH, ClusterConfig

Members = Mapping[str, Sequence[str]]
HINT = f"to continue without it, remove links and ha from [cluster] in {PATH}, and reboot"
log = logging.getLogger(__name__)


def plan_added_links(own: str, members: Members, wanted: Members) -> tuple[Command, ...]:
    """Plan the links that `own` wants, from each node's current and wanted addresses.

    Raises TransientError unless every member has an address on each.
    """
    links = range(len(members[own]), len(wanted[own]))
    if links and (lacking := [x for x in members if len(wanted.get(x, ())) < len(wanted[own])]):
        raise TransientError(
            f"these nodes have no address for the cluster's further link yet: {', '.join(lacking)}",
            hint=f"each answer file needs the same number of links; {HINT}",
        )
    return tuple(
        command("pcs", "cluster", "link", "add", *(f"{x}={wanted[x][link]}" for x in members))
        for link in links
    )


def apply_kit_additions(own: str, config: ClusterConfig, shared: RecordStore) -> None:
    """Add the links and enable HA, or resume that. Raises SlipwayError."""
    if len(config.links) > len(_read_members()[own]):
        _add_links(own, config, shared)
    ADDED_LINKS[own].delete(shared)
    if config.ha and not status.read_cluster(own, ClusterSnapshot())[0].ha:
        _require_all_members(own, "HA")
        with lock_membership(shared, own):
            try:
                ha.enable_ha(own)
            except OperatorRequiredError as error:
                raise OperatorRequiredError(error.message, hint=f"{error.hint}\n{HINT}") from error


def _add_links(own: str, config: ClusterConfig, shared: RecordStore) -> None:
    found = resolve_link_addresses(config.links, read_local_addresses(), config.ipv4_links)
    addresses = tuple(dict.fromkeys((*_read_members()[own], *found)))
    if ADDED_LINKS[own].read(shared.texts()) != addresses:
        certify_addresses(own, addresses, shared)
        ADDED_LINKS[own].write(shared, addresses)

    def plan() -> tuple[Command, ...]:
        return plan_added_links(own, _read_members(), ADDED_LINKS.read_all(shared.texts()))

    # A node that only waits must not take the lock, which is a change of the CIB.
    if plan():
        _require_all_members(own, "a further link")
        with lock_membership(shared, own):
            log.info("cluster: adding the further links")
            run_plan(plan())


def _read_members() -> Members:
    return {node.name: node.addresses for node in corosync_conf.require_corosync_conf().nodes}


def _require_all_members(own: str, addition: str) -> None:
    if offline := status.list_offline_members(status.read_cluster(own, ClusterSnapshot())[0]):
        raise TransientError(
            f"the answer file adds {addition} to the kit, which waits for {', '.join(offline)}",
            hint=HINT,
        )
