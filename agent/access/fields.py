"""Checks a request of a caller who has the operation's role only on a pool or a guest."""

from __future__ import annotations

from pydantic import BaseModel

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.request_fields import Restriction, find_declaration


def check_fields(request: BaseModel) -> None:
    """Raise SlipwayError if a field's value needs the role on the whole cluster."""
    for name, field in type(request).model_fields.items():
        value = getattr(request, name)
        if value == field.get_default(call_default_factory=True):
            continue
        undeclared = Restriction(f"the option {name}", lambda _value: True)
        restriction = find_declaration(field, Restriction) or undeclared
        if restriction.is_refused(value):
            raise refusal_error(restriction.what)
        _check_nested(value)


def _check_nested(value: object) -> None:
    if isinstance(value, BaseModel):
        check_fields(value)
    elif isinstance(value, dict | tuple | list | frozenset):
        for each in value.values() if isinstance(value, dict) else value:
            _check_nested(each)


def refusal_error(what: str) -> SlipwayError:
    """Return the error for something that a role on a pool or a guest does not permit."""
    return SlipwayError(
        f"{what} needs the role administrator on the whole cluster",
        hint="Ask an administrator of the cluster to do it; see docs/permissions.md.",
        code=ErrorCode.FORBIDDEN,
    )
