"""Runs a migration, and completes or undoes it after a failure or a cancellation."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace

from agent.cluster.network import libvirt
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.operation import Plan, apply_plan
from agent.core.process import Argument, ProcessResult, run
from agent.core.progress import Meter, metering, report_note
from agent.core.wait import poll_until
from agent.guests.vm.migration.channel import Channel, check_target_room, prepare_channel
from agent.guests.vm.migration.interrupted import noting_departure, settle_departures
from agent.guests.vm.migration.plan import (
    MigratingGuest,
    MigrationPlan,
    MigrationTarget,
    check_migration,
    compute_migration_timeout,
    plan_migration,
)
from agent.guests.vm.migration.query import (
    read_migrating_guest,
    read_migration_members,
    read_migration_progress,
    read_migration_target,
)
from agent.guests.vm.migration.room import list_needs
from agent.ha.transfers.model import Route
from agent.ha.transfers.query import find_route
from agent.ha.transfers.room import require_room
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.ownership.disk_dependencies import check_unused_by_guests, resolve_disk_path
from agent.ownership.keys import make_guest_key, parse_guest_key
from agent.storage.space import StorageFullError

# The time that libvirt has to end a migration whose virsh has exited.
ABORT_SECONDS = 60.0


def migrate_guest(
    name: str, node: str, own: str, cluster: ClusterSnapshot, *, dry_run: bool = False
) -> Plan:
    """Migrate a guest of this node, or an HA-managed one. Raises SlipwayError."""
    with lock_guest(name, "migration", skip=dry_run):
        if not dry_run:
            settle_departures(make_guest_key("vm", name))
        cluster.refresh()
        here, what = read_migration_members(own, cluster), read_migrating_guest(
            name, cluster, may_fail=True
        )
        check_migration(what, node, here)
        # Pacemaker would restart the VM if libvirt on the target cannot accept it.
        is_vm = parse_guest_key(what.key)[0] == "vm"
        target = read_migration_target(node, [what]) if is_vm else MigrationTarget()
        check_target_room(node)
        room = require_room(node, list_needs(what, node))
        channel = _choose_channel(what, node, own, dry_run, cluster)
        move = plan_migration(what, node, here, replace(target, channel=channel, room=room))
        if dry_run:
            return apply_plan((*move.begin, *move.finish, *move.forget), dry_run=True)
        _check_disks(what)
        text = f"Migrating {name} to {node}"
        with metering(Meter(text, lambda: read_migration_progress(name, what.claim.node))):
            _run_migration(noting_departure(move, what, node), what, node, channel.route)
        return Plan()


def _choose_channel(
    what: MigratingGuest, node: str, own: str, dry_run: bool, cluster: ClusterSnapshot
) -> Channel:
    """The resource agent repeats this for an HA-managed VM, but a failure there restarts the VM."""
    if what.claim.node != own:
        return Channel()
    if not what.runs:
        return Channel(find_route("migration", node, cluster) if what.uploads else Route())
    return prepare_channel(node, cluster, tunnelled=not what.copies_disks, dry_run=dry_run)


def _run_migration(move: MigrationPlan, what: MigratingGuest, node: str, route: Route) -> None:
    name = parse_guest_key(what.key)[1]
    domain = hypervisor.choose_vm_identifier(name, what.uuid)
    raise_if_cancelled()
    with ExitStack() as committed:
        if what.resource:
            # Pacemaker restarts a VM whose migration is aborted.
            committed.enter_context(uninterruptible())
            _begin(move, name, domain, node)
        elif not what.runs:
            # The plan's last step defers a cancellation.
            run_plan(move.begin, _report_and_run, undo=lambda: _is_absent_from(name, node))
            committed.enter_context(uninterruptible())
        else:
            try:
                with _cancelled_after(compute_migration_timeout(what, route), name, domain):
                    _begin(move, name, domain, node)
                committed.enter_context(uninterruptible())
            except (KeyboardInterrupt, StorageFullError):
                # The target also lists a VM that is still arriving, so it must have left here.
                if name in hypervisor.list_active_vms() or not _is_active_on(name, node):
                    raise
                report_note(f"slipway: {name} already runs on {node}; completing the migration")
        run_plan(move.finish, _report_and_run, undo=False)
        _check_disks(what)
        run_plan(move.forget, _report_and_run, undo=False)


def _check_disks(what: MigratingGuest) -> None:
    """Raise SlipwayError if another guest depends on a local disk that the migration deletes."""
    for disk in what.disks:
        if not disk.shared:
            check_unused_by_guests(resolve_disk_path(disk.place), but=what.key)


@contextmanager
def _cancelled_after(seconds: float, name: str, domain: str) -> Iterator[None]:
    """Have libvirt abort the VM's migration after this time. The VM keeps running here."""
    expired = threading.Event()

    def cancel() -> None:
        expired.set()
        run(["virsh", "domjobabort", domain], check=False)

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


def _begin(move: MigrationPlan, name: str, domain: str, node: str) -> None:
    has_begun = False

    def run_step(argv: Sequence[Argument], **options: object) -> ProcessResult:
        nonlocal has_begun
        has_begun = has_begun or tuple(argv[:2]) == ("virsh", "migrate")
        return _report_and_run(argv, **options)

    def may_undo() -> bool:
        # If the target is unreachable, the VM may have arrived there.
        return (not has_begun or _abort_job(domain)) and _is_active_on(name, node) is False

    run_plan(move.begin, run_step, undo=may_undo)


def _abort_job(domain: str) -> bool:
    """End a migration that has outlived virsh, and return whether it has ended."""
    if not _has_job(domain):
        return True
    run(["virsh", "domjobabort", domain], check=False)
    return not poll_until(lambda active: not active, lambda: _has_job(domain), ABORT_SECONDS)


def _has_job(domain: str) -> bool:
    # The types 1 and 2 are VIR_DOMAIN_JOB_BOUNDED and VIR_DOMAIN_JOB_UNBOUNDED.
    output = run(["virsh", "domjobinfo", "--rawstats", "--domain", domain], check=False).stdout
    return bool(re.match(r"Job type: [12]\b", output))


def _is_active_on(name: str, node: str) -> bool | None:
    """Return None if the node is unreachable."""
    try:
        return name in hypervisor.list_active_vms(libvirt.member_uri(node))
    except TransientError:
        return None


def _is_absent_from(name: str, node: str) -> bool:
    """If the node is unreachable, it may have the definition."""
    try:
        return hypervisor.read_definition(name, libvirt.member_uri(node)) is None
    except TransientError:
        return False


def _report_and_run(argv: Sequence[Argument], **options: object) -> ProcessResult:
    """Report a command before running it, because copying disks takes a long time."""
    report_note(" ".join(map(str, argv)))
    return run(argv, **options)  # type: ignore[arg-type]
