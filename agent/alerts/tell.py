"""One round: who speaks looks at what is wrong, and people hear what is new."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from agent.alerts import mail, memory, metrics, settings, text, web
from agent.alerts.memory import Files, Store
from agent.alerts.model import Letter, Message
from agent.alerts.outbox import Outbox, Send
from agent.alerts.plan import BADNESS, plan, silenced, unheard
from agent.alerts.settings import Settings
from agent.alerts.speaker import Role, role
from agent.cluster import local
from agent.cluster.pacemaker import monitor
from agent.cluster.pacemaker.ask import one_look
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.view import has_quorum
from agent.core import history
from agent.core.errors import Retry
from agent.core.history import Event
from agent.node import config
from agent.overview.ask import fetch
from agent.overview.model import Overview, Problem
from agent.overview.problems import value

# What passes so quickly is no news.
SECOND_LOOK = 4.0
# A member that has just started looks for the others first.
PATIENCE = 300.0
log = logging.getLogger(__name__)


def ways(chosen: Settings) -> dict[str, Send]:
    """How people are told."""
    found: dict[str, Send] = {}
    if chosen.mail:
        found["mail"] = partial(mail.send, settings=chosen)
    if chosen.webhook:
        found["webhook"] = partial(web.post, url=chosen.webhook)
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

    def round(self, now: float) -> None:
        """Tell what is new, and what still waits. Raises SlipwayError, OSError, ValueError."""
        doing = self.role()
        together = doing in ("all", "other")
        texts = Cib().texts() if together else self.files.texts()
        agreed = together and settings.agree(texts, settings.cluster_key())
        if doing == "all" and not agreed:
            settings.publish(Cib(), settings.load(), settings.cluster_key())
        chosen = settings.load()
        if chosen != self._configured:
            mail.configure(chosen, config.load().fqdn)
            self._configured = chosen
        if doing in ("all", "own"):
            self.speak(Cib() if doing == "all" else self.files, texts, chosen, now)
        if together:
            self.files.clear()
        if doing == "other":
            metrics.remove(self.metrics)
        self.outbox.flush(ways(chosen))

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
            self.outbox.put(letter(message, found, now), ways(chosen))
            for event in events(message, now):
                history.note(event, self.history)
        memory.keep(place, before, after)
        metrics.write(found, self.metrics)
        if chosen.heartbeat and all_is_well(found.problems, after.silences):
            try:
                web.beat(chosen.heartbeat)
            except Retry as error:
                log.warning("heartbeat: %s", error.message)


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
