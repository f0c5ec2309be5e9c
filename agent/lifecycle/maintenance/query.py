"""Reads the guests that run on this node, and the nodes that each could move to."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.crm_mon import NodeState
from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy, describe_error_with_remedy
from agent.definitions import query as definitions
from agent.definitions.guest_model.container import ContainerConfig
from agent.definitions.guest_model.policy import GuestOperation
from agent.definitions.keys import parse_claims, parse_guest_key
from agent.definitions.lxc.record import parse_metadata
from agent.definitions.replication_records import parse_replica_nodes
from agent.definitions.unavailable_nodes import parse_unavailable_nodes
from agent.guests.placement.survey import survey_cluster
from agent.guests.vm.migration import plan as migration
from agent.guests.vm.migration.channel import check_target_room
from agent.guests.vm.migration.plan import MigrationMembers, MigrationTarget
from agent.guests.vm.migration.query import (
    read_migrating_guest,
    read_migration_members,
    read_migration_target,
)
from agent.ha import query as ha
from agent.ha.model import build_ha_status, parse_ha_resources
from agent.ha.node_dependencies import describe_node_dependencies
from agent.lifecycle.maintenance.model import DrainPlan, parse_guests_to_stop_on_drain
from agent.lifecycle.maintenance.plan import GuestToDrain, plan_drain
from agent.network.guest_networks.needs import NetworkNeed, check_network_needs, list_network_needs


def list_local_ha_guests(own: str) -> frozenset[str]:
    """Return the keys of the guests that Pacemaker runs on this node. Raises CommandFailed."""
    found = parse_ha_resources(ha.read_cib())
    seen = zip(found, build_ha_status(found, ha.read_crm_mon()), strict=True)
    return frozenset(key for key, one in seen if one.node == own)


def select_target_nodes(
    own: str, nodes: Mapping[str, NodeState], busy: Collection[str]
) -> tuple[str, ...]:
    """Return the other members that can accept guests now, except those in `busy`. Pure."""
    return tuple(
        name
        for name, seen in sorted(nodes.items())
        if seen.has_joined and not seen.standby
        if name != own and name not in busy
    )


def is_on_node(key: str, node: str) -> bool:
    """Return whether a guest is on a node, according to Pacemaker or otherwise to its claim."""
    place = ha.read_placement(key)
    return ((place and place.node) or ha.find_guest_claim(parse_guest_key(key)[1])[1].node) == node


def read_drain_plan(own: str) -> DrainPlan:
    """Return the plan for draining this node now. Raises SlipwayError without quorum."""
    texts, members = Cib().texts(), read_migration_members(own)
    free = select_target_nodes(own, members.nodes, parse_unavailable_nodes(texts))
    managed, stops, replicated = (
        list_local_ha_guests(own),
        parse_guests_to_stop_on_drain(texts),
        parse_replica_nodes(texts),
    )
    others = (
        definitions.read_active_guests(
            [*definitions.read_local_definitions(), *parse_claims(texts)]
        ).keys()
        - managed
    )
    targets = {node: _target(node) for node in free}
    full = _find_full(free) if managed or others else {}
    residents = [
        GuestToDrain(
            key,
            True,
            key in stops,
            barred={} if key in stops else _tied(key, members, targets, full),
        )
        for key in managed
    ]
    for key in others:
        moves = parse_guest_key(key)[0] == "vm" and key not in stops
        barred = _barred(key, members, targets) | full if moves else {}
        copied = frozenset(free) if _is_shared(key) else replicated.get(key, frozenset())
        if copied and parse_guest_key(key)[0] == "container" and _has_local_mounts(key):
            copied = frozenset()
        if copied and parse_guest_key(key)[0] == "container":
            needs = list_network_needs(key, definitions.read_local_definition(key) or "")
            copied = copied.difference(_lacking_networks(key, needs, targets))
        residents.append(GuestToDrain(key, stops=key in stops, barred=barred, copied=copied))
    return plan_drain(own, residents, free, survey_cluster().layout if residents else None)


def _find_full(nodes: Collection[str]) -> dict[str, ProblemWithRemedy]:
    found = {}
    for node in nodes:
        try:
            check_target_room(node)
        except SlipwayError as error:
            found[node] = describe_error_with_remedy(error)
    return found


def _tied(
    key: str,
    members: MigrationMembers,
    targets: Mapping[str, MigrationTarget | ProblemWithRemedy],
    full: dict[str, ProblemWithRemedy],
) -> dict[str, ProblemWithRemedy]:
    """Return the reason, for each node, why Pacemaker could not move a guest as it is."""
    try:
        guest = read_migrating_guest(parse_guest_key(key)[1])
        migration.check_no_node_dependencies(guest)
    except SlipwayError as error:
        return dict.fromkeys(targets, describe_error_with_remedy(error))
    lacking, refused = _lacking_networks(key, guest.networks, targets) | full, {}
    if not lacking or guest.resource is None:
        return {}
    for node in targets:
        try:
            migration.plan_ha_move(guest, guest.resource, node, members)
        except SlipwayError as error:
            refused[node] = describe_error_with_remedy(error)
    # Pacemaker knows neither networks nor disks, so it must not choose if it could be wrong.
    return refused | lacking if lacking.keys() - refused.keys() else {}


def _lacking_networks(
    key: str,
    needs: Collection[NetworkNeed],
    targets: Mapping[str, MigrationTarget | ProblemWithRemedy],
) -> dict[str, ProblemWithRemedy]:
    """Return the members that lack one of a guest's networks, each with the reason."""
    found = {}
    for node, there in targets.items():
        if isinstance(there, MigrationTarget):
            try:
                check_network_needs(key, needs, node, there.networks)
            except SlipwayError as error:
                found[node] = describe_error_with_remedy(error)
    return found


def _is_shared(key: str) -> bool:
    """Return whether a guest is a container whose disks are all on shared storage."""
    is_container = parse_guest_key(key)[0] == "container"
    record = parse_metadata(definitions.read_local_definition(key) or "") if is_container else None
    return record is not None and record.is_shared


def _has_local_mounts(key: str) -> bool:
    """Return whether a container would lack a mount or a device where its replica is."""
    parts = ContainerConfig(definitions.read_local_definitions().get(key, "")).parts
    return bool(describe_node_dependencies(parts, GuestOperation.FAILOVER, ha.read_storage_kinds()))


def _target(node: str) -> MigrationTarget | ProblemWithRemedy:
    try:
        return read_migration_target(node)
    except SlipwayError as error:
        return describe_error_with_remedy(error)


def _barred(
    key: str, members: MigrationMembers, targets: Mapping[str, MigrationTarget | ProblemWithRemedy]
) -> dict[str, ProblemWithRemedy]:
    """Return the members that a VM cannot migrate to, with the reasons from `slipway migrate`."""
    found = {node: there for node, there in targets.items() if isinstance(there, ProblemWithRemedy)}
    for node, there in targets.items():
        if isinstance(there, MigrationTarget):
            try:
                migration.plan_migration(
                    read_migrating_guest(parse_guest_key(key)[1]), node, members, there
                )
            except SlipwayError as error:
                found[node] = describe_error_with_remedy(error)
    return found
