"""The quorum device: an external server that casts the deciding vote in an even split.

Corosync does not allow a device together with auto_tie_breaker, and wait_for_all would wait for the
server too, so both options are disabled while a device is configured. Fencing takes longer with a
device. These settings cannot change at run time, so all members restart Corosync.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Literal

from agent.cluster import qdevice_certificates, status, view
from agent.cluster.membership_lock import lock_membership
from agent.cluster.pacemaker import fencing, restart, sbd
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ClusterState
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.command_plan import Command, command, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import check_host
from agent.core.process import run
from agent.core.wait import wait_until

CONNECT_SECONDS = 10.0
VOTE_SECONDS = 60.0


@dataclass(frozen=True)
class QuorumDeviceServer:
    """The quorum device's server (address or name) and its voting algorithm."""

    host: str
    algorithm: Literal["ffsplit", "lms"]

    def __str__(self) -> str:
        return f"{self.host} ({self.algorithm})"


@dataclass(frozen=True)
class QdevicePlanInputs:
    """The inputs for adding or removing a quorum device.

    Attributes:
        running: Corosync and Pacemaker run on this node.
        members: The names and addresses of all members.
        halted: Corosync runs, but Pacemaker runs on no member.
        watchdog_seconds: 0 without fencing.
    """

    running: bool
    device: QuorumDeviceServer | None
    tie_breaker: bool
    wait_for_all: bool
    nodes: int
    members: frozenset[str]
    quorate: bool
    offline: tuple[str, ...]
    resources: tuple[str, ...]
    halted: bool = False
    watchdog_seconds: int = 0


def plan_add(wanted: QuorumDeviceServer, now: QdevicePlanInputs) -> tuple[Command, ...]:
    """Plan the remaining steps to add the device; none if it is in use.

    Raises SlipwayError if the cluster cannot use it, and as `restart.check` does.
    """
    if now.device not in (None, wanted):
        raise SlipwayError(
            f"the cluster has a quorum device already: {now.device}",
            hint="remove it first: slipway cluster qdevice remove",
            code=ErrorCode.CONFLICT,
        )
    changes: list[Command] = []
    if now.device is None:
        _check_new(wanted, now)
        options = (f"host={wanted.host}", f"algorithm={wanted.algorithm}")
        changes.append(command("pcs", "quorum", "device", "add", "model", "net", *options))
    if now.wait_for_all:
        changes.append(command("pcs", "quorum", "update", "wait_for_all=0"))
    return _restarted(changes, now, device=True)


def plan_remove(now: QdevicePlanInputs) -> tuple[Command, ...]:
    """Plan the remaining steps to remove the device. Raises as `plan_add` does."""
    changes: list[Command] = []
    if now.device is not None:
        changes.append(command("pcs", "quorum", "device", "remove"))
    if not (now.tie_breaker and now.wait_for_all):
        update = command("pcs", "quorum", "update", "auto_tie_breaker=1", "wait_for_all=1")
        changes.append(update)
    if not changes and now.running:
        raise SlipwayError("the cluster has no quorum device", code=ErrorCode.NO_QUORUM)
    return _restarted(changes, now, device=False)


def _check_new(wanted: QuorumDeviceServer, now: QdevicePlanInputs) -> None:
    try:
        check_host(wanted.host)
    except ValueError as error:
        raise SlipwayError(f'"{wanted.host}" is neither a name nor an address') from error
    if wanted.host in now.members:
        raise SlipwayError(
            f"{wanted.host} is a member, and the device must outlive it",
            hint="run corosync-qnetd on a server that is not in the cluster",
        )
    if now.nodes < 2:
        raise SlipwayError(
            "a cluster of one node would stop whenever the device does",
            hint="let a second node join first: slipway token create",
        )
    _check_running(now)


def _check_running(now: QdevicePlanInputs) -> None:
    if not now.running:
        raise SlipwayError(
            "the cluster does not run on this node", hint="start it: pcs cluster start --all"
        )


def _restarted(
    changes: list[Command], now: QdevicePlanInputs, *, device: bool
) -> tuple[Command, ...]:
    """Wrap the changes in a restart of Corosync, and adjust the watchdog timeout.

    An interruption may have left Corosync stopped. If it runs on another member, pcs refuses them.
    """
    wanted = fencing.choose_timeouts(now.nodes, device=device).watchdog
    sbd_changes = [sbd.plan_enable_sbd(wanted)] if now.watchdog_seconds not in (0, wanted) else []
    if not now.running:
        stop = [restart.STOP] if now.halted else []
        return (*stop, *sbd_changes, *changes, restart.START)
    if not changes and not sbd_changes:
        return ()
    # If all members are online, an unresponsive device must not block its own removal.
    quorate = now.quorate or now.device is not None
    restart.check_can_restart(quorate=quorate, offline=now.offline, resources=now.resources)
    # pcs also changes the CIB for sbd, so that step runs while Pacemaker is still up.
    return (*sbd_changes, restart.STOP, *changes, restart.START)


