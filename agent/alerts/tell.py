"""One round: who speaks looks at what is wrong, and people hear what is new."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from agent.alerts import mail, memory, metrics, settings, smtp, text, web
from agent.alerts.delivery import configure_mailer
from agent.alerts.memory import Files, Store
from agent.alerts.model import Known, Letter, Message
from agent.alerts.outbox import Outbox, Send, deliver
from agent.alerts.plan import BADNESS, plan, silenced, unheard
from agent.alerts.settings import Settings
from agent.alerts.speaker import Role, role
from agent.cluster import local
from agent.cluster.pacemaker import monitor
from agent.cluster.pacemaker.ask import one_look
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.view import has_quorum
from agent.core import history
from agent.core.errors import SlipwayError
from agent.core.history import Event
from agent.core.obstacle import obstacle_of
from agent.health.model import Delivery, Health
from agent.overview.ask import fetch
from agent.overview.model import Overview, Problem
from agent.overview.problems import value
from agent.overview.problems.health import of_health

# What passes so quickly is no news.
SECOND_LOOK = 4.0
# A member that has just started looks for the others first.
PATIENCE = 300.0
log = logging.getLogger(__name__)


def ways(chosen: Settings) -> dict[str, Send]:
    """How people are told."""
    found: dict[str, Send] = {}
    if chosen.mail:
        found["mail"] = partial(smtp.submit if chosen.smarthost else mail.send, settings=chosen)
    if chosen.webhook:
        found["webhook"] = partial(web.post, url=chosen.webhook, kind=chosen.webhook_format)
    return found


@dataclass
class Teller:
    """Keeps what must not be asked again each round. look: asks the cluster what is wrong."""

    own: str
    look: Callable[[], Overview]
    files: Files = Files()
    outbox: Outbox = Outbox()
    history: Path = history.FOLDER
    metrics: Path = metrics.PATH
    sleep: Callable[[float], None] = time.sleep
    begun: float = field(default_factory=time.monotonic)
    _tells: dict[str, bool] = field(default_factory=dict)
    _members: tuple[str, ...] = ()
    _configured: Settings | None = None
    # What was notified but could not be recorded, because of a full disk or a lost quorum.
    _unrecorded: Mapping[str, Known] | None = None

    def round(self, now: float) -> None:
        """Tell what is new, and what still waits. Raises SlipwayError, OSError, ValueError."""
        try:
            self._notify(now)
        finally:
            self.outbox.flush(ways(settings.load()))

    def _notify(self, now: float) -> None:
        doing = self.role()
        together = doing in ("all", "other")
        texts = Cib().texts() if together else self.files.texts()
        with _logging_failure("the alert settings cannot be synchronized"):
            agreed = together and settings.agree(texts, settings.cluster_key())
            if doing == "all" and not agreed:
                settings.update_cluster(Cib(), lambda same: same, settings.cluster_key())
        chosen = settings.load()
        with _logging_failure("the alert settings cannot be applied"):
            self._apply(chosen)
        if doing in ("all", "own"):
            self.speak(Cib() if doing == "all" else self.files, texts, chosen, now)
        if together:
            self.files.clear()
        if doing == "other":
            self._unrecorded = None
            metrics.remove(self.metrics)

    def _apply(self, chosen: Settings) -> None:
        if chosen != self._configured:
            for channel in ways(chosen) if self._configured else ():
                self.outbox.forget_failure(channel)
            configure_mailer(chosen)
            self._configured = chosen

    def role(self) -> Role:
        """What this node does now."""
        if not local.configured():
            return "own"
        view = monitor.read_pacemaker()
        if view is not None and view.online != self._members:
            self._members, self._tells = view.online, {}
        doing = role(self.own, view, has_quorum, self._can_tell)
        if doing == "own" and time.monotonic() - self.begun < PATIENCE:
            return "wait"
        return doing

    def _can_tell(self, member: str) -> bool:
        """Members of versions that tell nobody do not look at their machines, either."""
        if member not in self._tells:
            said = fetch(member, "node")
            self._tells[member] = bool(said.error) or "health" in said.parts
        return self._tells[member]

    def speak(self, place: Store, texts: Mapping[str, str], chosen: Settings, now: float) -> None:
        """Tell what is new. texts: what the place has. Raises as `round`."""
        before = memory.recall(texts)
        # What this node told while it was alone ends here, too.
        known = memory.joined(memory.recall(self.files.texts()), before)
        if self._unrecorded is not None:
            known = known.model_copy(update={"known": self._unrecorded})
        found = self.look()
        message, after = plan(found.problems, unheard(found), known, now)
        if message:
            self.sleep(SECOND_LOOK)
            with one_look():
                first, found = found.problems, self.look()
            agreed = confirmed(first, found.problems, known.known)
            message, after = plan(agreed, unheard(found), known, now)
        # Written down first: who loses power here tells it twice, and not never.
        if message:
            self._queue(letter(message, found, now), ways(chosen))
            with _logging_failure("the event cannot be recorded"):
                for event in events(message, now):
                    history.note(event, self.history)
        self._unrecorded = after.known
        # Only commands write silences, so that none is lost that was set during this round.
        memory.keep(place, before, before.model_copy(update={"known": after.known}))
        self._unrecorded = None
        metrics.write(found, self.metrics)
        wrong = (*found.problems, *self._outbox_problems(now))
        if chosen.heartbeat and all_is_well(wrong, after.silences):
            with _logging_failure("heartbeat"):
                web.beat(chosen.heartbeat)

    def _queue(self, new: Letter, channels: Mapping[str, Send]) -> None:
        """Queue a message; on a full disk, send it at once. Raises OSError if both fail."""
        try:
            self.outbox.put(new, channels)
        except OSError:
            sent = False
            for channel, send in channels.items():
                with _logging_failure(channel):
                    deliver(new, send)
                    sent = True
            if not sent:
                raise

    def _outbox_problems(self, now: float) -> Iterator[Problem]:
        """A stuck outbox stops the heartbeat even while this node's health report is missing."""
        return of_health(
            self.own, Health(time=now, delivery=Delivery(backlogs=self.outbox.backlogs()))
        )


