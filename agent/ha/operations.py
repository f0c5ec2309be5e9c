"""The operations of `slipway ha`."""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated, Literal

from pydantic import Field

from agent.access.scopes import GuestScope, ListScope, keep_guests
from agent.cluster import ha, status
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import parse_version
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ClusterState
from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.operation import ChangeRequest, Plan, Request, apply_plan, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.ha import handover, plan, query
from agent.ha.failed_starts import plan_retry
from agent.ha.lock import change_in_one_write, lock_ha_configuration
from agent.ha.model import HaGroup, HaOverview, HaResource
from agent.ha.placement.enforcement import plan_admission, prepare_groups
from agent.network.guest_networks.members import check_networks_on_members, read_ha_network_needs
from agent.network.guest_networks.needs import list_network_needs
from agent.ownership import query as definitions
from agent.ownership.keys import SUFFIXES, make_guest_key
from agent.ownership.owner import locate_guest
from agent.ownership.publishing import publish

Restarts = Annotated[int, Field(ge=0, le=1000)]


_FAILBACK = Option("fail back to the preferred node when it returns")
_STOPPED = Option("keep it stopped instead of running")
RESTARTS_HELP = "fail over once it has been restarted this often on its node"


class HaGuestRequest(ChangeRequest):
    """A guest."""

    guest: Open[str]


class AddGuestRequest(HaGuestRequest):
    """A guest, its HA group, and whether it returns to the group's preferred node."""

    group: Annotated[
        str | None, OPEN, Option("HA group whose priorities choose the node", "GROUP")
    ] = None
    failback: Annotated[bool, OPEN, _FAILBACK] = False
    stopped: Annotated[bool, OPEN, _STOPPED] = False
    ignore_networks: Annotated[
        bool, OPEN, Option("add it even if a node on which it may run lacks one of its networks")
    ] = False
    max_restarts: Annotated[Restarts | None, OPEN, Option(RESTARTS_HELP, "N")] = None


class SetGuestRequest(HaGuestRequest):
    """New settings of an HA-managed guest. None leaves one unchanged, and "" removes the group."""

    group: Annotated[str | None, OPEN, Option('HA group; "" for none', "GROUP")] = None
    failback: Annotated[bool | None, OPEN, _FAILBACK] = None
    stopped: Annotated[bool | None, OPEN, _STOPPED] = None
    max_restarts: Annotated[
        Restarts | Literal["unlimited"] | None, OPEN, Option(RESTARTS_HELP, "N|unlimited")
    ] = None


class GroupRequest(ChangeRequest):
    """An HA group."""

    name: str


class SetGroupRequest(GroupRequest):
    """An HA group's priorities by node, and whether its guests may run only there."""

    nodes: dict[str, int]
    restricted: bool = False


@operation("ha.list", role=Role.VIEWER, changes=False, scope=ListScope(keep_guests))
def list_ha(_request: Request, cluster: ClusterSnapshot) -> HaOverview:
    """Return the HA-managed guests and the HA groups."""
    return query.read_ha_overview(local_node_name(), cluster)


@operation("ha.enable", role=Role.ADMINISTRATOR, changes=True)
def enable_fencing(_request: Request) -> ClusterState:
    """Enable fencing on all nodes, and return the cluster's state."""
    own = local_node_name()
    ha.enable_ha(own)
    return status.read_cluster(own, ClusterSnapshot())[0]


@operation(
    "ha.add",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=lambda request: locate_guest(request.guest, None, ClusterSnapshot()),
    scope=GuestScope(None, "guest"),
)
def add_ha_guest(request: AddGuestRequest, cluster: ClusterSnapshot) -> Plan:
    """Make a guest HA-managed, after sending its definition to all nodes."""
    if request.dry_run:
        return apply_plan(_plan_addition(request, False, cluster)[1], dry_run=True)

    def add(is_conditional: bool) -> Plan:
        records = cluster.texts()
        publish((make_guest_key(kind, request.guest) for kind in SUFFIXES), cluster)
        if cluster.texts() != records:
            # The placement takes the guest's node from the configuration, which lacks this write.
            cluster.refresh()
            records = cluster.texts()
        key, commands = _plan_addition(request, is_conditional, cluster)
        handover.send_firmware_to_members(key, cluster)
        if is_conditional and cluster.texts() != records:
            # This write has changed the version.
            cluster.refresh()
            key, commands = _plan_addition(request, is_conditional, cluster)
        return apply_plan(commands, undo=True)

    return change_in_one_write("ha add", request.guest, add, cluster)


