"""Sends notifications about new, escalated and resolved problems.

One elected member notifies for the cluster. Without quorum, each node notifies for itself.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.view import has_quorum
from agent.core import event_log
from agent.core.errors import SlipwayError
from agent.core.event_log import Event
from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.alerts import formatting, mail, prometheus, settings, smtp, state, webhook
from agent.monitoring.alerts.delivery import configure_mailer, follow_smarthost_certificate
from agent.monitoring.alerts.election import NotifierRole, choose_notifier_role
from agent.monitoring.alerts.model import ActiveAlert, AlertChanges, Notification
from agent.monitoring.alerts.outbox import Outbox, SendFunction, send_with_shortening_fallback
from agent.monitoring.alerts.plan import (
    SEVERITY,
    find_incompletely_reported_nodes,
    is_silenced,
    plan_notifications,
)
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.health.model import HealthReport, NotificationDeliveryHealth
from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.problems import get_section_value
from agent.monitoring.overview.problems.health import evaluate_health

# Seconds until a change is checked again, so that transient problems cause no notification.
CONFIRMATION_DELAY = 4.0
# Seconds that a newly started member waits for quorum before it notifies for itself.
STARTUP_GRACE_SECONDS = 300.0
log = logging.getLogger(__name__)


def build_channels(chosen: AlertSettings) -> dict[str, SendFunction]:
    """Return the send function of each configured channel."""
    channels: dict[str, SendFunction] = {}
    if chosen.mail:
        channels["mail"] = partial(smtp.submit if chosen.smarthost else mail.send, settings=chosen)
    if chosen.webhook:
        channels["webhook"] = partial(
            webhook.post_notification, url=chosen.webhook, kind=chosen.webhook_format
        )
    return channels


@dataclass
class Notifier:
    """Runs notification rounds, and caches what does not change between them.

    Attributes:
        own: This node's name.
        look: Polls the cluster for its current problems.
        begun: The monotonic time at which this notifier started.
    """

    own: str
    look: Callable[[], Overview]
    files: RecordStore = state.open_local_store()
    outbox: Outbox = Outbox()
    history: Path = event_log.FOLDER
    metrics: Path = prometheus.TEXTFILE_PATH
    sleep: Callable[[float], None] = time.sleep
    begun: float = field(default_factory=time.monotonic)
    _configured: AlertSettings | None = None
    # Alerts that were sent but not recorded, because of a full disk or a lost quorum.
    _unrecorded: Mapping[str, ActiveAlert] | None = None

    def round(self, now: float, cluster: ClusterSnapshot) -> None:
        """Notify about changes, then flush the outbox. Raises SlipwayError, OSError, ValueError."""
        try:
            self._notify(now, cluster)
        finally:
            self.outbox.flush(build_channels(settings.load()))
            with _logging_failure("the smarthost cannot be verified for dma"):
                follow_smarthost_certificate(now)

    def _notify(self, now: float, cluster: ClusterSnapshot) -> None:
        current_role = self.role(cluster)
        quorate = current_role in ("all", "other")
        texts = cluster.texts() if quorate else self.files.texts()
        with _logging_failure("the alert settings cannot be synchronized"):
            synchronized = quorate and settings.sync_from_cluster(
                texts, settings.derive_cluster_key()
            )
            if current_role == "all" and not synchronized:
                settings.publish_own(cluster, texts, settings.derive_cluster_key())
        chosen = settings.load()
        with _logging_failure("the alert settings cannot be applied"):
            self._apply(chosen)
        if current_role in ("all", "own"):
            self.speak(cluster if current_role == "all" else self.files, texts, chosen, now)
        if quorate:
            state.delete_alert_state(self.files)
        if current_role == "other":
            self._unrecorded = None
            prometheus.delete_metrics(self.metrics)

    def _apply(self, chosen: AlertSettings) -> None:
        if chosen != self._configured:
            for channel in build_channels(chosen) if self._configured else ():
                self.outbox.forget_failure(channel)
            configure_mailer(chosen)
            self._configured = chosen

    def role(self, cluster: ClusterSnapshot) -> NotifierRole:
        """Return this node's current role in sending notifications."""
        if not local_daemons.is_cluster_configured():
            return "own"
        current_role = choose_notifier_role(self.own, cluster.view, has_quorum)
        if current_role == "own" and time.monotonic() - self.begun < STARTUP_GRACE_SECONDS:
            return "wait"
        return current_role

    def speak(
        self, place: RecordStore, texts: Mapping[str, str], chosen: AlertSettings, now: float
    ) -> None:
        """Queue a notification of all changes, save the alert state and send the heartbeat.

        `texts` are the records of the store `place`. Raises the same errors as `round`.
        """
        before = state.parse_alert_state(texts)
        # Include the alerts that this node sent while it was isolated, so that they are resolved
        # too.
        known = state.merge_alert_state(state.parse_alert_state(self.files.texts()), before)
        if self._unrecorded is not None:
            known = known.model_copy(update={"known": self._unrecorded})
        overview = self.look()
        message, after = plan_notifications(
            overview.problems, find_incompletely_reported_nodes(overview), known, now
        )
        if message:
            self.sleep(CONFIRMATION_DELAY)
            first, overview = overview.problems, self.look()
            stable = debounce_problems(first, overview.problems, known.known)
            message, after = plan_notifications(
                stable, find_incompletely_reported_nodes(overview), known, now
            )
        # Queue before saving the state: a power failure here repeats the alert but never loses it.
        if message:
            self._queue(build_notification(message, overview, now), build_channels(chosen))
            with _logging_failure("the event cannot be recorded"):
                for event in make_events(message, now):
                    event_log.append_event(event, self.history)
        self._unrecorded = after.known
        # Only commands write silences, so that none is lost that was set during this round.
        state.save_alert_state(place, before, before.model_copy(update={"known": after.known}))
        self._unrecorded = None
        prometheus.write_metrics(overview, self.metrics)
        problems = (*overview.problems, *self._outbox_problems(now))
        if chosen.heartbeat and is_free_of_critical_alerts(problems, after.silences):
            with _logging_failure("heartbeat"):
                webhook.send_heartbeat(chosen.heartbeat)

    def _queue(self, new: Notification, channels: Mapping[str, SendFunction]) -> None:
        """Queue a message; on a full disk, send it at once. Raises OSError if both fail."""
        try:
            self.outbox.put(new, channels)
        except OSError:
            sent = False
            for channel, send in channels.items():
                with _logging_failure(channel):
                    send_with_shortening_fallback(new, send)
                    sent = True
            if not sent:
                raise

    def _outbox_problems(self, now: float) -> Iterator[Problem]:
        """A stuck outbox stops the heartbeat even while this node's health report is missing."""
        return evaluate_health(
            self.own,
            HealthReport(
                time=now, delivery=NotificationDeliveryHealth(backlogs=self.outbox.backlogs())
            ),
        )


