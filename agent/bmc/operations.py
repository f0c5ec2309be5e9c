"""The operations on the nodes' BMCs and on their power."""

from __future__ import annotations

import time
from contextlib import AbstractContextManager
from typing import Annotated, Literal

from pydantic import ValidationError

from agent.bmc.control import Connection
from agent.bmc.model import BmcUrl, Identifier, Identity, NodeBmc, WrongServerError
from agent.bmc.nodes import connect_to_node, read_own_identity
from agent.bmc.section import SECTION
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.cluster.pacemaker.crm_mon import read_pacemaker
from agent.configuration import Change, change_section, read_local_section, read_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NodeName
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, operation
from agent.core.request_fields import NONE, Option
from agent.core.table import Fingerprint, SingleLine
from agent.runtime.dispatch.router import call


class NodeRequest(Request):
    """Names a node."""

    name: NodeName


class DeleteRequest(NodeRequest, ChangeRequest):
    """Names a node whose BMC is forgotten."""


class SetRequest(NodeRequest, ChangeRequest):
    """The settings of a node's BMC that change."""

    url: Annotated[BmcUrl | None, Option("https://HOST for Redfish, or ipmi://HOST", "URL")] = None
    username: Annotated[SingleLine | None, Option("account on the BMC", "NAME")] = None
    password: Annotated[
        Secret | None,
        Option(
            "file with its password; - for standard input", "FILE", "password-file", read="secret"
        ),
    ] = None
    fingerprint: Annotated[
        Literal[""] | Fingerprint | None,
        Option("fingerprint of the BMC's certificate", "SHA256", empty=NONE),
    ] = None
    compare: Annotated[
        Identifier | None, Option("what the BMC and the node must report alike", "WHAT")
    ] = None


class CutRequest(NodeRequest):
    """Names a node that loses its power."""

    force: Annotated[bool, Option("confirm that the node's guests are killed")] = False


class LocateRequest(NodeRequest):
    """Names a node whose locator light is switched."""

    off: Annotated[bool, Option("turn the light off")] = False


class BmcEntry(LenientModel):
    """A node's BMC, without its password."""

    url: str
    username: str
    fingerprint: str | None
    compare: Identifier


class PowerStatus(LenientModel):
    """What a BMC reports about its server."""

    power: Literal["on", "off"]
    serial: str
    uuid: str
    faults: tuple[str, ...]


def _list_online() -> tuple[str, ...]:
    view = read_pacemaker() if read_corosync_conf() else None
    return view.online if view else ()


def _choose_member(request: NodeRequest) -> str:
    """A server often cannot reach a BMC that shares its NIC, and cannot report its own end."""
    if request.name != local_node_name():
        return ""
    return next((each for each in _list_online() if each != request.name), "")


@operation("node.identity", role=Role.ADMINISTRATOR, changes=False)
def read_identity(_request: Request) -> Identity:
    """Return this server's serial number and UUID."""
    return read_own_identity()


@operation("node.bmc.list", role=Role.VIEWER, changes=False)
def list_bmcs(_request: Request) -> dict[str, BmcEntry]:
    """List the nodes' BMCs."""
    bmcs = read_local_section(SECTION).items()
    return {name: BmcEntry(**x.model_dump(exclude={"password"})) for name, x in sorted(bmcs)}


