"""The operations of `slipway drbd`."""

from __future__ import annotations

import math
from contextlib import ExitStack
from typing import Annotated

from agent.cluster.names import local_node_name
from agent.core.caller import Role
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.hints import request_run
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.progress import report_note, report_output, warn
from agent.core.request_fields import Option
from agent.core.wait import Backoff, poll_until, retry_with_backoff
from agent.storage.drbd import availability, device, peers
from agent.storage.drbd.creation import RATE
from agent.storage.drbd.health import Condition, assess_copy
from agent.storage.drbd.plan import explain_unsafe_promotion
from agent.storage.drbd.replacement import change_mirror
from agent.storage.drbd.state import STATUS_HINT, CopyState, list_mirrors, read_state
from agent.storage.management.local import lock_files
from agent.storage.model import ResyncRate

STOP_TRIES = Backoff(first=0.5, longest=2, total=30)


class NamedRequest(ChangeRequest):
    """A mirror."""

    name: str


class RateRequest(NamedRequest):
    """A mirror's new limit."""

    resync_mib: Annotated[ResyncRate, RATE]


class PromoteRequest(NamedRequest):
    """A mirror whose copy on this node becomes the valid one."""

    accept_data_loss: Annotated[bool, Option("discard all writes that only the other node has")] = (
        False
    )


class MirrorCopy(LenientModel):
    """One host's copy. `state` is None if the host does not answer."""

    name: str
    node: str
    address: str
    size_bytes: int
    resync_mib: int
    condition: Condition
    state: CopyState | None


class MirrorStatus(LenientModel):
    """The output of `slipway drbd status --json`."""

    copies: tuple[MirrorCopy, ...]


@operation("drbd.status", role=Role.VIEWER, changes=False)
def read_status(_request: Request) -> MirrorStatus:
    """Return both copies of each mirror."""
    silent = Condition(level="warning", what="is not reported by this node")
    copies = (
        MirrorCopy(
            name=name,
            node=host,
            address=mirror.find_address(host),
            size_bytes=mirror.size_mib << 20,
            resync_mib=mirror.resync_mib,
            state=(state := peers.read_copy(name, host)),
            condition=assess_copy(name, state) if state else silent,
        )
        for name, mirror in sorted(peers.list_all_mirrors().items())
        for host in mirror.hosts
    )
    return MirrorStatus(copies=tuple(copies))


@operation("drbd.set", role=Role.ADMINISTRATOR, changes=True)
def change_rate(request: RateRequest) -> Plan:
    """Change the rate limit of a mirror's resynchronisation and verification."""
    rate: dict[str, object] = {"resync_mib": request.resync_mib}
    return change_mirror(request.name, lambda _: rate, dry_run=request.dry_run)


def _locate_host(request: NamedRequest) -> str:
    mirror = peers.list_all_mirrors().get(request.name)
    return mirror.hosts[0] if mirror else ""


@operation("drbd.verify", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate_host)
def verify_mirror(request: NamedRequest) -> Plan:
    """Compare the two copies of a mirror while its guests run, and fail if they differ."""
    name, mirror = request.name, peers.find_own_mirror(request.name)

    def look() -> CopyState:
        if (state := read_state(mirror)).percent is not None:
            availability.report_copying(f"Verifying {name}", mirror, state)
        return state

    if (state := read_state(mirror)).is_redundant:
        if request.dry_run:
            return Plan(commands=(f"drbdadm verify {mirror.volume_group}",))
        device.start_verification(mirror)
        rate = f"at most {mirror.resync_mib} MiB/s"
        report_note(f"verifying {name} with {rate}; this continues if the command is interrupted")
        state = poll_until(lambda x: not x.connection.startswith("Verify"), look, math.inf, 1)
    if (found := assess_copy(name, state)).level != "ok":
        raise SlipwayError(f"the mirror {name} {found.what}", hint=found.todo)
    report_output(f"The copies of {name} are identical.")
    return Plan()


@operation("drbd.promote", role=Role.ADMINISTRATOR, changes=True)
def promote_copy(request: PromoteRequest) -> Plan:
    """Use this node's copy of a mirror although it may be old, because the other one is lost."""
    name, mirror, own = request.name, peers.find_own_mirror(request.name), local_node_name()
    loss = f"the writes to {name} that only {mirror.find_peer(own)} has"
    with lock_files():
        if reason := explain_unsafe_promotion(read_state(mirror), peers.read_peer(name, mirror)):
            message = f"{name} cannot be promoted on {own}: {reason}"
            raise SlipwayError(message, hint=STATUS_HINT, code=ErrorCode.CONFLICT)
        if request.dry_run:
            return Plan(commands=(f"# use the copy of {own}, and discard {loss}",))
        if not request.accept_data_loss:
            hint = "Start that node if you can. Otherwise, add --accept-data-loss."
            raise SlipwayError(f"this would discard {loss}", hint=hint, code=ErrorCode.CONFLICT)
        device.overrule_peer(mirror)
    request_run(device.RECONCILER)
    warn(f"start {mirror.find_peer(own)} only while {own} runs, or it may use its own copy again")
    return Plan()


@operation("drbd.stop", role=Role.ROOT, changes=True)
def stop_mirrors(_request: Request) -> None:
    """Leave all mirrors, because the node shuts down."""

    def report(error: CommandFailed, _wait: float) -> None:
        report_output(f"waiting to leave a mirror: {error.output}")

    # LXC reports a container as stopped before its hook has unmounted the disks.
    with lock_files():
        retry_with_backoff(_stop_all, CommandFailed, report, STOP_TRIES)


def _stop_all() -> None:
    with ExitStack() as stack:
        # A mirror that is still in use must not keep the others from stopping.
        for name, mirror in list_mirrors().items():
            stack.callback(device.stop_device, name, mirror)