@contextmanager
def _logging_failure(what: str) -> Iterator[None]:
    """For a step whose failure must not keep alerts from being sent."""
    try:
        yield
    except (SlipwayError, OSError) as error:
        log.warning("%s: %s", what, describe_error_with_remedy(error).what)


def debounce_problems(
    first: Iterable[Problem], second: Iterable[Problem], known: Collection[str]
) -> tuple[Problem, ...]:
    """Return the problems that two polls confirm.

    A problem is new only if both polls saw it, and resolved only if neither did.
    """
    one, two = ({each.name: each for each in look} for look in (first, second))
    return tuple(
        two.get(name) or one[name]
        for name in {**one, **two}
        if name in known or (name in one and name in two)
    )


def is_free_of_critical_alerts(found: Iterable[Problem], silences: Collection[str]) -> bool:
    """Return whether every critical problem, if there is any, is silenced."""
    return not any(
        each.level == "danger" and not is_silenced(each.name, silences) for each in found
    )


def make_events(message: AlertChanges, now: float) -> Iterator[Event]:
    """Yield the event log entries for new, escalated and resolved alerts."""
    for problem in (*message.begun, *message.worse):
        yield Event(time=now, kind=problem.level, what=problem.what)
    for each in message.ended:
        yield Event(time=now, kind="over", what=each.what)


def build_notification(message: AlertChanges, found: Overview, now: float) -> Notification:
    """Format the notification. Its title starts with the name of the cluster or node."""
    name = (get_section_value(found.cluster, "cluster") or {}).get("name", found.node)
    new = [each.level for each in (*message.begun, *message.worse, *message.lasting)]
    worst = max(new, key=SEVERITY.__getitem__, default="info")
    title = f"{name}: {formatting.format_subject(message)}"
    return Notification(title=title, text=formatting.format_body(message), level=worst, time=now)
