"""The source's part of a migration.

The sequence is the same for every storage: check the target, copy while the container runs, stop
it, copy the changes, verify that this node has released the disks, change the owner, start the
container there, and delete it here. Shared disks are not copied, and replicated ones by their job.
A failure before the owner changes restarts the container here. Afterwards only the target can.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Annotated

from pydantic import Field, SecretStr

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role, acting_as, current_caller
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, plan_call, plan_described_call, run_plan
from agent.core.errors import ContainerError, ErrorCode, SlipwayError, TransientError
from agent.core.field_types import NODE_NAME
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.core.request_fields import OPEN, Option
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import ContainerMetadata, container_dir
from agent.guest_model.lxc.state import RUNNING, STOPPED, DiskState
from agent.guest_model.mappings import check_mapped_on, list_used_mappings
from agent.guest_model.policy import GuestOperation
from agent.guests import power, shutdown
from agent.guests.container import attachment, plan
from agent.guests.container.copying import plan_file_copy
from agent.guests.container.definition import Container, lock_container
from agent.guests.container.disks import check_can_lose_snapshots
from agent.guests.container.migration import leftovers, target
from agent.guests.container.migration.arrival import RSYNC_MODULE
from agent.guests.container.migration.room import list_needs
from agent.guests.container.model import ContainerRequest, ForceAfterTimeout, ShutdownSeconds
from agent.guests.container.operations import boot_container
from agent.guests.container.renaming import check_not_renaming, plan_delete_own_files
from agent.guests.driver import Shutdown, load_driver
from agent.guests.vm.migration.plan import check_target_node, plan_ha_move
from agent.guests.vm.migration.query import read_migrating_guest, read_migration_members
from agent.ha.node_dependencies import describe_node_dependencies
from agent.ha.query import read_storage_kinds
from agent.ha.replication.jobs import (
    has_replicated,
    read_guest_disks,
    replicate_guest,
    require_replica_room,
    run_final_replication,
)
from agent.ha.transfers.model import Route
from agent.ha.transfers.query import find_route
from agent.ha.transfers.room import Room, require_room
from agent.ownership.claims import ClaimConflictError, write_claim
from agent.ownership.keys import OwnershipClaim, parse_claim, parse_claims
from agent.ownership.publishing import publish
from agent.ownership.replication_records import parse_replication_jobs
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from agent.runtime.dispatch import router
from agent.runtime.dispatch.ssh_sessions import SessionKey, make_session_key


class MigrateRequest(ContainerRequest):
    """A container's destination, and the storage there for its local disks.

    Snapshots of copied disks cannot move, so deleting them needs consent. `timeout` is the time to
    shut down, unless the container is HA-managed.
    """

    node: Annotated[str, Field(pattern=f"^{NODE_NAME}$"), OPEN]
    storage: Annotated[str | None, OPEN, Option("the storage there for local disks", "STORAGE")] = (
        None
    )
    delete_snapshots: Annotated[bool, OPEN, Option("delete the snapshots of copied disks")] = False
    timeout: ShutdownSeconds = None
    force_after_timeout: ForceAfterTimeout = False


def migrate_container(request: MigrateRequest, stopped: Path | None = None) -> Plan:
    """Migrate a container of this node. Raises SlipwayError.

    With `stopped`, a failure leaves the container stopped, with a marker in that directory.
    """
    caller, own = current_caller(), local_node_name()
    if (request.storage or request.delete_snapshots) and caller.role < Role.ADMINISTRATOR:
        raise ContainerError(
            "--storage and --delete-snapshots need the role administrator", code=ErrorCode.FORBIDDEN
        )
    cluster = ClusterSnapshot()
    with ExitStack() as stack:
        container = stack.enter_context(
            lock_container(request.name, "migrate", cluster, skip=request.dry_run)
        )
        members, texts = read_migration_members(own, cluster), cluster.texts()
        check_target_node(request.node, members)
        job = parse_replication_jobs(texts).get(container.key)
        replicas = job.nodes if job else None
        _check_movable(container, request, own, parse_unavailable_nodes(texts), replicas)
        # An operator may migrate a container, but may not send the target any configuration.
        stack.enter_context(acting_as(replace(caller, role=max(caller.role, Role.ADMINISTRATOR))))
        local = [disk for disk in container.disks if not disk.disk.is_shared]
        copied = [] if job else local
        check_can_lose_snapshots(
            copied, consent=request.delete_snapshots or bool(container.resource)
        )
        check = target.CheckRequest(
            name=request.name,
            configuration=SecretStr(container.seen.configuration),
            record=container.seen.record,
            storage=request.storage,
            replica=bool(job or container.resource),
        )
        record = router.call(target.check_arrival, check, request.node)
        if job:
            require_replica_room(read_guest_disks(request.name, cluster), request.node)
        room = require_room(request.node, list_needs(copied, record))
        keys = {disk.disk.id: stack.enter_context(make_session_key()) for disk in copied}
        route = find_route("migration", request.node, ClusterSnapshot()) if copied else Route()
        move = _Move(
            container,
            request.node,
            record,
            copied,
            keys,
            bool(job),
            stopped,
            route,
            room,
            Shutdown(timeout=request.timeout, kill=request.force_after_timeout),
        )
        if resource := container.read_ha_resource():
            ha_move = plan_ha_move(
                read_migrating_guest(request.name, cluster), resource, move.node, members
            )
            steps = (*move.plan_replication(final=False), replace(ha_move, final=True))
            return apply_plan(steps, dry_run=request.dry_run)
        if request.dry_run:
            return apply_plan((*move.plan_handover(stack), *move.plan_finish()), dry_run=True)
        publish([container.key], cluster)
        run_plan(move.plan_handover(stack))
        run_plan(move.plan_finish(), undo=False)
        return Plan()


def _check_movable(
    container: Container,
    request: MigrateRequest,
    own: str,
    busy: frozenset[str],
    replicas: Sequence[str] | None,
) -> None:
    name, node, state = container.name, request.node, container.seen.state
    check_not_renaming(name)
    if container.resource:
        load_driver("container").check_ha_stop(name)
    check_mapped_on(node, list_used_mappings(container.config.parts))
    ties = describe_node_dependencies(
        container.config.parts, GuestOperation.FAILOVER, read_storage_kinds()
    )
    missing = [str(x.disk) for x in container.disks if not x.exists]
    problems = (
        (node == own, f"it is on {node} already", ""),
        (node in busy, f"{node} is in maintenance or shutting down", "slipway maintenance status"),
        (state not in (RUNNING, STOPPED), f"it is {state}", f"slipway container show {name}"),
        (ties, "; ".join(ties), f"slipway container show {name}"),
        (
            missing,
            f"these disks do not exist: {', '.join(missing)}",
            "slipway container disk delete",
        ),
        (
            replicas and node not in replicas,
            f"it is replicated, but not to {node}",
            f"slipway replicate create {name} {' '.join(replicas or ())} {node}",
        ),
        (
            request.storage and (replicas or container.resource),
            "an HA-managed or replicated container keeps its storages",
            "slipway container disk move",
        ),
    )
    for applies, reason, command in problems:
        if applies:
            raise ContainerError(
                f"the container {name} cannot migrate: {reason}",
                hint=f"See: {command}" if command else None,
                code=ErrorCode.CONFLICT,
            )


@dataclass
class _Move:
    """Plans one migration.

    Attributes:
        record: The disks on the target.
        copied: The disks whose files are copied, and `keys` their keys by id.
        may_restart: False while the target may own the container.
    """

    container: Container
    node: str
    record: ContainerMetadata
    copied: Sequence[DiskState]
    keys: dict[str, SessionKey]
    is_replicated: bool
    stopped: Path | None
    route: Route
    room: Room
    how: Shutdown
    may_restart: bool = field(default=True, init=False)

    def plan_handover(self, stack: ExitStack) -> Iterator[Command]:
        """Plan the steps until the target owns the container. `stack` then defers cancellation."""
        name, runs = self.container.name, self.container.seen.is_active
        receive = self._plan_remote(self._receive, "receive")
        yield replace(receive, undo_call=self._cancel)
        if runs:
            yield from self._plan_copies(self.copied, final=False)
            yield from self.plan_replication(final=False)
            (stop,) = load_driver("container").plan_shutdown(name, self.how, is_paused=False)
            stop = replace(stop, undo_call=self._restart)
            yield replace(stop, call=self._shut_down, guard=None) if self.stopped else stop
        release = plan_call(
            partial(attachment.release_disks, name, self.container.seen.record),
            *("container", "release", name),
        )
        yield release
        yield from self._plan_copies([replace(x, is_open=False) for x in self.copied], final=True)
        yield from self.plan_replication(final=True)
        old = leftovers.Leftover(disks=tuple(each.disk for each in self.copied))
        yield leftovers.plan_mark(name, old)
        claim = self._plan_remote(partial(self._hand_over, stack), "claim")
        yield replace(claim, preconditions=plan.require_stopped(self.container.seen))

    def plan_finish(self) -> Iterator[Command]:
        """Plan the steps after the owner has changed."""
        name = self.container.name
        yield plan_delete_own_files(container_dir(name))
        if self.stopped:
            marker = self.stopped / self.container.key
            yield Command(("unlink", str(marker)), may_fail=True)
        if self.container.seen.is_active:
            yield plan_call(self._start, "container", "start", name)
        yield plan_described_call(
            lambda: run_plan(leftovers.plan_discard(name)),
            f"delete the disks that {name} has left on this node",
        )

    def plan_replication(self, *, final: bool) -> Iterator[Command]:
        """Plan to update the target's replica, if the container has one."""
        if self.is_replicated:
            yield plan_call(
                partial(self._replicate, final), "replicate", "run", self.container.name
            )

    def _replicate(self, final: bool) -> None:
        key, name = self.container.key, self.container.name
        replicate: Callable[[], object] = partial(replicate_guest, name, ClusterSnapshot())
        if final:
            replicate = partial(run_final_replication, key, ClusterSnapshot())
        if not has_replicated(key, self.node, Cib(), replicate):
            # The container still runs after the first replication, so that may be tried again.
            error = SlipwayError if final else TransientError
            raise error(f"container {name} was not moved: replication to {self.node} failed")

    def _plan_copies(self, disks: Sequence[DiskState], *, final: bool) -> Iterator[Command]:
        options = [f"-o{option}" for option in self.route.build_ssh_options(self.node)]
        limit = {"BANDWIDTH": f"{self.route.bandwidth_mib}M"} if self.route.bandwidth_mib else {}
        for disk in disks:
            shell = {"RSYNC_RSH": shlex.join((*self.keys[disk.disk.id].ssh, *options))}
            yield from disk.plan_open()
            copy = plan_file_copy(disk, f"{self.node}::{RSYNC_MODULE}", final=final)
            yield self.room.guard(replace(copy, env=shell | limit))
            yield from disk.plan_close()

    def _plan_remote(self, function: Callable[[], object], step: str) -> Command:
        return plan_described_call(
            function, f"{self.node} is asked to {step} {self.container.name}"
        )

    def _receive(self) -> None:
        keys = {disk: key.public for disk, key in self.keys.items()}
        request = target.ReceiveRequest(name=self.container.name, record=self.record, keys=keys)
        for disk, offer in router.call(target.prepare_arrival, request, self.node).items():
            self.keys[disk].trust(offer)

    def _cancel(self) -> None:
        name = self.container.name
        try:
            if self.may_restart:
                router.call(target.cancel_arrival, target.ArrivalRequest(name=name), self.node)
        except (SlipwayError, OSError) as error:
            warn(
                f"{self.node} has an incomplete copy ({error}); "
                f"run there: slipway container delete {name}"
            )

    def _shut_down(self) -> None:
        seconds, only = shutdown.read_shutdown_timeout(), {self.container.key}
        markers = self.stopped or shutdown.RESUME_DIR
        shutdown.shut_down_local_guests(
            seconds, markers, only=only, spared=shutdown.SPARED_BY_DRAINS
        )

    def _restart(self) -> None:
        try:
            name = self.container.name
            # A container that was too slow to shut down still runs.
            if self.may_restart and not self.stopped and query.read_state(name) != RUNNING:
                run_plan(power.plan_local_start("container", name, ClusterSnapshot()))
        except (SlipwayError, OSError) as error:
            warn(f"{self.container.name} did not start again: {error}")

    def _hand_over(self, stack: ExitStack) -> None:
        stack.enter_context(uninterruptible())
        claim = parse_claim(Cib().texts(), self.container.key)
        if claim is None or claim.node != local_node_name():
            raise ContainerError(f"this node does not own the container {self.container.name}")
        request = target.ClaimRequest(
            name=self.container.name,
            configuration=SecretStr(self.container.seen.configuration),
            record=self.record,
            digests=claim.digests,
            generation=claim.generation,
        )
        self.may_restart = False
        try:
            router.call(target.complete_arrival, request, self.node)
        except (SlipwayError, OSError):
            if self._keep_ownership(claim):
                self.may_restart = True
                raise

    def _keep_ownership(self, claim: OwnershipClaim) -> bool:
        """Make the target's claim fail if it is still to come. Return False if it has come."""
        with suppress(ClaimConflictError):
            write_claim(Cib(), self.container.key, replace(claim, generation=claim.generation + 1))
        return parse_claims(Cib().texts())[self.container.key].node != self.node

    def _start(self) -> None:
        name = self.container.name
        try:
            router.call(boot_container, ContainerRequest(name=name), self.node)
        except SlipwayError as error:
            raise SlipwayError(
                f"the container {name} has moved to {self.node}, but did not start: {error}",
                hint=f"This node keeps its old local disks until you run here: "
                f"slipway container delete {name}",
            ) from error
