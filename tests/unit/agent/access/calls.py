"""Calls of operations as a user with limited roles."""

from __future__ import annotations

from agent.core.caller import acting_as
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import load_operations
from agent.runtime.dispatch import router

OPERATIONS = {
    name: each
    for name, each in load_operations().items()
    if each.function.__module__.startswith("agent.")
}


def refusal(caller, name, /, **values):
    """Return why the router refuses a request, or "" if it admits it."""
    operation = OPERATIONS[name]
    try:
        router.admit(operation, operation.parse_request(values), caller)
    except SlipwayError as error:
        assert error.code == ErrorCode.FORBIDDEN, error
        return error.message
    return ""


def call(caller, name, /, **values):
    with acting_as(caller):
        return router.call(OPERATIONS[name], OPERATIONS[name].parse_request(values))
