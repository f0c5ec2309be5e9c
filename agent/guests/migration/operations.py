"""Migrates a guest: reads the state of both nodes, plans the migration and runs the plan."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.network import libvirt
from agent.cluster.pacemaker.cib import Cib
from agent.core.command_plan import format_plan, run_plan
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.process import Argument, ProcessResult, run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.firmware import has_uefi_or_tpm_state
from agent.guest_model.policy import GuestOperation
from agent.guest_model.vm import Vm
from agent.guests.definitions import query as definitions
from agent.guests.definitions.disk_dependencies import check_unused_by_guests, resolve_disk_path
from agent.guests.definitions.model import definition_copy_path, parse_guest_key
from agent.guests.definitions.replication_records import parse_replication_jobs
from agent.guests.ha import query as ha
from agent.guests.ha.model import build_ha_status, parse_ha_groups, parse_ha_resources
from agent.guests.ha.node_dependencies import (
    describe_node_dependencies,
    read_vm_devices_and_settings,
)
from agent.guests.migration.plan import (
    MigratingGuest,
    MigrationMembers,
    MigrationPlan,
    MigrationTarget,
    check_migration,
    compute_migration_timeout,
    plan_migration,
)
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.storages.disks import VmDisk, list_vm_disks


def read_migration_members(own: str) -> MigrationMembers:
    """Read the members and their states. Raises SlipwayError without quorum."""
    state, view = ha.require_quorate_cluster(own)
    members = frozenset(member.name for member in state.members)
    return MigrationMembers(own, members, {node.name: node for node in view.nodes})


def read_migrating_guest(name: str) -> MigratingGuest:
    """Inspect a guest that is to be migrated. Raises SlipwayError if the name is unknown."""
    key, claim = ha.find_guest_claim(name)
    whole, job = ha.read_cib(), parse_replication_jobs(Cib().texts()).get(key)
    resource = parse_ha_resources(whole).get(key)
    keeps = frozenset(job.nodes) if job else frozenset()
    if resource is not None:
        (seen,) = build_ha_status({key: resource}, ha.read_crm_mon())
        group = parse_ha_groups(whole).get(resource.group or "")
        # After a move, Pacemaker's status is updated earlier than the claim.
        claim = replace(claim, node=seen.node or claim.node)
        ties = _managed_ties(key, seen.node) if seen.state == "started" and seen.node else ()
        return MigratingGuest(
            key, claim, ties=ties, resource=resource, group=group, state=seen.state, keeps=keeps
        )
    stored = definitions.read_local_definitions().get(key)
    if parse_guest_key(key)[0] == "container" or stored is None:
        return MigratingGuest(key, claim)
    # What migrates is the running VM; the stored definition is for its next start there.
    current, storages = hypervisor.read_definition(name) or stored, ha.read_storage_kinds()
    disks = tuple(disk for disk in list_vm_disks(current, storages) if disk.disk)
    left = [
        d for d in list_vm_disks(stored, storages) if d.disk and not d.shared and d not in disks
    ]
    return MigratingGuest(
        key=key,
        claim=claim,
        runs=name in hypervisor.list_active_vms(),
        autostart=key in definitions.list_autostart_guests(),
        disks=disks,
        volumes={
            d.target: v for d in disks if not d.shared and (v := hypervisor.find_volume(_path(d)))
        },
        ties=(
            *describe_node_dependencies(
                read_vm_devices_and_settings((stored, current)), GuestOperation.MIGRATION, storages
            ),
            *(f"its disk {disk} is attached only from its next start" for disk in left),
            *hypervisor.list_vm_snapshots_and_saved_state(name),
            # A replica stays on this node; any other volume is deleted, which snapshots prevent.
            *(() if claim.node in keeps else _zfs_snapshots(disks)),
        ),
        keeps=keeps,
        firmware=has_uefi_or_tpm_state(Vm(current)),
    )


def _managed_ties(key: str, node: str) -> tuple[str, ...]:
    """Pacemaker would restart a VM that libvirt refuses to migrate, so that is checked before."""
    kind, name = parse_guest_key(key)
    if kind == "container":
        text = definition_copy_path(key).read_text() if definition_copy_path(key).exists() else ""
        return describe_node_dependencies(
            ContainerConfig(text).parts, GuestOperation.FAILOVER, ha.read_storage_kinds()
        )
    there = hypervisor.SYSTEM_URI if node == local_node_name() else libvirt.member_uri(node)
    xml = hypervisor.read_definition(name, there)
    if not xml:
        return ()
    ties = describe_node_dependencies(
        Vm(xml).parts, GuestOperation.MIGRATION, ha.read_storage_kinds()
    )
    return (*ties, *hypervisor.list_vm_snapshots_and_saved_state(name, there))


def _zfs_snapshots(disks: Sequence[VmDisk]) -> Iterator[str]:
    for disk in disks:
        if disk.dataset:
            argv = ["zfs", "list", "-H", "-d", "1", "-t", "snapshot", "-o", "name", disk.dataset]
            if names := run(argv).stdout.split():
                more = f" and {len(names) - 1} more" if len(names) > 1 else ""
                yield f"its disk {disk.target} has the ZFS snapshot {names[0]}{more}"


def migrate(name: str, node: str, own: str, *, show: bool) -> None:
    """Migrate a guest, or with `show` only print the commands. Raises SlipwayError."""
    with lock_guest(name, "migration", skip=show):
        _migrate(name, node, own, show=show)


def _migrate(name: str, node: str, own: str, *, show: bool) -> None:
    here, what = read_migration_members(own), read_migrating_guest(name)
    check_migration(what, node, here)
    # Pacemaker would restart the VM if libvirt on the target does not respond yet.
    target = (
        read_migration_target(node) if parse_guest_key(what.key)[0] == "vm" else MigrationTarget()
    )
    move = plan_migration(what, node, here, target)
    if show:
        print(format_plan((*move.begin, *move.finish, *move.forget)))
        return
    _check_disks(what)
    # Under HA the resource agent has the time limit.
    with (
        nullcontext() if what.resource else _cancelled_after(compute_migration_timeout(what), name)
    ):
        _begin(move, name, node)
    run_plan(move.finish, _print_and_run, undo=False)
    _check_disks(what)
    run_plan(move.forget, _print_and_run, undo=False)


def _check_disks(what: MigratingGuest) -> None:
    """Raise SlipwayError if another guest depends on a local disk that the migration deletes."""
    for disk in what.disks:
        if not disk.shared:
            check_unused_by_guests(resolve_disk_path(disk.place), but=what.key)


def read_migration_target(node: str) -> MigrationTarget:
    """Read a member's pools, volumes and VMs. Raises SlipwayError if its libvirt is unreachable."""
    there = libvirt.member_uri(node)
    try:
        active = [pool for pool, runs in hypervisor.read_pool_states(there).items() if runs]
        return MigrationTarget(
            pools=frozenset(active),
            volumes=frozenset(hypervisor.list_volumes(there)),
            guests=frozenset(one.name for one in hypervisor.list_domain_definitions(there)),
        )
    except TransientError as error:
        raise SlipwayError(
            f"libvirt of {node} does not answer: {error.message}",
            hint=f"on {node}: systemctl status libvirtd libvirtd-tls.socket",
        ) from error


