"""The CIB records about maintenance.

Records:
    `maintenance-NODE`: `STATE:TIME:stay|return:WHY`, the fields of `Maintenance`.
    `moved-KEY`: The node that a guest returns to.
    `rule-KEY`: `stop` for a guest that is shut down instead of moved.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from agent.core.model import Model
from agent.guests.definitions.away import MAINTENANCE
from agent.guests.definitions.model import ShownKind

MOVED, RULE = "moved-", "rule-"
STOP = "stop"
_STATE = re.compile(r"(emptying|empty):([0-9]+):(stay|return):(.*)", re.DOTALL)

State = Literal["emptying", "empty"]
Fate = Literal["moves under HA", "moves", "is shut down", "cannot move"]


@dataclass(frozen=True)
class Maintenance:
    """The maintenance state of a node.

    Attributes:
        time: The Unix time at which maintenance began.
        stay: Whether moved guests stay on their new nodes afterwards.
        why: The reason why draining failed. It remains until maintenance is requested again.
    """

    state: State
    time: int
    stay: bool = False
    why: str = ""

    def __str__(self) -> str:
        return f"{self.state}:{self.time}:{'stay' if self.stay else 'return'}:{self.why}"


class Row(Model):
    """What happens to one guest when its node is drained.

    Attributes:
        node: The target node; empty if Pacemaker chooses it or the guest does not move.
        why: The reason why the guest cannot move.
        todo: How to resolve that.
    """

    kind: ShownKind
    name: str
    fate: Fate
    node: str = ""
    why: str = ""
    todo: str = ""


class Table(Model):
    """The drain plan: all guests that run on a node, and the members that can accept them."""

    node: str
    takers: tuple[str, ...]
    rows: tuple[Row, ...]


def maintained(texts: Mapping[str, str]) -> dict[str, Maintenance]:
    """Return the nodes in maintenance, by name, given the CIB records."""
    found = {}
    for name, text in texts.items():
        if name.startswith(MAINTENANCE) and (match := _STATE.fullmatch(text)):
            state: State = "empty" if match[1] == "empty" else "emptying"
            made = Maintenance(state, int(match[2]), match[3] == "stay", match[4])
            found[name.removeprefix(MAINTENANCE)] = made
    return found


def moved(texts: Mapping[str, str]) -> dict[str, str]:
    """Return the node that each moved guest returns to, by guest key."""
    return {n.removeprefix(MOVED): node for n, node in texts.items() if n.startswith(MOVED)}


def stopping(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the keys of the guests that are shut down instead of moved."""
    return frozenset(
        name.removeprefix(RULE)
        for name, text in texts.items()
        if name.startswith(RULE) and text == STOP
    )
