"""Reads the state of a migrating guest, of the members, and of a running migration."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from agent.cluster import status
from agent.cluster.names import local_node_name
from agent.cluster.network import libvirt
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import VmDisk, is_shared, list_vm_disks, make_vm_disk
from agent.guest_model.firmware import has_uefi_or_tpm_state
from agent.guest_model.images import read_backing_chain
from agent.guest_model.mappings import list_used_mappings
from agent.guest_model.parts import DeviceKind
from agent.guest_model.policy import GuestOperation
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import list_recorded_sources, read_volume_record
from agent.guests.vm.migration.offline import read_local_volume, require_not_started
from agent.guests.vm.migration.plan import MigratingGuest, MigrationMembers, MigrationTarget
from agent.ha import query as ha
from agent.ha.model import build_ha_status, parse_ha_groups, parse_ha_resources
from agent.ha.node_dependencies import describe_node_dependencies, read_vm_devices_and_settings
from agent.network.guest_networks.members import read_ha_network_needs, read_member_networks
from agent.network.guest_networks.needs import list_network_needs
from agent.node import hypervisor
from agent.node.storage import StorageKind
from agent.ownership import query as definitions
from agent.ownership.disk_dependencies import resolve_disk_path
from agent.ownership.keys import definition_copy_path, parse_guest_key
from agent.ownership.replication_records import list_diverged_nodes, parse_replication_jobs
from agent.storage.zvols import ZVOLS

JOB_QUERY_SECONDS = 10.0
# An equal node can provide these. If the target cannot, the live migration fails and the VM keeps
# running. A drain and HA must know the outcome in advance, so they do not pass `may_fail`.
_TRIED_KINDS = (DeviceKind.HUGEPAGES, DeviceKind.PINNING)


def read_migration_members(own: str, cluster: ClusterSnapshot) -> MigrationMembers:
    """Read the members and their states. Raises SlipwayError without quorum."""
    members = frozenset(node.name for node in corosync_conf.require_corosync_conf().nodes)
    cluster.require_quorum()
    if (view := status.read_view(cluster)) is None:
        raise TransientError("Pacemaker does not answer", hint="slipway cluster status")
    return MigrationMembers(own, members, {node.name: node for node in view.nodes})


def read_migrating_guest(
    name: str, cluster: ClusterSnapshot, *, may_fail: bool = False
) -> MigratingGuest:
    """Inspect a guest that is to be migrated. Raises SlipwayError if the name is unknown."""
    key, claim = ha.find_guest_claim(name, cluster)
    whole, texts = cluster.configuration, cluster.texts()
    job, diverged = parse_replication_jobs(texts).get(key), list_diverged_nodes(texts, key)
    resource = parse_ha_resources(whole).get(key)
    keeps = frozenset(job.nodes) if job else frozenset()
    if resource is not None:
        (seen,) = build_ha_status({key: resource}, cluster.status)
        group = parse_ha_groups(whole).get(resource.group or "")
        # After a move, Pacemaker's status is updated earlier than the claim.
        claim = replace(claim, node=seen.node or claim.node)
        ties = _managed_ties(key, seen.node) if seen.state == "started" and seen.node else ()
        copy = definition_copy_path(key)
        is_replicated_vm = keeps and copy.exists() and parse_guest_key(key)[0] == "vm"
        return MigratingGuest(
            key,
            claim,
            ties=ties,
            resource=resource,
            group=group,
            state=seen.state,
            keeps=keeps,
            zfs_snapshots=list_zfs_snapshots(Vm(copy.read_text())) if is_replicated_vm else (),
            networks=read_ha_network_needs(key),
            diverged=diverged,
        )
    stored = definitions.read_local_definition(key)
    if parse_guest_key(key)[0] == "container" or stored is None:
        return MigratingGuest(key, claim)
    # What migrates is the running VM; the stored definition is for its next start there.
    current, storages = hypervisor.read_definition(name) or stored, ha.read_storage_kinds()
    disks = tuple(disk for disk in list_vm_disks(current, storages) if disk.disk)
    left = [
        d for d in list_vm_disks(stored, storages) if d.disk and not d.shared and d not in disks
    ]
    # This comes first, so that no start goes unnoticed.
    unchanged, runs = require_not_started(name), name in hypervisor.list_active_vms()
    parts = read_vm_devices_and_settings((stored, current))
    kept = _list_local_recorded(Vm(stored), storages, replicated=bool(keeps))
    # Only a stopped VM's volumes are copied as they are, and replication sends only its disks.
    if not runs and not keeps and not any(map(_has_base, kept)):
        disks, kept = (*disks, *kept), ()
    volumes = {
        d.target: v for d in disks if not d.shared and (v := hypervisor.find_volume(_path(d)))
    }
    return MigratingGuest(
        key=key,
        claim=claim,
        runs=runs,
        autostart=key in definitions.list_autostart_guests(),
        disks=disks,
        volumes=volumes,
        ties=(
            *describe_node_dependencies(
                [x for x in parts if not (may_fail and runs and x.kind in _TRIED_KINDS)],
                GuestOperation.MIGRATION,
                storages,
            ),
            *(_describe_mappings(Vm(current)) if runs else ()),
            *(f"its disk {disk} is attached only from its next start" for disk in left),
            *hypervisor.list_vm_snapshots_and_saved_state(name),
            *(f"its detached disk or snapshot has the local volume {disk.place}" for disk in kept),
            *(_image_snapshots(Vm(stored), storages) if runs else ()),
            # A replica stays on this node; any other volume is deleted, which snapshots prevent.
            *(() if claim.node in keeps else _zfs_snapshots(disks)),
        ),
        keeps=keeps,
        firmware=has_uefi_or_tpm_state(Vm(current)),
        uploads=() if runs else tuple(map(read_local_volume, volumes.values())),
        unchanged=(unchanged,) if volumes and not runs else (),
        zfs_snapshots=list_zfs_snapshots(Vm(stored)),
        networks=list_network_needs(key, stored, current),
        mappings=list_used_mappings(parts),
        uuid=Vm(stored).uuid,
        diverged=diverged,
    )


def _describe_mappings(running: Vm) -> Iterator[str]:
    for part in dict.fromkeys(map(str, running.parts_of(DeviceKind.MAPPING))):
        yield f"it has the {part}, and so moves only while it is stopped"


def list_zfs_snapshots(vm: Vm) -> tuple[str, ...]:
    """Return the names of the VM's snapshots that include a ZFS volume of its node. Pure."""
    return tuple(
        snapshot.name
        for snapshot in read_volume_record(vm).snapshots
        if snapshot.complete and any(Path(x.path).is_relative_to(ZVOLS) for x in snapshot.disks)
    )


