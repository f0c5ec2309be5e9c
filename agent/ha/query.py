"""Reads HA groups, HA-managed guests, and guests that are about to be added to HA."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from agent.cluster import status
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import list_vm_disks
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guest_model.mappings import list_used_mappings
from agent.guest_model.metadata import read_metadata
from agent.guest_model.parts import DeviceOrSetting
from agent.guest_model.policy import GuestOperation
from agent.guest_model.vm import Vm
from agent.ha.model import (
    HaOverview,
    HaPlacement,
    build_ha_status,
    parse_ha_groups,
    parse_ha_resources,
)
from agent.ha.node_dependencies import describe_node_dependencies, read_vm_devices_and_settings
from agent.ha.plan import HaCandidate, HaClusterState
from agent.node import config, hypervisor
from agent.node.storage import StorageKind
from agent.ownership import query as definitions
from agent.ownership.ha_containers import read_owned_container
from agent.ownership.keys import OwnershipClaim, make_guest_key, parse_guest_key, select_claims
from agent.ownership.owner import is_member_responding, locate_guest
from agent.ownership.replication_records import (
    parse_replica_nodes,
    parse_replicated_disks,
    parse_replication_outcomes,
)
from agent.storage import registry


def read_ha_overview(own: str, cluster: ClusterSnapshot) -> HaOverview:
    """Read the HA groups and guests for display. Raises SlipwayError on a standalone node."""
    state, view = status.read_cluster(own, cluster)
    if view is None:
        return HaOverview(enabled=False, why_off=state.why_off, guests=(), groups=())
    whole = cluster.configuration
    return HaOverview(
        enabled=state.ha,
        why_off=state.why_off,
        guests=build_ha_status(parse_ha_resources(whole), cluster.status),
        groups=tuple(parse_ha_groups(whole).values()),
    )


def read_ha_cluster_state(own: str, cluster: ClusterSnapshot) -> HaClusterState:
    """Read the state that HA changes are planned from. Raises SlipwayError, CommandFailed."""
    members = frozenset(node.name for node in corosync_conf.require_corosync_conf().nodes)
    cluster.require_quorum()
    whole, texts = cluster.configuration, cluster.texts()
    copied, resources = parse_replica_nodes(texts), parse_ha_resources(whole)
    local = copied.keys() | {key for key, resource in resources.items() if resource.local}
    return HaClusterState(
        own=own,
        members=members,
        why_off=str(status.read_fencing_obstacle(cluster) or ""),
        groups=parse_ha_groups(whole),
        resources=resources,
        disks={
            key: copied.get(key, frozenset()) | {claim.node}
            for key, claim in select_claims(texts, local).items()
        },
        properties=cluster.properties,
        sent={key: parse_replicated_disks(texts, key) for key in copied},
        failures={
            place: done.error
            for place, done in parse_replication_outcomes(texts).items()
            if done.error
        },
    )


def find_guest_claim(name: str, cluster: ClusterSnapshot) -> tuple[str, OwnershipClaim]:
    """Return the key and claim of a guest. Raises SlipwayError unless exactly one has the name."""
    keys = make_guest_key("vm", name), make_guest_key("container", name)
    found = select_claims(cluster.texts(), keys)
    if not found:
        raise SlipwayError(
            f"the cluster knows no guest {name}",
            hint="a new guest is registered within a minute",
            code=ErrorCode.NOT_FOUND,
        )
    if len(found) > 1:
        raise SlipwayError(
            f"both a virtual machine and a container are called {name}",
            hint="names are unique in a cluster: rename one of them",
            code=ErrorCode.CONFLICT,
        )
    return found.popitem()


def locate_if_responding(name: str, cluster: ClusterSnapshot) -> str:
    """Return a guest's node, or "" if that node does not respond."""
    node = locate_guest(name, None, cluster)
    return node if node and node != local_node_name() and is_member_responding(node) else ""


