"""Reads the guests that run on this node, and the nodes that each could move to."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from agent.cluster.pacemaker.crm_mon import NodeState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy, describe_error_with_remedy
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.record import parse_metadata
from agent.guest_model.policy import GuestOperation
from agent.guests.placement.survey import survey_cluster
from agent.guests.vm.migration import plan as migration
from agent.guests.vm.migration.channel import check_encryption, check_target_room
from agent.guests.vm.migration.plan import MigratingGuest, MigrationMembers, MigrationTarget
from agent.guests.vm.migration.query import (
    read_migrating_guest,
    read_migration_members,
    read_migration_target,
)
from agent.guests.vm.migration.room import list_copy_needs
from agent.ha import query as ha
from agent.ha.model import build_ha_status, parse_ha_resources
from agent.ha.node_dependencies import describe_node_dependencies
from agent.ha.replication.jobs import read_guest_disks, require_replica_room
from agent.ha.transfers.room import Need, Room, read_room
from agent.lifecycle.maintenance.model import DrainPlan, parse_guests_to_stop_on_drain
from agent.lifecycle.maintenance.plan import GuestToDrain, plan_drain
from agent.network.guest_networks.needs import NetworkNeed, check_network_needs, list_network_needs
from agent.ownership import query as definitions
from agent.ownership.keys import parse_claims, parse_guest_key
from agent.ownership.replication_records import parse_replica_nodes
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from agent.storage.space import StorageFullError


def list_local_ha_guests(own: str, cluster: ClusterSnapshot) -> frozenset[str]:
    """Return the keys of the guests that Pacemaker runs on this node. Raises CommandFailed."""
    found = parse_ha_resources(cluster.configuration)
    seen = zip(found, build_ha_status(found, cluster.status), strict=True)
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


def is_on_node(key: str, node: str, cluster: ClusterSnapshot) -> bool:
    """Return whether a guest is on a node, according to Pacemaker or otherwise to its claim."""
    place = ha.read_placement(key, cluster)
    return (
        (place and place.node) or ha.find_guest_claim(parse_guest_key(key)[1], cluster)[1].node
    ) == node


def read_drain_plan(own: str, cluster: ClusterSnapshot) -> DrainPlan:
    """Return the plan for draining this node now. Raises SlipwayError without quorum."""
    texts, members = cluster.texts(), read_migration_members(own, cluster)
    free = select_target_nodes(own, members.nodes, parse_unavailable_nodes(texts))
    managed, stops, replicated = (
        list_local_ha_guests(own, cluster),
        parse_guests_to_stop_on_drain(texts),
        parse_replica_nodes(texts),
    )
    others = (
        definitions.read_active_guests(
            [*definitions.read_local_definitions(), *parse_claims(texts)]
        ).keys()
        - managed
    )
    full = _find_refusing(free, check_target_room) if managed or others else {}
    vms = {key for key in others if parse_guest_key(key)[0] == "vm"}
    guests = {key: _read_guest(key, cluster) for key in (managed | vms) - stops}
    movable = [each for each in guests.values() if isinstance(each, MigratingGuest)]
    targets = {node: _target(node, movable) for node in free}
    needs = {each.key: list_copy_needs(each) for each in movable}
    rooms = _find_tight(free, [need for each in needs.values() for need in each])
    needs = needs if rooms else {}
    copying = {key for key, guest in guests.items() if _copies_disks_live(guest)}
    insecure = _find_refusing(free, check_encryption) if copying else {}
    residents = []
    for key in managed:
        lacking = full | _lacking_replica_room(
            key, replicated.get(key, frozenset()) & {*free}, cluster
        )
        lacking |= insecure if key in copying else {}
        copies = needs.get(key, ())
        barred = _tied(guests[key], members, targets, lacking, copies) if key in guests else {}
        residents.append(GuestToDrain(key, True, key in stops, barred, needs=copies))
    for key in others:
        barred = _barred(guests[key], members, targets) | full if key in guests else {}
        barred |= insecure if key in copying else {}
        copied = frozenset(free) if _is_shared(key) else replicated.get(key, frozenset())
        if copied and key not in vms and _has_local_mounts(key):
            copied = frozenset()
        if copied and key not in vms:
            networks = list_network_needs(key, definitions.read_local_definition(key) or "")
            copied = copied.difference(_lacking_networks(key, networks, targets))
            replicas = copied & replicated.get(key, frozenset()) & {*free}
            copied = copied.difference(_lacking_replica_room(key, replicas, cluster))
        residents.append(GuestToDrain(key, False, key in stops, barred, copied, needs.get(key, ())))
    return plan_drain(
        own, residents, free, survey_cluster(cluster).layout if residents else None, rooms
    )


def _read_guest(key: str, cluster: ClusterSnapshot) -> MigratingGuest | ProblemWithRemedy:
    try:
        return read_migrating_guest(parse_guest_key(key)[1], cluster)
    except SlipwayError as error:
        return describe_error_with_remedy(error)


def _find_tight(nodes: Collection[str], needs: Collection[Need]) -> dict[str, Room]:
    """Return the room of each member on which these disks do not all fit."""
    found = {}
    for node in nodes:
        room = read_room(node, needs)
        try:
            room.check(needs)
        except StorageFullError:
            found[node] = room
    return found


def _lacking_replica_room(
    key: str, nodes: Collection[str], cluster: ClusterSnapshot
) -> dict[str, ProblemWithRemedy]:
    """Return the members that have no room for a container's latest changes."""
    kind, name = parse_guest_key(key)
    found = {}
    for node in nodes if kind == "container" else ():
        try:
            require_replica_room(read_guest_disks(name, cluster), node)
        except SlipwayError as error:
            # Any other failure is left to the move, which replicates before it stops the container.
            if isinstance(error, StorageFullError):
                found[node] = describe_error_with_remedy(error)
    return found


