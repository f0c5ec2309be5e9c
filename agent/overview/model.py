"""What is passed between nodes, and what the page is given."""

from __future__ import annotations

from typing import Any, Literal, get_args

from agent.core.model import Tolerant
from agent.core.obstacle import Obstacle

# "node": what only this node knows; "backups": the same of other machines, which may be slow;
# "cluster": what every member knows; "maintenance": what would happen to the guests of this node,
# for whoever wants to empty it; "events": what happened, as this node remembers it; "upgrade":
# what this node lacks for one.
Subject = Literal["node", "backups", "cluster", "maintenance", "events", "upgrade"]
SUBJECTS: tuple[Subject, ...] = get_args(Subject)
Level = Literal["danger", "warning", "info"]


class Part(Tolerant):
    """What one command printed with --json; error: why it printed nothing; obstacle: the same with
    what helps apart, when the command said so.
    """

    value: Any = None
    error: str = ""
    obstacle: Obstacle | None = None


class Answer(Tolerant):
    """What a node said of a subject. error: why it said nothing; heard: seconds since it last
    did, None when it never has.
    """

    parts: dict[str, Part] = {}
    error: str = ""
    heard: float | None = None


class Problem(Tolerant):
    """Something a person should know. todo: what helps, empty when nothing has to be done; name:
    the same for as long as it lasts, like "node1/storage/local/space"; since: seconds since 1970,
    None when nobody knows.
    """

    level: Level
    what: str
    todo: str = ""
    node: str = ""
    name: str = ""
    since: float | None = None


class Overview(Tolerant):
    """Everything. node: which one asked the others; alone: it belongs to no cluster."""

    schema_version: Literal[1] = 1
    node: str
    alone: bool = False
    cluster: Answer
    nodes: dict[str, Answer]
    problems: tuple[Problem, ...] = ()
