"""Lets a command name an existing guest by its number."""

from __future__ import annotations

import re
from contextlib import suppress
from functools import reduce
from typing import Any

from agent.access.scopes import CreationScope, GuestScope
from agent.core.errors import SlipwayError
from agent.core.operation import Operation, Request, RequestT
from agent.guests.numbers.operations import list_guest_numbers
from agent.runtime.dispatch import router

_NUMBER = re.compile(r"[1-9][0-9]{2,8}")


def resolve_numbers(operation: Operation[RequestT, Any], request: RequestT) -> RequestT:
    """Replace each guest's number with its name. A guest whose name is that number comes first."""
    fields = (
        ("add", "remove") if operation.name == "pool.set" else [_find_field(operation, request)]
    )
    return reduce(_resolve_field, fields, request)


def _resolve_field(request: RequestT, field: str) -> RequestT:
    value = getattr(request, field, None) or ()
    words = (value,) if isinstance(value, str) else value
    if not any(isinstance(word, str) and _NUMBER.fullmatch(word) for word in words):
        return request
    with suppress(SlipwayError):
        guests = router.call(list_guest_numbers, Request())
        names = {str(x.number): x.name for x in guests} | {x.name: x.name for x in guests}
        found = tuple(names.get(word, word) for word in words)
        return request.model_copy(update={field: found[0] if isinstance(value, str) else found})
    return request


def _find_field(operation: Operation[Any, Any], request: Request) -> str:
    scope, fields = operation.scope, type(request).model_fields
    if isinstance(scope, GuestScope):
        return scope.field
    if isinstance(scope, CreationScope) and scope.source:
        return scope.source
    if (
        operation.name in ("vm.console", "firewall.guest")
        or getattr(request, "level", "") == "guest"
    ):
        return "name"
    return next((name for name in ("guest", "guests") if name in fields), "")
