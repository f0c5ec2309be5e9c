"""The operations on a node's own network. Changes are collected, applied, and then confirmed."""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated, Any, Literal

from pydantic import Field, IPvAnyAddress

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.progress import report_note, warn
from agent.core.request_fields import Option
from agent.network.node import staging, trial
from agent.network.node.description import NIC
from agent.network.node.model import Interface, InterfaceSettings
from agent.network.node.staging import Draft, change_interface, make_interface, read_draft
from agent.network.node.tables.addresses import LinkName
from agent.network.node.tables.links import MAX_LINKS_OR_ROUTES

CONFIRM_PATIENCE_SECONDS = 5


class InterfaceRequest(ChangeRequest):
    """Names an interface."""

    name: LinkName


class SetRequest(InterfaceRequest, InterfaceSettings):
    """New settings of an interface."""

    @property
    def values(self) -> dict[str, Any]:
        """The settings that are given."""
        return self.model_dump(include=set(InterfaceSettings.model_fields), exclude_none=True)


class CreateRequest(SetRequest):
    """A new interface."""

    kind: Annotated[
        Literal["bridge", "ovs-bridge", "bond", "vlan"] | None,
        Option("kind, unless the name or the settings imply it", "KIND"),
    ] = None


class ApplyRequest(ChangeRequest):
    """How a change is confirmed.

    Attributes:
        digest: That of the changes which the caller has seen.
        client: A host that the node must still reach, besides its gateway and the members.
    """

    timeout: Annotated[
        int, Field(ge=5, le=3600), Option("time until the change is reverted", "SECONDS")
    ] = 60
    unattended: Annotated[
        bool, Option("keep the change if the gateway and the other members still respond")
    ] = False
    digest: str = ""
    client: IPvAnyAddress | None = None


class ConfirmRequest(Request):
    """Keeps a change."""

    force: Annotated[bool, Option("also if the gateway or a member no longer responds")] = False


class NodeNetwork(LenientModel):
    """A node's interfaces with their pending changes.

    Attributes:
        changed: The interfaces that the changes add, alter or delete.
        confirm_within: The seconds until applied changes are reverted, or 0.
    """

    interfaces: dict[str, Interface]
    changed: tuple[str, ...]
    difference: tuple[str, ...]
    digest: str
    confirm_within: int


@operation("node.network.list", role=Role.VIEWER, changes=False)
def read_network(_request: Request) -> NodeNetwork:
    """List this node's configured interfaces, with their pending changes."""
    draft, running = read_draft(), trial.read_trial()
    return NodeNetwork(
        interfaces=draft.wanted,
        changed=tuple(draft.changed),
        difference=draft.difference,
        digest=draft.digest,
        confirm_within=math.ceil(running.seconds_left) if running else 0,
    )


@operation("node.network.create", role=Role.ADMINISTRATOR, changes=True)
def create_interface(request: CreateRequest) -> Plan:
    """Add a bridge, bond or VLAN to the pending changes."""
    with _editing() as draft:
        if request.name in draft.wanted:
            message = f"interface {request.name} already exists"
            raise SlipwayError(message, code=ErrorCode.CONFLICT, field="name")
        if len(draft.wanted) >= MAX_LINKS_OR_ROUTES:
            message = f"a node can have at most {MAX_LINKS_OR_ROUTES} interfaces"
            raise SlipwayError(message, code=ErrorCode.INVALID)
        draft.wanted[request.name] = make_interface(request.name, request.kind, request.values)
        return _stage(draft, request)


@operation("node.network.set", role=Role.ADMINISTRATOR, changes=True)
def set_interface(request: SetRequest) -> Plan:
    """Add new settings of an interface to the pending changes."""
    with _editing() as draft:
        name = request.name
        draft.wanted[name] = change_interface(name, draft.find(name), request.values)
        return _stage(draft, request)


@operation("node.network.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_interface(request: InterfaceRequest) -> Plan:
    """Add the removal of an interface, or of a NIC's settings, to the pending changes."""
    with _editing() as draft:
        if draft.find(request.name).kind == "nic":
            draft.wanted[request.name] = NIC
        else:
            del draft.wanted[request.name]
        return _stage(draft, request)


@operation("node.network.apply", role=Role.ADMINISTRATOR, changes=True, task=True)
def apply_changes(request: ApplyRequest) -> Plan:
    """Apply the pending changes until they are confirmed or reverted."""
    with _editing() as draft:
        if request.digest not in ("", draft.digest):
            message = "someone has altered the pending changes; review them again"
            raise SlipwayError(message, code=ErrorCode.CONFLICT)
        if not draft.changed:
            return Plan()
        change = draft.plan()
        for text in change.warnings:
            warn(text)
        if request.dry_run:
            return _show(draft)
        prepared = trial.prepare(change, str(request.client or ""))
        if request.unattended and not (prepared.hosts or prepared.gateway_versions):
            raise SlipwayError(
                "neither a gateway nor a member responds, so the node cannot verify the change",
                hint="Run `slipway node network apply`, and confirm the change yourself.",
                code=ErrorCode.CONFLICT,
            )
        report_note(f"changing {', '.join(draft.changed)}")
        running = trial.start(prepared, request.timeout)
        if request.unattended:
            if lost := trial.list_lost_hosts(running, request.timeout):
                trial.revert(running)
                raise SlipwayError(f"the change cut the node off from {', '.join(lost)}")
            _keep(running)
        return Plan()


@operation("node.network.confirm", role=Role.ADMINISTRATOR, changes=True)
def confirm_changes(request: ConfirmRequest) -> Plan:
    """Keep the applied changes."""
    with _locked() as running:
        if not running:
            raise SlipwayError(
                "no network change awaits confirmation; it may have been reverted",
                hint="See: slipway node network list",
                code=ErrorCode.CONFLICT,
            )
        if not request.force and (lost := trial.list_lost_hosts(running, CONFIRM_PATIENCE_SECONDS)):
            raise SlipwayError(
                f"the node no longer reaches {', '.join(lost)}",
                hint="To keep the change nevertheless, add --force.",
                code=ErrorCode.CONFLICT,
                field="force",
            )
        _keep(running)
        return Plan()


@operation("node.network.revert", role=Role.ADMINISTRATOR, changes=True)
def revert_changes(_request: Request) -> Plan:
    """Discard the pending changes, and undo them if they are applied but not confirmed."""
    with _locked() as running:
        staging.PATH.unlink(missing_ok=True)
        if running:
            trial.revert(running)
        return Plan()


@operation("node.network.expire", role=Role.ROOT, changes=True)
def expire_changes(_request: Request) -> Plan:
    """Revert applied changes whose time is over. They stay pending, to be corrected."""
    with _locked():
        return Plan()


@contextmanager
def _locked() -> Iterator[trial.Trial | None]:
    with file_lock(trial.LOCK):
        if (running := trial.read_trial()) and running.is_confirmed:
            _keep(running)
        elif running and not running.seconds_left:
            trial.revert(running)
        yield trial.read_trial()


@contextmanager
def _editing() -> Iterator[Draft]:
    with _locked() as running:
        if running:
            raise SlipwayError(
                "the last network change awaits confirmation",
                hint="Confirm or revert it first.",
                code=ErrorCode.CONFLICT,
            )
        yield read_draft()


def _stage(draft: Draft, request: ChangeRequest) -> Plan:
    if request.dry_run:
        return _show(draft)
    draft.save()
    return Plan()


def _show(draft: Draft) -> Plan:
    return Plan(commands=draft.difference)


def _keep(running: trial.Trial) -> None:
    trial.confirm(running)
    staging.PATH.unlink(missing_ok=True)
