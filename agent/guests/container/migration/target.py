"""The operations that a migration's source calls on its target."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import run_plan
from agent.core.operation import Request, Secret, operation
from agent.guest_model.lxc.model import ContainerMetadata, check_name
from agent.guests.container.migration import arrival, leftovers
from agent.guests.vm.definition import plan_publish
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import OwnershipClaim, make_guest_key
from agent.runtime.dispatch.ssh_sessions import PublicKey, SessionOffer


class ArrivalRequest(Request):
    """Names an arriving container."""

    name: Annotated[str, AfterValidator(check_name)]


class DefinitionRequest(ArrivalRequest):
    """Also holds its configuration, which may contain secrets, and its disks."""

    configuration: Secret
    record: ContainerMetadata


class CheckRequest(DefinitionRequest):
    """The storage for its local disks, and whether this node has their replicas."""

    storage: str | None = None
    replica: bool = False


class ReceiveRequest(ArrivalRequest):
    """The disks on this node, and a key for each that is to be copied, by the disk's id."""

    record: ContainerMetadata
    keys: dict[str, PublicKey]


class ClaimRequest(DefinitionRequest):
    """The source's claim, which must still be current."""

    digests: tuple[str, ...]
    generation: int


@operation("container.migrate.check", role=Role.ADMINISTRATOR, changes=False)
def check_arrival(request: CheckRequest) -> ContainerMetadata:
    """Return the disks that the container would have here. Raises if it cannot come."""
    text = request.configuration.get_secret_value()
    return arrival.choose_disks(
        request.name, text, request.record, request.storage, replica=request.replica
    )


@operation("container.migrate.receive", role=Role.ADMINISTRATOR, changes=True)
def prepare_arrival(request: ReceiveRequest) -> dict[str, SessionOffer]:
    """Create the disks, and return the sessions that fill them, by the disk's id."""
    disks = {x: request.keys[x.id] for x in request.record.disks if x.id in request.keys}
    with lock_guest(request.name, "migration"):
        return arrival.receive_disks(request.name, disks)


@operation("container.migrate.claim", role=Role.ADMINISTRATOR, changes=True)
def complete_arrival(request: ClaimRequest) -> None:
    """Define the container here, and become its owner."""
    seen = OwnershipClaim("", request.digests, request.generation)
    with lock_guest(request.name, "migration"):
        text = request.configuration.get_secret_value()
        arrival.claim_container(request.name, text, request.record, seen)
        run_plan([plan_publish([make_guest_key("container", request.name)], ClusterSnapshot())])


@operation("container.migrate.cancel", role=Role.ADMINISTRATOR, changes=True)
def cancel_arrival(request: ArrivalRequest) -> None:
    """Delete what has arrived, unless this node owns the container."""
    with lock_guest(request.name, "migration"):
        run_plan(leftovers.plan_discard(request.name))