@operation("node.bmc.set", role=Role.ADMINISTRATOR, changes=True, locate=_choose_member)
def set_bmc(request: SetRequest) -> Change:
    """Log in to a node's BMC, verify that it controls that node, and use it for fencing."""
    name, old = request.name, read_section(SECTION).get(request.name)
    keys = NodeBmc.model_fields.keys() & SetRequest.model_fields.keys()
    given = {key: value or None for key, value in request if key in keys and value is not None}
    # A mistyped address must not receive the stored password.
    if old and "password" not in given and given.get("url", old.url) != old.url:
        message = "a new address needs the password again"
        raise SlipwayError(message, code=ErrorCode.INVALID, field="password")
    try:
        bmc = NodeBmc(**dict(old or {}) | given | {"verified": int(time.time())})
    except ValidationError as error:
        first = error.errors()[0]
        field = str(next(iter(first["loc"]), "fingerprint"))
        message = f"the BMC needs a {field}" if first["type"] == "missing" else first["msg"]
        raise SlipwayError(message, code=ErrorCode.INVALID, field=field) from None
    is_absent = old and name != local_node_name() and name not in _list_online()
    try:
        with connect_to_node(
            name, bmc, None if is_absent else call(read_identity, Request(), name)
        ):
            pass
    except WrongServerError as error:
        error.hint = f"{error.hint} If one value agrees and the server is right, use --compare."
        raise
    summary = f"set the BMC of {name}"
    return change_section(
        SECTION, lambda x: {**x, name: bmc}, dry_run=request.dry_run, summary=summary
    )


@operation("node.bmc.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_bmc(request: DeleteRequest) -> Change:
    """Forget a node's BMC. Only its watchdog then fences the node."""
    _find_bmc(request.name)
    return change_section(
        SECTION,
        lambda bmcs: {name: each for name, each in bmcs.items() if name != request.name},
        dry_run=request.dry_run,
        summary=f"delete the BMC of {request.name}",
    )


@operation("node.power.status", role=Role.OPERATOR, changes=False, locate=_choose_member)
def read_power(request: NodeRequest) -> PowerStatus:
    """Ask a node's BMC for its power state, and for the faults that it has logged."""
    with _connect(request.name) as connection:
        return PowerStatus(
            power="on" if connection.driver.is_on() else "off",
            serial=connection.identity.serial,
            uuid=connection.identity.uuid,
            faults=tuple(connection.driver.list_faults()),
        )


@operation("node.power.on", role=Role.ADMINISTRATOR, changes=True, locate=_choose_member)
def power_on(request: NodeRequest) -> Plan:
    """Power a node on through its BMC."""
    with _connect(request.name) as connection:
        connection.set_power(True)
    return Plan()


@operation("node.power.off", role=Role.ADMINISTRATOR, changes=True, locate=_choose_member)
def power_off(request: CutRequest) -> Plan:
    """Cut a node's power through its BMC, without a shutdown."""
    with _connect(request.name) as connection:
        _check_consent(request, connection)
        connection.set_power(False)
    return Plan()


@operation("node.power.reset", role=Role.ADMINISTRATOR, changes=True, locate=_choose_member)
def reset_node(request: CutRequest) -> Plan:
    """Reset a node through its BMC, without a shutdown. A node that is off is powered on."""
    with _connect(request.name) as connection:
        _check_consent(request, connection)
        connection.reset()
    return Plan()


@operation("node.locate", role=Role.ADMINISTRATOR, changes=True, locate=_choose_member)
def set_locator(request: LocateRequest) -> Plan:
    """Turn on a node's locator light, which shows it in the rack."""
    with _connect(request.name) as connection:
        connection.driver.set_locator(not request.off)
    return Plan()


def _check_consent(request: CutRequest, connection: Connection) -> None:
    """A node that the cluster does not see may still run its guests."""
    if not request.force and connection.driver.is_on():
        raise SlipwayError(
            f"{request.name} is on, and its guests would be killed",
            hint=f"Drain it with `slipway maintenance on {request.name}`, and add --force.",
            code=ErrorCode.CONFLICT,
            field="force",
        )


def _find_bmc(node: str) -> NodeBmc:
    """The node's own copy also works without quorum, when nodes must be powered on."""
    if (bmc := read_local_section(SECTION).get(node)) is None:
        hint = f"See: slipway node bmc set {node} --help"
        raise SlipwayError(f"{node} has no BMC", hint=hint, code=ErrorCode.NOT_FOUND)
    return bmc


def _connect(node: str) -> AbstractContextManager[Connection]:
    return connect_to_node(node, _find_bmc(node))