def build_qdevice_plan_inputs(
    state: ClusterState,
    resources: tuple[str, ...],
    *,
    halted: bool = False,
    watchdog_seconds: int = 0,
) -> QdevicePlanInputs:
    """Derive the planner's inputs from the cluster's state and Pacemaker's active resources."""
    quorum = state.quorum
    device = None if quorum.device == "none" else QuorumDeviceServer(quorum.server, quorum.device)
    return QdevicePlanInputs(
        running=state.running,
        device=device,
        tie_breaker="auto_tie_breaker" in quorum.options,
        wait_for_all="wait_for_all" in quorum.options,
        nodes=quorum.nodes,
        members=frozenset(word for one in state.members for word in (one.name, *one.addresses)),
        quorate=quorum.quorate,
        offline=status.list_offline_members(state),
        resources=resources,
        halted=halted,
        watchdog_seconds=watchdog_seconds,
    )


def read_state_and_plan_inputs(own: str) -> tuple[ClusterState, QdevicePlanInputs]:
    """Read the cluster's state and the planner's inputs. Raises SlipwayError if standalone."""
    state, seen = status.read_cluster(own, cluster := ClusterSnapshot())
    sbd_state = sbd.read_sbd_state(cluster)
    return state, build_qdevice_plan_inputs(
        state,
        seen.resources if seen else (),
        halted=seen is None and view.is_pacemaker_halted(),
        watchdog_seconds=sbd_state.watchdog_seconds if sbd_state.enabled else 0,
    )


def add_device(
    wanted: QuorumDeviceServer,
    certificates: str,
    own: str,
    folder: ClusterStateDir = ClusterStateDir(),
) -> None:
    """Add the device, or resume after an interruption.

    `certificates` is as for `qdevice_certificates.parse`, and `own` is this node's name. Raises as
    `plan_add` does, and TransientError if the device is set up but does not vote yet.
    """
    state, now = read_state_and_plan_inputs(own)
    given = qdevice_certificates.parse_credentials(certificates)
    qdevice_certificates.check_issued_for_cluster(given, state.name)
    commands = plan_add(wanted, now)
    if now.device is None:
        check_reachable(wanted.host)
    qdevice_certificates.redirect_pcs_requests(Pcsd(), wanted.host)
    folder.write(folder.quorum_device, given.text())
    try:
        _do(commands, state)
    finally:
        folder.quorum_device.unlink(missing_ok=True)
    _set_fencing_timeout(now, device=True)
    what = f"the vote of {wanted.host}; the cluster keeps running without it"
    wait_until(view.is_device_voting, VOTE_SECONDS, what)


def remove_device(own: str) -> None:
    """Remove the device, or resume after an interruption. Raises as `plan_remove` does."""
    state, now = read_state_and_plan_inputs(own)
    _do(plan_remove(now), state)
    _set_fencing_timeout(now, device=False)
    if now.device:
        Pcsd().forget_host(now.device.host)


def check_reachable(host: str, port: int = ports.QNETD) -> None:
    """Raise SlipwayError if the server is unreachable, before the cluster is restarted in vain."""
    try:
        socket.create_connection((host, port), CONNECT_SECONDS).close()
    except OSError as error:
        raise SlipwayError(
            f"the quorum device's server does not answer: {error}",
            where=f"{host}, TCP port {port}",
            hint="on the server: systemctl status corosync-qnetd",
        ) from error


def _do(commands: tuple[Command, ...], state: ClusterState) -> None:
    # The lock keeps nodes from joining, which they cannot do without quorum anyway. It is a CIB
    # record, so it is released after the restart.
    with lock_membership(Cib(), state.node) if state.quorum.quorate else nullcontext():
        run_plan(commands, _run)
        if commands:
            restart.wait_until_online()


def _set_fencing_timeout(now: QdevicePlanInputs, *, device: bool) -> None:
    """Set the fencing timeout again, because pcs clears it whenever sbd's settings change."""
    wanted = fencing.choose_timeouts(now.nodes, device=device).fencing
    if now.watchdog_seconds and sbd.read_fencing_timeout(ClusterSnapshot()) != wanted:
        sbd.set_fencing_timeout(wanted)


def _run(argv: tuple[str, ...], **options: object) -> object:
    runner: Callable[..., object] = run
    return runner(argv, timeout=restart.SECONDS, **options)
