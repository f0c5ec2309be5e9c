"""Elects the member that sends notifications. Without quorum, each node sends its own."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from agent.cluster.pacemaker.crm_mon import PacemakerView

# "all": this node notifies for the cluster. "own": it notifies only for itself. "other": another
# member notifies. "wait": no notifier has been elected yet.
NotifierRole = Literal["all", "own", "other", "wait"]


def choose_notifier_role(
    own: str, view: PacemakerView | None, quorate: Callable[[], bool]
) -> NotifierRole:
    """Return this member's role in sending notifications.

    Args:
        own: This node's name.
        view: Pacemaker's status, or None if it is unavailable.
        quorate: Returns whether Corosync has quorum; used while Pacemaker has no controller.
    """
    if view is None or not view.quorate:
        return "wait" if quorate() else "own"
    return "all" if view.controller == own else "other"