def _list_local_recorded(
    vm: Vm, storages: Mapping[str, StorageKind], *, replicated: bool
) -> tuple[VmDisk, ...]:
    """Return the local volumes that no drive names. A replicated VM's snapshot files stay here."""
    detached = read_volume_record(vm).detached
    found = (
        make_vm_disk(str(source), source, storages)
        for source in list_recorded_sources(vm)
        if source in detached or not replicated
    )
    return tuple(x for x in found if not x.shared and os.path.exists(resolve_disk_path(x.place)))


def _has_base(disk: VmDisk) -> bool:
    return any(read_backing_chain(resolve_disk_path(disk.place), "qcow2"))


def _image_snapshots(vm: Vm, storages: Mapping[str, StorageKind]) -> Iterator[str]:
    """A live migration copies only what the guest sees of a disk."""
    for snapshot in read_volume_record(vm).snapshots:
        if any(x.format == "qcow2" and not is_shared(x, storages) for x in snapshot.disks):
            yield f"its snapshot {snapshot.name} is local, and moves only while it is stopped"


def _managed_ties(key: str, node: str) -> tuple[str, ...]:
    """Pacemaker would restart a VM that libvirt refuses to migrate, so that is checked before."""
    kind, name = parse_guest_key(key)
    if kind == "container":
        text = definition_copy_path(key).read_text() if definition_copy_path(key).exists() else ""
        return describe_node_dependencies(
            ContainerConfig(text).parts, GuestOperation.FAILOVER, ha.read_storage_kinds()
        )
    there = _select_uri(node)
    xml = hypervisor.read_definition(name, there)
    return tuple(find_live_ties(name, Vm(xml), ha.read_storage_kinds(), there)) if xml else ()


def find_live_ties(
    name: str, vm: Vm, kinds: Mapping[str, StorageKind], uri: str = hypervisor.SYSTEM_URI
) -> Iterator[str]:
    """Yield what prevents the live migration of a running VM, wherever its disks are."""
    yield from describe_node_dependencies(vm.parts, GuestOperation.MIGRATION, kinds)
    yield from _describe_mappings(vm)
    yield from hypervisor.list_vm_snapshots_and_saved_state(name, uri)


def _zfs_snapshots(disks: Sequence[VmDisk]) -> Iterator[str]:
    for disk in disks:
        if disk.dataset:
            argv = ["zfs", "list", "-H", "-d", "1", "-t", "snapshot", "-o", "name", disk.dataset]
            if names := run(argv).stdout.split():
                more = f" and {len(names) - 1} more" if len(names) > 1 else ""
                yield f"its disk {disk.target} has the ZFS snapshot {names[0]}{more}"


def read_migration_target(node: str, guests: Collection[MigratingGuest]) -> MigrationTarget:
    """Read what these guests need of a member. Raises SlipwayError if it is unreachable."""
    there = libvirt.member_uri(node)
    names = [name for kind, name in (parse_guest_key(x.key) for x in guests) if kind == "vm"]
    has_volumes = any(each.copies_disks for each in guests)
    try:
        active = [pool for pool, runs in hypervisor.read_pool_states(there).items() if runs]
        return MigrationTarget(
            pools=frozenset(active),
            volumes=frozenset(hypervisor.list_volumes(there) if has_volumes else ()),
            guests=frozenset(x for x in names if hypervisor.read_definition(x, there)),
            networks=read_member_networks([node]).get(node),
        )
    except TransientError as error:
        raise SlipwayError(
            f"libvirt of {node} does not answer: {error.message}",
            hint=f"on {node}: systemctl status libvirtd libvirtd-tls.socket",
            code=ErrorCode.UNAVAILABLE,
        ) from error


def read_migration_progress(name: str, node: str) -> tuple[int, int]:
    """Return the bytes that a VM's migration from `node` has sent, and its total.

    Raises SlipwayError if no transfer is running.
    """
    uri = _select_uri(node)
    domain = hypervisor.identify_vm(name, uri)
    argv = ["virsh", "--connect", uri, "domjobinfo", "--rawstats", "--domain", domain]
    output = run(argv, timeout=JOB_QUERY_SECONDS).stdout
    values = dict(re.findall(r"^data_(processed|remaining): ([0-9]+)$", output, re.MULTILINE))
    if len(values) < 2:
        raise SlipwayError(f"{name} is not being migrated")
    # libvirt's own total omits the memory that is sent again because the VM has changed it.
    return int(values["processed"]), int(values["processed"]) + int(values["remaining"])


def _select_uri(node: str) -> str:
    return hypervisor.SYSTEM_URI if node == local_node_name() else libvirt.member_uri(node)


def _path(disk: VmDisk) -> Path | tuple[str, str]:
    if disk.place.startswith("/"):
        return Path(disk.place)
    pool, _, volume = disk.place.partition("/")
    return pool, volume