def _plan_addition(
    request: AddGuestRequest, is_conditional: bool, cluster: ClusterSnapshot
) -> tuple[str, tuple[Command, ...]]:
    """Return the guest's key and the plan."""
    situation = query.read_ha_cluster_state(local_node_name(), cluster)
    version = parse_version(cluster.configuration) if is_conditional else None
    candidate = query.read_ha_candidate(request.guest, cluster)
    key, group = candidate.key, situation.groups.get(request.group or "")
    commands = plan.plan_ha_add(
        replace(candidate, constraints=plan_admission(key, group, cluster)),
        request.group,
        situation,
        failback=request.failback,
        stopped=request.stopped,
        max_restarts=request.max_restarts,
        version=version,
    )
    if not request.ignore_networks:
        needs = list_network_needs(key, definitions.read_local_definition(key) or "")
        nodes = plan.select_allowed_nodes(group, situation)
        check_networks_on_members(key, needs, nodes - {situation.own})
    return key, commands


@operation("ha.set", role=Role.ADMINISTRATOR, changes=True, scope=GuestScope(None, "guest"))
def change_ha_guest(request: SetGuestRequest, cluster: ClusterSnapshot) -> Plan:
    """Change the settings of an HA-managed guest. Any member can do that."""
    with lock_ha_configuration("ha set", cluster, request.guest, skip=request.dry_run):
        situation = query.read_ha_cluster_state(local_node_name(), cluster)
        key, _ = query.find_guest_claim(request.guest, cluster)
        old = plan.find_ha_resource(key, situation)
        new = _apply_settings(old, request)
        commands = plan.plan_ha_change(key, new, situation)
        if request.stopped is False:
            commands += plan_retry(old.id, cluster)
        before, after = (
            plan.select_allowed_nodes(situation.groups.get(each.group or ""), situation)
            for each in (old, new)
        )
        if added := after - before:
            check_networks_on_members(key, read_ha_network_needs(key), added)
        if new.group != old.group:
            prepare_groups(
                {key: situation.groups.get(new.group or "")}, cluster, dry_run=request.dry_run
            )
        return apply_plan(commands, dry_run=request.dry_run, undo=True)


def _apply_settings(resource: HaResource, request: SetGuestRequest) -> HaResource:
    if request.group is not None:
        failback = resource.failback and bool(request.group)
        resource = replace(resource, group=request.group or None, failback=failback)
    if request.failback is not None:
        resource = replace(resource, failback=request.failback)
    if request.stopped is not None:
        resource = replace(resource, wanted="stopped" if request.stopped else "started")
    if (restarts := request.max_restarts) is not None:
        resource = replace(resource, max_restarts=None if restarts == "unlimited" else restarts)
    return resource


@operation(
    "ha.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=lambda request: query.locate_if_responding(request.guest, ClusterSnapshot()),
    scope=GuestScope(None, "guest"),
)
def remove_ha_guest(request: HaGuestRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove a guest from HA. It keeps running.

    A stopped guest whose node does not respond becomes a guest of the node that was asked.
    """
    with lock_ha_configuration("ha remove", cluster, request.guest, skip=request.dry_run):
        situation = query.read_ha_cluster_state(local_node_name(), cluster)
        key, _ = query.find_guest_claim(request.guest, cluster)
        place = query.read_placement(key, cluster)
        node = place.node if place else None
        copied = definitions.read_copy_digest(key) is not None
        uuid = definitions.read_copy_uuid(key)
        removal = plan.plan_ha_remove(key, situation, node=node, copied=copied, uuid=uuid)
        if not request.dry_run:
            handover.refresh_copy_before_ha_removal(key, cluster)
        begun = apply_plan(removal.begin, dry_run=request.dry_run, undo=True)
        if not request.dry_run:
            # With the marker, the reconciler would restore a definition that is deleted next.
            (definitions.HA_MARKER_DIR / key).unlink(missing_ok=True)
        return begun + apply_plan(removal.finish, dry_run=request.dry_run)


@operation("ha.group.add", role=Role.ADMINISTRATOR, changes=True)
def save_ha_group(request: SetGroupRequest, cluster: ClusterSnapshot) -> Plan:
    """Create or change an HA group."""
    group = HaGroup(name=request.name, nodes=request.nodes, restricted=request.restricted)
    with lock_ha_configuration("ha group create", cluster, skip=request.dry_run):
        situation = query.read_ha_cluster_state(local_node_name(), cluster)
        commands = plan.plan_set_group(group, situation)
        before = plan.select_allowed_nodes(situation.groups.get(group.name), situation)
        added = plan.select_allowed_nodes(group, situation) - before
        keys = [key for key, each in situation.resources.items() if each.group == group.name]
        for key in keys:
            check_networks_on_members(key, read_ha_network_needs(key), added)
        prepare_groups(dict.fromkeys(keys, group), cluster, dry_run=request.dry_run)
        return apply_plan(commands, dry_run=request.dry_run, undo=True)


@operation("ha.group.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_ha_group(request: GroupRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove an HA group that has no guests."""
    with lock_ha_configuration("ha group delete", cluster, skip=request.dry_run):
        situation = query.read_ha_cluster_state(local_node_name(), cluster)
        commands = plan.plan_remove_group(request.name, situation)
        return apply_plan(commands, dry_run=request.dry_run, undo=True)
