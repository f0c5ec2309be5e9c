"""The CIB records about maintenance.

Records:
    `maintenance-NODE`: `STATE:TIME:stay|return:WHY`, the fields of `MaintenanceRecord`.
    `moved-KEY`: The node that a guest returns to.
    `rule-KEY`: `stop` for a guest that is shut down instead of moved.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from agent.cluster.store import registry
from agent.core.model import Model
from agent.ownership.keys import JsonGuestKind

STOP_RULE = "stop"
_STATE = re.compile(r"(emptying|empty):([0-9]+):(stay|return):(.*)", re.DOTALL)

DrainState = Literal["emptying", "empty"]
DrainAction = Literal["moves under HA", "moves", "is shut down", "cannot move"]


@dataclass(frozen=True)
class MaintenanceRecord:
    """The maintenance state of a node.

    Attributes:
        time: The Unix time at which maintenance began.
        stay: Whether moved guests stay on their new nodes afterwards.
        why: The reason why draining failed. It remains until maintenance is requested again.
    """

    state: DrainState
    time: int
    stay: bool = False
    why: str = ""

    def __str__(self) -> str:
        return f"{self.state}:{self.time}:{'stay' if self.stay else 'return'}:{self.why}"


class DrainPlanRow(Model):
    """What happens to one guest when its node is drained.

    Attributes:
        node: The target node; empty if Pacemaker chooses it or the guest does not move.
        why: The reason why the guest cannot move.
        todo: How to resolve that.
    """

    kind: JsonGuestKind
    name: str
    fate: DrainAction
    node: str = ""
    why: str = ""
    todo: str = ""


class DrainPlan(Model):
    """The drain plan: all guests that run on a node, and the members that can accept them."""

    node: str
    takers: tuple[str, ...]
    rows: tuple[DrainPlanRow, ...]


class NodeMaintenance(Model):
    """A node in maintenance. The fields are those of MaintenanceRecord; `since` is its time."""

    state: DrainState
    since: int
    stay: bool
    why: str


class MaintenanceStatus(Model):
    """The output of `slipway maintenance status`.

    Attributes:
        away: The node that each moved guest returns to, by guest key.
        leaving: The seconds since each node began to shut down.
    """

    nodes: dict[str, NodeMaintenance]
    away: dict[str, str]
    leaving: dict[str, int]


def _parse_state(text: str) -> MaintenanceRecord | None:
    if not (match := _STATE.fullmatch(text)):
        return None
    state: DrainState = "empty" if match[1] == "empty" else "emptying"
    return MaintenanceRecord(state, int(match[2]), match[3] == "stay", match[4])


MAINTENANCE = registry.MAINTENANCE.with_codec(_parse_state)


def parse_maintenance_records(texts: Mapping[str, str]) -> dict[str, MaintenanceRecord]:
    """Return the nodes in maintenance, by name, given the CIB records."""
    return MAINTENANCE.read_all(texts)


def parse_home_nodes(texts: Mapping[str, str]) -> dict[str, str]:
    """Return the node that each moved guest returns to, by guest key."""
    return registry.HOME_NODES.read_all(texts)


def parse_guests_to_stop_on_drain(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the keys of the guests that are shut down instead of moved."""
    rules = registry.DRAIN_RULES.read_all(texts)
    return frozenset(key for key, rule in rules.items() if rule == STOP_RULE)


def format_drain_plan(made: DrainPlan) -> str:
    """Format the drain plan for display."""
    lines = [f"  {row.kind:9} {row.name:24} {_fate(row)}" for row in made.rows]
    return "\n".join([f"{made.node}:", *(lines or ["  no guest runs there"])])


def _fate(row: DrainPlanRow) -> str:
    if row.fate == "moves":
        how = "by live migration" if row.kind == "machine" else "with a restart"
        return f"moves to {row.node} {how}"
    if row.fate == "is shut down":
        return f"{row.fate}, and started again by: slipway maintenance off"
    return f"{row.fate}: {row.why}" if row.why else row.fate
