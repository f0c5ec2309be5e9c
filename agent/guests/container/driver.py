"""The driver of containers."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_described_call, run_plan
from agent.core.errors import CommandFailed, ContainerError, ErrorCode, SlipwayError
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import config, query
from agent.guest_model.lxc.grants import list_grants
from agent.guest_model.lxc.model import CONFIG_FILE, container_dir
from agent.guest_model.lxc.state import FROZEN, RUNNING
from agent.guests.container import plan, renaming
from agent.guests.container.definition import (
    Container,
    lock_container,
    prepare_offline_change,
    read_container,
)
from agent.guests.container.grants import check_grant
from agent.guests.container.power import HA_SECONDS, check_state
from agent.guests.driver import Driver, Shutdown
from agent.guests.metadata import check_unprotected
from agent.guests.model import GuestPowerState
from agent.guests.power import find_resource
from agent.guests.query import CONTAINER_STATES
from agent.guests.registration import find_registration
from agent.guests.vm.definition import plan_publish
from agent.ownership.keys import definition_copy_path, make_guest_key
from agent.ownership.start_guard import authorizing_container_start
from agent.storage.ceph.availability import check_disks_can_close
from agent.storage.ceph.model import FILE_FOLDER, POOL

REPEAT_SECONDS = 10.0


class _ContainerDriver(Driver):
    noun, ha_seconds = "container", HA_SECONDS

    def read_state(self, name: str) -> GuestPowerState:
        copy = definition_copy_path(make_guest_key("container", name))
        if query.read_configuration(name):
            return CONTAINER_STATES.get(query.read_state(name), "other")
        found = query.read_state(name, copy) if copy.exists() else "STOPPED"
        return CONTAINER_STATES.get(found, "other")

    def lock(
        self, name: str, verb: str, cluster: ClusterSnapshot, *, skip: bool
    ) -> AbstractContextManager[object]:
        return lock_container(name, verb, cluster, skip=skip)

    def plan_repair(self, name: str, cluster: ClusterSnapshot) -> Sequence[Command]:
        renaming.check_not_renaming(name)
        if not find_resource("container", name, cluster) and _has_all_disks(name):
            return ()
        try:
            container = read_container(name, cluster)
        except ContainerError as error:
            if error.message.endswith(query.FOREIGN):
                return ()
            raise
        return plan.plan_undo_interrupted_rollback(container.seen, container.volumes)

    def plan_start(self, name: str, cluster: ClusterSnapshot) -> Sequence[Command]:
        return (replace(config.plan_lxc_start(name), guard=partial(_check_start, name, cluster)),)

    def check_ha_stop(self, name: str) -> None:
        copy = definition_copy_path(make_guest_key("container", name))
        if copy.exists() and any(f'"{x}' in copy.read_text() for x in (POOL, FILE_FOLDER)):
            check_disks_can_close(name)

    def plan_power_off(self, name: str) -> Command:
        return config.plan_lxc_kill(name)

    def plan_shutdown(self, name: str, how: Shutdown, *, is_paused: bool) -> Sequence[Command]:
        seconds = how.timeout or config.STOP_TIMEOUT_SECONDS
        stop = config.plan_lxc_shutdown(name, seconds, kill=how.kill)
        stop = stop if how.kill else replace(stop, guard=partial(_explain_timeout, name, seconds))
        # A frozen container would ignore the request until the timeout.
        return *([config.plan_lxc_unfreeze(name)] if is_paused else []), stop

    def plan_suspension(self, name: str, cluster: ClusterSnapshot, *, suspended: bool) -> Command:
        check_state(read_container(name, cluster), RUNNING if suspended else FROZEN)
        return (config.plan_lxc_freeze if suspended else config.plan_lxc_unfreeze)(name)

    def is_renaming(self, name: str, new: str) -> bool:
        renaming.check_not_renaming(name, new)
        return bool(renaming.read_unfinished_rename(name))

    def plan_rename(
        self, name: str, new: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        if find_registration(make_guest_key("container", name), cluster).job:
            raise ContainerError(
                f"the container {name} is replicated, and its replicas have its name",
                hint=f"run: slipway replicate delete {name}",
                code=ErrorCode.CONFLICT,
            )
        return _plan_outside_ha(
            name, lambda each: renaming.plan_rename(each, new), cluster, dry_run=dry_run
        )

    def plan_deletion(
        self, name: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        def plan_steps(container: Container) -> Sequence[Command]:
            check_unprotected(name, container.config)
            # A claim that lingers would keep the name in use on the other members.
            step = plan_publish([container.key], cluster)
            publish = [step] if local_daemons.is_cluster_configured() else []
            return *plan.plan_delete(container.seen, container.volumes), *publish

        renaming.check_not_renaming(name)
        return _plan_outside_ha(name, plan_steps, cluster, dry_run=dry_run)


def _plan_outside_ha(
    name: str,
    planner: Callable[[Container], Sequence[Command]],
    cluster: ClusterSnapshot,
    *,
    dry_run: bool,
) -> Sequence[Command]:
    """A container that leaves HA gets its own configuration back, so it is then planned again."""
    container = prepare_offline_change(read_container(name, cluster), dry_run=dry_run)
    commands = planner(container)
    if dry_run or not container.resource:
        return commands

    def change() -> None:
        cluster.refresh()
        run_plan(planner(read_container(name, cluster)))

    return (plan_described_call(change, f"change {name}"),)


def _has_all_disks(name: str) -> bool:
    """Reading the whole container would take much longer. False if the answer is unknown."""
    with suppress(SlipwayError, OSError):
        disks = query.find_metadata(name, query.read_configuration(name)).disks
        return all(query.has_disk(each.name_for(name), each.storage) for each in disks)
    return False


def _check_start(name: str, cluster: ClusterSnapshot, start: Callable[[], object]) -> None:
    """Make the checks of the start hooks first, because LXC would not show their errors."""
    source = container_dir(name) / CONFIG_FILE
    with authorizing_container_start(name, source, cluster):
        for grant in list_grants(ContainerConfig(source.read_text())):
            check_grant(grant)
        start()


def _explain_timeout(name: str, seconds: int, stop: Callable[[], object]) -> None:
    """lxc-stop fails without a message."""
    # An init that has only just started may miss the first request.
    request = partial(run, ("lxc-stop", "--name", name, "--nowait"), check=False)
    repetition = threading.Timer(REPEAT_SECONDS, request)
    repetition.daemon = True
    repetition.start()
    try:
        stop()
    except CommandFailed as error:
        if query.read_state(name) != RUNNING:
            raise
        raise ContainerError(
            f"the container {name} has not shut down within {seconds} seconds, and keeps running",
            hint="It may still finish its shutdown, and then stays stopped. Allow more time with "
            f"--timeout, or kill it: slipway container stop {name} --force",
            code=ErrorCode.FAILED,
        ) from error
    finally:
        repetition.cancel()


DRIVER = _ContainerDriver()
