"""The shared state of an upgrade. A cluster keeps it in the CIB, and a standalone node in files.

The record `upgrade` is the plan, and `upgrade-NODE` is that node's progress. Both are JSON.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from agent.cluster.store import registry
from agent.core.model import LenientModel

FOLDER = Path("/var/lib/slipway/upgrade")
# This marker exists after a rollback, until the node has reported the rollback to the cluster.
ROLLBACK_MARKER = FOLDER / "came-back"

# "emptying" drains the node, and "filling" ends its maintenance. After "failed", the node is
# unchanged or as `why` says. "returning" is a requested rollback. "skipped" nodes are left out.
UpgradeStep = Literal[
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
FINAL_STEPS: tuple[UpgradeStep, ...] = ("done", "skipped")


class UpgradePlan(LenientModel):
    """The plan of a rolling upgrade.

    Attributes:
        source: The release's URL for apt.
        order: The nodes, in the order in which they are upgraded.
        accepted: The preflight checks that may fail.
        pause: Whether the upgrade waits for the administrator after the first node.
        begun: The start time, in seconds since 1970.
    """

    release: str
    source: str
    order: tuple[str, ...]
    accepted: tuple[str, ...] = ()
    pause: bool = False
    begun: int = 0


class UpgradeProgress(LenientModel):
    """A node's upgrade step, its start time in seconds since 1970, and the reason for a failure."""

    step: UpgradeStep = "waiting"
    time: int = 0
    why: str = ""


PLAN = registry.UPGRADE_PLAN.with_codec(
    UpgradePlan.model_validate_json, UpgradePlan.model_dump_json
)
PROGRESS = registry.UPGRADE_PROGRESS.with_codec(
    UpgradeProgress.model_validate_json, UpgradeProgress.model_dump_json
)


def parse_upgrade_plan(texts: Mapping[str, str]) -> UpgradePlan | None:
    """Parse the upgrade plan from the cluster's or the node's records; None if there is none."""
    return PLAN.read(texts)


def parse_upgrade_progress(texts: Mapping[str, str], node: str) -> UpgradeProgress:
    """Parse a node's upgrade progress. A damaged record stops the upgrade, as a failure does."""
    if not PROGRESS[node].exists(texts):
        return UpgradeProgress()
    damaged = UpgradeProgress(step="failed", why="the record of this node's progress is damaged")
    return PROGRESS[node].read(texts) or damaged


def is_in_progress(texts: Mapping[str, str]) -> bool:
    """Return whether a node is upgrading or about to. If not, another upgrade may start."""
    what = parse_upgrade_plan(texts)
    steps = [parse_upgrade_progress(texts, node).step for node in what.order] if what else []
    return select_node_to_upgrade_now(texts) is not None or "returning" in steps


def select_node_to_upgrade_now(texts: Mapping[str, str]) -> str | None:
    """Return the node that upgrades now; None after a failure, in a pause, or at the end."""
    what = parse_upgrade_plan(texts)
    steps = (
        [(node, parse_upgrade_progress(texts, node).step) for node in what.order] if what else []
    )
    left = [(node, step) for node, step in steps if step not in FINAL_STEPS]
    if what is None or not left:
        return None
    node, step = left[0]
    waits = step == "waiting" and what.pause and len(left) < len(steps)
    return None if waits or step in ("failed", "returning") else node