def read_placement(key: str, cluster: ClusterSnapshot) -> HaPlacement | None:
    """Return a guest's node and state; None if it is not HA-managed. Raises CommandFailed."""
    resource = parse_ha_resources(cluster.configuration).get(key)
    if resource is None:
        return None
    (seen,) = build_ha_status({key: resource}, cluster.status)
    return HaPlacement(seen.node, seen.state)


def read_ha_candidate(name: str, cluster: ClusterSnapshot) -> HaCandidate:
    """Inspect a guest that is to be added to HA. Raises SlipwayError if it is unknown, and
    TransientError.
    """
    found, claim = find_guest_claim(name, cluster)
    kind, plain = parse_guest_key(found)
    text = definitions.read_local_definition(found)
    if kind == "container":
        return _read_container_candidate(found, claim, text)
    if text is None:
        return HaCandidate(found, claim, defined=False)
    # Parts that were plugged into the running VM count as well.
    both, known_storages = (text, hypervisor.read_definition(plain) or ""), read_storage_kinds()
    every = (disk for xml in both if xml for disk in list_vm_disks(xml, known_storages))
    disks = dict.fromkeys(disk for disk in every if disk.disk and not disk.shared)
    ties = describe_node_dependencies(
        read_vm_devices_and_settings(both), GuestOperation.FAILOVER, known_storages
    )
    vm = Vm(text)
    template = ["it is a template"] if read_metadata(vm).template else []
    return HaCandidate(
        key=found,
        claim=claim,
        local=tuple(map(str, disks)),
        copied=tuple(dict.fromkeys(disk.target for disk in disks)),
        ties=(*ties, *hypervisor.list_vm_snapshots_and_saved_state(plain), *template),
        datasets={str(disk): disk.dataset for disk in disks},
        mappings=list_used_mappings(vm.parts),
        uuid=vm.uuid,
    )


def _read_container_candidate(key: str, claim: OwnershipClaim, text: str | None) -> HaCandidate:
    if text is None:
        return HaCandidate(key, claim)
    name, definition = parse_guest_key(key)[1], ContainerConfig(text)
    record = read_owned_container(name, managed=False).record
    ties = describe_node_dependencies(
        definition.parts, GuestOperation.FAILOVER, read_storage_kinds()
    )
    if read_metadata(definition).template:
        ties += ("it is a template",)
    local = {
        (f"its disk {x}" if record.volumes else "the container's files") + f" ({x.storage.kind})": x
        for x in record.disks
        if not x.is_shared
    }
    datasets = {
        place: ContainerVolumes(x.storage)[x.name_for(name)].location for place, x in local.items()
    }
    return HaCandidate(
        key,
        claim,
        tuple(local),
        ties=ties,
        datasets=datasets,
        shared=record.is_shared,
        mappings=list_used_mappings(definition.parts),
    )


def check_still_fails_over(
    name: str, before: Sequence[DeviceOrSetting], after: Sequence[DeviceOrSetting]
) -> None:
    """Raise SlipwayError if an HA-managed guest would get a part that limits its failover."""
    storages = read_storage_kinds()
    old, new = (
        describe_node_dependencies(parts, GuestOperation.FAILOVER, storages)
        for parts in (before, after)
    )
    if added := [each for each in new if each not in old]:
        raise SlipwayError(
            f"the HA-managed guest {name} could no longer fail over: {'; '.join(added)}",
            hint=f"Put files on shared storage, or run first: slipway ha remove {name}",
            code=ErrorCode.CONFLICT,
        )
    # `ha add` checks the mapping's nodes, and disables live migration.
    if mappings := list_used_mappings(after).keys() - list_used_mappings(before).keys():
        raise SlipwayError(
            f"the guest {name} is HA-managed, so it cannot get the mapping {min(mappings)}",
            hint=f"Run `slipway ha remove {name}` first, and add it again afterwards.",
            code=ErrorCode.CONFLICT,
        )


def read_storage_kinds() -> Mapping[str, StorageKind]:
    """Return the node's declared and local storages, by pool name."""
    settings = config.load()
    own: dict[str, StorageKind] = {config.ZFS_POOL: settings.storage}
    return {**registry.load(), **own, **settings.data_pools}