@contextmanager
def _cancelled_after(seconds: float, name: str) -> Iterator[None]:
    """Have libvirt abort the VM's migration after this time. The VM keeps running here."""
    expired = threading.Event()

    def cancel() -> None:
        expired.set()
        run(["virsh", "domjobabort", name], check=False)

    timer = threading.Timer(seconds, cancel)
    timer.daemon = True
    timer.start()
    try:
        yield
    except CommandFailed as error:
        if not expired.is_set():
            raise
        raise SlipwayError(
            f"the migration of {name} did not finish within {seconds:g} seconds and was cancelled",
            hint="the VM keeps running on this node; try again when it is less busy",
        ) from error
    finally:
        timer.cancel()


def _begin(move: MigrationPlan, name: str, node: str) -> None:
    def has_not_arrived() -> bool:
        try:
            return name not in hypervisor.list_active_vms(libvirt.member_uri(node))
        except TransientError:
            # The target is unreachable, so the VM may have arrived there.
            return False

    run_plan(move.begin, _print_and_run, undo=has_not_arrived)


def _print_and_run(argv: Sequence[Argument], **options: object) -> ProcessResult:
    """Print a command before running it, because copying disks takes a long time."""
    print(" ".join(map(str, argv)), file=sys.stderr, flush=True)
    return run(argv, **options)  # type: ignore[arg-type]


def _path(disk: VmDisk) -> Path | tuple[str, str]:
    if disk.place.startswith("/"):
        return Path(disk.place)
    pool, _, volume = disk.place.partition("/")
    return pool, volume
