"""The reports that nodes exchange, and the overview that the dashboard displays."""

from __future__ import annotations

from typing import Any, Literal, get_args

from agent.core.model import LenientModel
from agent.core.obstacle import ProblemWithRemedy

# "node": local state. "backups": backup status, which may wait for remote servers. "cluster": state
# that all members share. "maintenance": the plan for draining this node. "events": this node's
# event log. "upgrade": this node's upgrade checks and installed versions. "ceph": the status of the
# cluster's Ceph, which may wait for its monitors.
ReportSubject = Literal["node", "backups", "cluster", "maintenance", "events", "upgrade", "ceph"]
SUBJECTS: tuple[ReportSubject, ...] = get_args(ReportSubject)
AlertLevel = Literal["danger", "warning", "info"]
_DISPLAY_NAMES = {"danger": "critical", "over": "resolved"}


def format_level(level: str) -> str:
    """Return the display name of a stored alert level or event kind."""
    return _DISPLAY_NAMES.get(level, level)


class ReportSection(LenientModel):
    """The result of one command in a report.

    Attributes:
        value: The command's JSON output.
        error: Why there is no output.
        obstacle: The same error with its hint in a separate field, if the command provided one.
    """

    value: Any = None
    error: str = ""
    obstacle: ProblemWithRemedy | None = None


class NodeReport(LenientModel):
    """A node's report on one subject.

    Attributes:
        error: Why the latest request failed.
        heard: Seconds since the last successful request; None if there was none.
    """

    parts: dict[str, ReportSection] = {}
    error: str = ""
    heard: float | None = None


class Problem(LenientModel):
    """A condition that the administrator should know about.

    Attributes:
        what: The description.
        todo: The suggested action, or "" if none is needed.
        name: A stable identifier, such as "node1/storage/local/space".
        since: When the problem began, as a Unix timestamp; None if unknown.
    """

    level: AlertLevel
    what: str
    todo: str = ""
    node: str = ""
    name: str = ""
    since: float | None = None


class Overview(LenientModel):
    """The reports of the cluster and all nodes, and the problems found in them.

    Attributes:
        node: The node that polled the others.
        alone: That node is not in a cluster.
    """

    schema_version: Literal[1] = 1
    node: str
    alone: bool = False
    cluster: NodeReport
    nodes: dict[str, NodeReport]
    problems: tuple[Problem, ...] = ()
