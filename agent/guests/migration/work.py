"""Migrates a guest: reads the state of both nodes, plans the migration and runs the plan."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path

from agent.cluster.names import own_name
from agent.cluster.network import libvirt
from agent.cluster.pacemaker.cib import Cib
from agent.core.command import Argument, Result, run
from agent.core.commands import explain, perform
from agent.core.errors import CommandFailed, Retry, SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.firmware import has_state
from agent.guest_model.policy import Operation
from agent.guest_model.vm import Vm
from agent.guests.definitions import look as definitions
from agent.guests.definitions.model import copy_of, guest
from agent.guests.definitions.needs import check_unneeded, path_of
from agent.guests.definitions.replicas import jobs
from agent.guests.ha import look as ha
from agent.guests.ha.model import groups, resources, shown
from agent.guests.ha.ties import name_ties, parts_here
from agent.guests.migration.plan import (
    MigrationMembers,
    Move,
    Moving,
    Target,
    check,
    plan,
    time_limit,
)
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.storages.disks import Disk, disks_of


def cluster(own: str) -> MigrationMembers:
    """Read the members and their states. Raises SlipwayError without quorum."""
    state, view = ha.quorate(own)
    members = frozenset(member.name for member in state.members)
    return MigrationMembers(own, members, {node.name: node for node in view.nodes})


def moving(name: str) -> Moving:
    """Inspect a guest that is to be migrated. Raises SlipwayError if the name is unknown."""
    key, claim = ha.known(name)
    whole, job = ha.cib(), jobs(Cib().texts()).get(key)
    resource = resources(whole).get(key)
    keeps = frozenset(job.nodes) if job else frozenset()
    if resource is not None:
        (seen,) = shown({key: resource}, ha.monitor())
        group = groups(whole).get(resource.group or "")
        # After a move, Pacemaker's status is updated earlier than the claim.
        claim = replace(claim, node=seen.node or claim.node)
        ties = _managed_ties(key, seen.node) if seen.state == "started" and seen.node else ()
        return Moving(
            key, claim, ties=ties, resource=resource, group=group, state=seen.state, keeps=keeps
        )
    stored = definitions.definitions().get(key)
    if guest(key)[0] == "container" or stored is None:
        return Moving(key, claim)
    # What migrates is the running VM; the stored definition is for its next start there.
    current, storages = hypervisor.read_definition(name) or stored, ha.storages()
    disks = tuple(disk for disk in disks_of(current, storages) if disk.disk)
    left = [d for d in disks_of(stored, storages) if d.disk and not d.shared and d not in disks]
    return Moving(
        key=key,
        claim=claim,
        runs=name in hypervisor.active(),
        autostart=key in definitions.starting_with_the_node(),
        disks=disks,
        volumes={d.target: v for d in disks if not d.shared and (v := hypervisor.volume(_path(d)))},
        ties=(
            *name_ties(parts_here((stored, current)), Operation.MIGRATION, storages),
            *(f"its disk {disk} is attached only from its next start" for disk in left),
            *hypervisor.ties(name),
            # A replica stays on this node; any other volume is deleted, which snapshots prevent.
            *(() if claim.node in keeps else _zfs_snapshots(disks)),
        ),
        keeps=keeps,
        firmware=has_state(Vm(current)),
    )


def _managed_ties(key: str, node: str) -> tuple[str, ...]:
    """Pacemaker would restart a VM that libvirt refuses to migrate, so that is checked before."""
    kind, name = guest(key)
    if kind == "container":
        text = copy_of(key).read_text() if copy_of(key).exists() else ""
        return name_ties(ContainerConfig(text).parts, Operation.FAILOVER, ha.storages())
    there = hypervisor.SYSTEM if node == own_name() else libvirt.uri(node)
    xml = hypervisor.read_definition(name, there)
    if not xml:
        return ()
    ties = name_ties(Vm(xml).parts, Operation.MIGRATION, ha.storages())
    return (*ties, *hypervisor.ties(name, there))


def _zfs_snapshots(disks: Sequence[Disk]) -> Iterator[str]:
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
    here, what = cluster(own), moving(name)
    check(what, node, here)
    # Pacemaker would restart the VM if libvirt on the target does not respond yet.
    target = look_at(node) if guest(what.key)[0] == "vm" else Target()
    move = plan(what, node, here, target)
    if show:
        print(explain((*move.begin, *move.finish, *move.forget)))
        return
    _check_disks(what)
    # Under HA the resource agent has the time limit.
    with nullcontext() if what.resource else _cancelled_after(time_limit(what), name):
        _begin(move, name, node)
    perform(move.finish, _print_and_run, undo=False)
    _check_disks(what)
    perform(move.forget, _print_and_run, undo=False)


def _check_disks(what: Moving) -> None:
    """Raise SlipwayError if another guest depends on a local disk that the migration deletes."""
    for disk in what.disks:
        if not disk.shared:
            check_unneeded(path_of(disk.place), but=what.key)


def look_at(node: str) -> Target:
    """Read a member's pools, volumes and VMs. Raises SlipwayError if its libvirt is unreachable."""
    there = libvirt.uri(node)
    try:
        active = [pool for pool, runs in hypervisor.pools(there).items() if runs]
        return Target(
            pools=frozenset(active),
            volumes=frozenset(hypervisor.volumes(there)),
            guests=frozenset(one.name for one in hypervisor.guests(there)),
        )
    except Retry as error:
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


def _begin(move: Move, name: str, node: str) -> None:
    def has_not_arrived() -> bool:
        try:
            return name not in hypervisor.active(libvirt.uri(node))
        except Retry:
            # The target is unreachable, so the VM may have arrived there.
            return False

    perform(move.begin, _print_and_run, undo=has_not_arrived)


def _print_and_run(argv: Sequence[Argument], **options: object) -> Result:
    """Print a command before running it, because copying disks takes a long time."""
    print(" ".join(map(str, argv)), file=sys.stderr, flush=True)
    return run(argv, **options)  # type: ignore[arg-type]


def _path(disk: Disk) -> Path | tuple[str, str]:
    if disk.place.startswith("/"):
        return Path(disk.place)
    pool, _, volume = disk.place.partition("/")
    return pool, volume
