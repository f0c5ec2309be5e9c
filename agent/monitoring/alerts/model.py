"""Data types for alert state and notifications. Times are Unix timestamps."""

from __future__ import annotations

from collections.abc import Mapping

from agent.core.model import LenientModel
from agent.monitoring.overview.model import AlertLevel, Problem


class ActiveAlert(LenientModel):
    """An active alert.

    Attributes:
        level: The level in the latest notification.
        since: When the problem was first seen.
        told: When the latest notification was sent; None if a silence has prevented it.
    """

    level: AlertLevel
    what: str
    node: str = ""
    since: float
    told: float | None = None


class AlertState(LenientModel):
    """The alert state.

    Attributes:
        known: Active alerts by problem name.
        silences: The expiry time of each silence, by problem name or prefix.
    """

    known: Mapping[str, ActiveAlert] = {}
    silences: Mapping[str, float] = {}


class AlertChanges(LenientModel):
    """The changes that one notification reports.

    Attributes:
        begun: New problems.
        worse: Problems whose level has risen.
        lasting: Unchanged problems whose daily reminder is due.
        ended: Resolved alerts.
    """

    begun: tuple[Problem, ...] = ()
    worse: tuple[Problem, ...] = ()
    lasting: tuple[Problem, ...] = ()
    ended: tuple[ActiveAlert, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.begun or self.worse or self.lasting or self.ended)


class Notification(LenientModel):
    """A formatted notification.

    Attributes:
        level: The highest level among the unresolved problems that it reports.
        time: When the notification was created.
    """

    title: str
    text: str
    level: AlertLevel
    time: float