def _copies_disks_live(guest: MigratingGuest | ProblemWithRemedy) -> bool:
    if isinstance(guest, ProblemWithRemedy):
        return False
    return parse_guest_key(guest.key)[0] == "vm" and guest.runs and guest.copies_disks


def _find_refusing(
    nodes: Collection[str], check: Callable[[str], None]
) -> dict[str, ProblemWithRemedy]:
    found = {}
    for node in nodes:
        try:
            check(node)
        except SlipwayError as error:
            found[node] = describe_error_with_remedy(error)
    return found


def _tied(
    guest: MigratingGuest | ProblemWithRemedy,
    members: MigrationMembers,
    targets: Mapping[str, MigrationTarget | ProblemWithRemedy],
    full: dict[str, ProblemWithRemedy],
    needs: Collection[Need],
) -> dict[str, ProblemWithRemedy]:
    """Return the reason, for each node, why Pacemaker could not move a guest as it is."""
    if isinstance(guest, ProblemWithRemedy):
        return dict.fromkeys(targets, guest)
    try:
        migration.check_no_node_dependencies(guest)
    except SlipwayError as error:
        return dict.fromkeys(targets, describe_error_with_remedy(error))
    lacking, refused = _lacking_networks(guest.key, guest.networks, targets) | full, {}
    if not (lacking or needs) or guest.resource is None:
        return {}
    for node in targets:
        try:
            migration.plan_ha_move(guest, guest.resource, node, members)
        except SlipwayError as error:
            refused[node] = describe_error_with_remedy(error)
    # Pacemaker knows neither networks nor disks, so it must not choose if it could be wrong.
    return refused | lacking if needs or lacking.keys() - refused.keys() else {}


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
    parts = ContainerConfig(definitions.read_local_definition(key) or "").parts
    return bool(describe_node_dependencies(parts, GuestOperation.FAILOVER, ha.read_storage_kinds()))


def _target(node: str, guests: Collection[MigratingGuest]) -> MigrationTarget | ProblemWithRemedy:
    try:
        return read_migration_target(node, guests)
    except SlipwayError as error:
        return describe_error_with_remedy(error)


def _barred(
    guest: MigratingGuest | ProblemWithRemedy,
    members: MigrationMembers,
    targets: Mapping[str, MigrationTarget | ProblemWithRemedy],
) -> dict[str, ProblemWithRemedy]:
    """Return the members that a VM cannot migrate to, with the reasons from `slipway migrate`."""
    found = {node: there for node, there in targets.items() if isinstance(there, ProblemWithRemedy)}
    if isinstance(guest, ProblemWithRemedy):
        return dict.fromkeys(targets, guest) | found
    for node, there in targets.items():
        if isinstance(there, MigrationTarget):
            try:
                migration.plan_migration(guest, node, members, there)
            except SlipwayError as error:
                found[node] = describe_error_with_remedy(error)
    return found