@contextmanager
def _logging_failure(what: str) -> Iterator[None]:
    """For a step whose failure must not keep alerts from being sent."""
    try:
        yield
    except (SlipwayError, OSError) as error:
        log.warning("%s: %s", what, obstacle_of(error).what)


def confirmed(
    first: Iterable[Problem], second: Iterable[Problem], known: Collection[str]
) -> tuple[Problem, ...]:
    """What two looks agree on: new is what both saw, over is what both did not."""
    one, two = ({each.name: each for each in look} for look in (first, second))
    return tuple(
        two.get(name) or one[name]
        for name in {**one, **two}
        if name in known or (name in one and name in two)
    )


def all_is_well(found: Iterable[Problem], silences: Collection[str]) -> bool:
    """Nothing needs a person at once."""
    return not any(each.level == "danger" and not silenced(each.name, silences) for each in found)


def events(message: Message, now: float) -> Iterator[Event]:
    """What is new, for the history."""
    for problem in (*message.begun, *message.worse):
        yield Event(time=now, kind=problem.level, what=problem.what)
    for each in message.ended:
        yield Event(time=now, kind="over", what=each.what)


def letter(message: Message, found: Overview, now: float) -> Letter:
    """The message for people, with the name of cluster or node."""
    name = (value(found.cluster, "cluster") or {}).get("name", found.node)
    new = [each.level for each in (*message.begun, *message.worse, *message.lasting)]
    worst = max(new, key=BADNESS.__getitem__, default="info")
    title = f"{name}: {text.title(message)}"
    return Letter(title=title, text=text.text(message), level=worst, time=now)
