"""The requests and results of the console operations."""

from __future__ import annotations

from typing import Literal

from agent.core.model import LenientModel
from agent.core.operation import Request
from agent.core.request_fields import Open
from agent.guests.model import GuestName
from agent.ownership.keys import GuestKind

ConsoleType = Literal["vnc", "serial", "shell"]


class ConsolesQuery(Request):
    """Names a guest."""

    kind: Open[GuestKind]
    name: Open[GuestName]


class ConsoleRequest(ConsolesQuery):
    """Names a guest's console. `force` disconnects another session from a serial console."""

    type: Open[ConsoleType]
    force: Open[bool] = False


class GuestConsoles(LenientModel):
    """A guest's node, and the consoles that can be opened there now."""

    node: str
    running: bool
    types: tuple[ConsoleType, ...] = ()
