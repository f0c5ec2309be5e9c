"""The routes to a running VM's guest agent and keyboard."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Annotated, Literal, get_args

from pydantic import BeforeValidator, Field, JsonValue, SecretStr

from agent.api.errors import ApiError, invalid
from agent.api.guests import find_guest
from agent.api.qemu.options import VM_PATH, VmParameters
from agent.api.routing import route
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.guests.vm.interaction import KEYS
from agent.guests.vm.model import AgentQuery, AgentQueryName, ExecRequest, KeysRequest, ProgramQuery
from agent.guests.vm.operations import (
    query_vm_agent,
    read_program_in_vm,
    send_vm_keys,
    start_program_in_vm,
)
from agent.runtime.dispatch.router import call

POSTED_QUERIES = ("ping", "fsfreeze-status")
READ_QUERIES = tuple(name for name in get_args(AgentQueryName) if name not in POSTED_QUERIES)


class AgentParameters(VmParameters):
    """A query of the guest agent."""

    command: AgentQueryName


class ExecParameters(VmParameters):
    """A program to run in the guest."""

    command: Annotated[
        tuple[SecretStr, ...], BeforeValidator(lambda x: [x] if isinstance(x, str) else x)
    ] = Field(min_length=1, max_length=256, description="The program; repeat it for each argument.")
    input_data: SecretStr | None = Field(
        None, alias="input-data", max_length=1 << 16, description="Its standard input."
    )


class ProgramParameters(VmParameters):
    """A program that the guest agent has started."""

    pid: int = Field(ge=0, lt=1 << 32, description="The result of agent/exec.")


class KeyParameters(VmParameters):
    """Keys to press together."""

    key: SecretStr = Field(description="QEMU's names of the keys, such as ctrl-alt-delete.")
    skiplock: Literal["0"] = Field("0", description="Only 0.")


@contextmanager
def _using_client_words(vmid: int) -> Iterator[None]:
    """Clients wait for a guest while they get exactly these errors."""
    try:
        yield
    except SlipwayError as error:
        if re.fullmatch("the VM .* is not running", error.message):
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"VM {vmid} is not running") from None
        if re.fullmatch("the guest agent .* (is not running|does not answer)", error.message):
            message = "QEMU guest agent is not running"
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message) from None
        raise


@route("GET", f"{VM_PATH}/agent/{{command:{'|'.join(READ_QUERIES)}}}")
@route("POST", f"{VM_PATH}/agent/{{command:{'|'.join(POSTED_QUERIES)}}}")
@route("POST", f"{VM_PATH}/agent")
def query_agent(params: AgentParameters) -> dict[str, JsonValue]:
    """Return the guest agent's answer to a query."""
    guest = find_guest(params.vmid, "vm", params.node)
    with _using_client_words(params.vmid):
        return {"result": call(query_vm_agent, AgentQuery(name=guest.name, query=params.command))}


@route("POST", f"{VM_PATH}/agent/exec", Role.ADMINISTRATOR)
def start_program(params: ExecParameters) -> dict[str, int]:
    """Have the guest agent start a program."""
    guest = find_guest(params.vmid, "vm", params.node)
    request = ExecRequest(name=guest.name, words=params.command, input=params.input_data)
    with _using_client_words(params.vmid):
        return {"pid": call(start_program_in_vm, request)}


@route("GET", f"{VM_PATH}/agent/exec-status", Role.ADMINISTRATOR)
def read_program(params: ProgramParameters) -> dict[str, object]:
    """Return whether such a program has exited, and then its status and output."""
    guest = find_guest(params.vmid, "vm", params.node)
    with _using_client_words(params.vmid):
        state = call(read_program_in_vm, ProgramQuery(name=guest.name, pid=params.pid))
    values = {
        "exited": int(state.exited),
        "exitcode": state.status,
        "signal": state.signal,
        "out-data": state.output or None,
        "err-data": state.errors or None,
        "out-truncated": int(state.truncated) or None,
    }
    return {key: value for key, value in values.items() if value is not None}


@route("PUT", f"{VM_PATH}/sendkey", Role.ADMINISTRATOR)
def send_key(params: KeyParameters) -> None:
    """Press keys on the VM's keyboard."""
    if not re.fullmatch(KEYS, params.key.get_secret_value()):
        raise invalid("key", "name keys such as a, ret or ctrl-alt-delete")
    guest = find_guest(params.vmid, "vm", params.node)
    with _using_client_words(params.vmid):
        call(send_vm_keys, KeysRequest(name=guest.name, keys=params.key))
