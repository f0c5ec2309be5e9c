"""Reads the guests that run on this node, and the nodes that each could move to."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.monitor import NodeState
from agent.core.errors import SlipwayError
from agent.core.obstacle import Obstacle, obstacle_of
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import Operation
from agent.guests.definitions import look as definitions
from agent.guests.definitions.away import away
from agent.guests.definitions.model import claims, guest
from agent.guests.definitions.replicas import replicas
from agent.guests.ha import look as ha
from agent.guests.ha.model import resources, shown
from agent.guests.ha.ties import name_ties
from agent.guests.maintenance.model import Table, stopping
from agent.guests.maintenance.plan import Resident, table
from agent.guests.migration import plan as migration
from agent.guests.migration.plan import MigrationMembers, Target
from agent.guests.migration.work import cluster, look_at, moving


def managed_here(own: str) -> frozenset[str]:
    """Return the keys of the guests that Pacemaker runs on this node. Raises CommandFailed."""
    found = resources(ha.cib())
    seen = zip(found, shown(found, ha.monitor()), strict=True)
    return frozenset(key for key, one in seen if one.node == own)


def takers(own: str, nodes: Mapping[str, NodeState], busy: Collection[str]) -> tuple[str, ...]:
    """Return the other members that can accept guests now, except those in `busy`. Pure."""
    return tuple(
        name
        for name, seen in sorted(nodes.items())
        if seen.online and not (seen.pending or seen.unclean or seen.standby)
        if name != own and name not in busy
    )


def is_at(key: str, node: str) -> bool:
    """Return whether a guest is on a node, according to Pacemaker or otherwise to its claim."""
    place = ha.placement(key)
    return ((place and place.node) or ha.known(guest(key)[1])[1].node) == node


def table_of(own: str) -> Table:
    """Return the plan for draining this node now. Raises SlipwayError without quorum."""
    texts, members = Cib().texts(), cluster(own)
    free = takers(own, members.nodes, away(texts))
    managed, stops, replicated = managed_here(own), stopping(texts), replicas(texts)
    others = definitions.on([*definitions.definitions(), *claims(texts)]).keys() - managed
    targets = {node: _target(node) for node in free}
    residents = [
        Resident(key, managed=True, barred={} if key in stops else _tied(key, free))
        for key in managed
    ]
    for key in others:
        moves = guest(key)[0] == "vm" and key not in stops
        barred = _barred(key, members, targets) if moves else {}
        copied = replicated.get(key, frozenset())
        if copied and guest(key)[0] == "container" and _has_local_mounts(key):
            copied = frozenset()
        residents.append(Resident(key, stops=key in stops, barred=barred, copied=copied))
    return table(own, residents, free)


def _tied(key: str, nodes: Collection[str]) -> dict[str, Obstacle]:
    """Return the reason, for each node, why Pacemaker could not move a guest as it is."""
    try:
        migration.check_ties(moving(guest(key)[1]))
    except SlipwayError as error:
        return dict.fromkeys(nodes, obstacle_of(error))
    return {}


def _has_local_mounts(key: str) -> bool:
    """Return whether a container would lack a mount or a device where its replica is."""
    parts = ContainerConfig(definitions.definitions().get(key, "")).parts
    return bool(name_ties(parts, Operation.FAILOVER, ha.storages()))


def _target(node: str) -> Target | Obstacle:
    try:
        return look_at(node)
    except SlipwayError as error:
        return obstacle_of(error)


def _barred(
    key: str, members: MigrationMembers, targets: Mapping[str, Target | Obstacle]
) -> dict[str, Obstacle]:
    """Return the members that a VM cannot migrate to, with the reasons from `slipway migrate`."""
    found = {node: there for node, there in targets.items() if isinstance(there, Obstacle)}
    for node, there in targets.items():
        if isinstance(there, Target):
            try:
                migration.plan(moving(guest(key)[1]), node, members, there)
            except SlipwayError as error:
                found[node] = obstacle_of(error)
    return found
