"""What the members know together of an upgrade, as texts in the CIB; a node alone has files.

`upgrade` is what is to be done, and `upgrade-NODE` how far that node is: JSON, both.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from agent.core.model import Tolerant

UPGRADE, NODE = "upgrade", "upgrade-"
FOLDER = Path("/var/lib/slipway/upgrade")
# There while the node runs its old system, since a new one has failed, and has not told yet.
CAME_BACK = FOLDER / "came-back"

# "waiting": for its turn; "failed": its node is as it was, or as `why` says; "returning": a person
# wants the old system back; "skipped": the others go on without it.
Step = Literal[
    "waiting",
    "checking",
    "fetching",
    "emptying",
    "installing",
    "starting",
    "filling",
    "done",
    "failed",
    "returning",
    "skipped",
]
OVER: tuple[Step, ...] = ("done", "skipped")


class Upgrade(Tolerant):
    """source: where the release is, an address for apt; order: the nodes, one after the other;
    accepted: checks that may fail; pause: after one node a person is waited for; begun: seconds
    since 1970.
    """

    release: str
    source: str
    order: tuple[str, ...]
    accepted: tuple[str, ...] = ()
    pause: bool = False
    begun: int = 0


class Progress(Tolerant):
    """How far a node is. time: since when, seconds since 1970; why: it failed."""

    step: Step = "waiting"
    time: int = 0
    why: str = ""


def upgrade(texts: Mapping[str, str]) -> Upgrade | None:
    """What is to be done. texts: Slipway's in the CIB, or the node's own."""
    text = texts.get(UPGRADE)
    return Upgrade.model_validate_json(text) if text else None


def progress(texts: Mapping[str, str], node: str) -> Progress:
    """How far a node is."""
    text = texts.get(NODE + node)
    return Progress.model_validate_json(text) if text else Progress()


def goes_on(texts: Mapping[str, str]) -> bool:
    """Whether a node is at work, or about to be. If not, another release may take its place."""
    what = upgrade(texts)
    steps = [progress(texts, node).step for node in what.order] if what else []
    return turn(texts) is not None or "returning" in steps


def turn(texts: Mapping[str, str]) -> str | None:
    """The node that goes on now; nobody after a failure, in a pause, or when all is done."""
    what = upgrade(texts)
    steps = [(node, progress(texts, node).step) for node in what.order] if what else []
    left = [(node, step) for node, step in steps if step not in OVER]
    if what is None or not left:
        return None
    node, step = left[0]
    waits = step == "waiting" and what.pause and len(left) < len(steps)
    return None if waits or step in ("failed", "returning") else node
