"""What was told, where the next one who speaks finds it: in the CIB, or on a node that is alone."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol, TypeVar

from pydantic import TypeAdapter, ValidationError

from agent.alerts.model import Known, Memory
from agent.cluster import local
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.view import has_quorum
from agent.core.files import write_atomically
from agent.core.lock import locked

FOLDER = Path("/var/lib/slipway/alerts")
KNOWN, SILENCES = "alerts-known", "alerts-silences"
_KNOWN = TypeAdapter(dict[str, Known])
_SILENCES = TypeAdapter(dict[str, float])
T = TypeVar("T")
log = logging.getLogger(__name__)


class Store(Protocol):
    """A place for texts; the CIB is one."""

    def texts(self) -> dict[str, str]:
        """All texts by name."""

    def replace(self, name: str, text: str) -> None:
        """Write a text, new or not."""


@dataclass(frozen=True)
class Files:
    """The texts of a node that speaks for itself."""

    folder: Path = FOLDER

    def texts(self) -> dict[str, str]:
        """All texts by name."""
        paths = [self.folder / name for name in (KNOWN, SILENCES)]
        return {path.name: path.read_text(errors="replace") for path in paths if path.exists()}

    def replace(self, name: str, text: str) -> None:
        """Write a text, new or not. Raises OSError."""
        write_atomically(self.folder / name, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a text only if it is still the expected one, as in the CIB. Raises OSError."""
        with locked(self.folder / "lock"):
            if matches := self.texts().get(name) == expected:
                self.replace(name, text)
        return matches

    def clear(self) -> None:
        """Forget all."""
        for name in (KNOWN, SILENCES):
            (self.folder / name).unlink(missing_ok=True)


def store() -> Cib | Files:
    """Where this node looks now. Raises SlipwayError."""
    return Cib() if local.configured() and has_quorum() else Files()


def writable_store() -> Cib | Files:
    """Where a user's change is kept. Raises NoQuorumError, since the cluster would revert it."""
    place = store()
    if isinstance(place, Files) and local.configured():
        raise NoQuorumError
    return place


def recall(texts: Mapping[str, str]) -> Memory:
    """What they say. A damaged record counts as empty: alerts are repeated rather than lost."""
    return Memory(known=_parse(_KNOWN, texts, KNOWN), silences=_parse(_SILENCES, texts, SILENCES))


def _parse(kind: TypeAdapter[dict[str, T]], texts: Mapping[str, str], name: str) -> dict[str, T]:
    try:
        return kind.validate_json(texts.get(name, "{}"))
    except ValidationError:
        log.warning("the record %s is damaged, and is ignored", name)
        return {}


def set_silence(place: Cib | Files, name: str, end: float | None, now: float) -> None:
    """Begin a silence, or end it with None, and drop expired ones. Raises SlipwayError, OSError."""
    while True:
        texts = place.texts()
        silences = {**recall(texts).silences, name: end or now}
        text = json.dumps({key: until for key, until in silences.items() if until > now})
        if place.compare_and_swap(SILENCES, texts.get(SILENCES), text):
            return


def keep(place: Store, before: Memory, after: Memory) -> None:
    """Write what has changed: each write in the CIB is one on every member. Raises SlipwayError,
    OSError.
    """
    if after.known != before.known:
        place.replace(KNOWN, _KNOWN.dump_json(dict(after.known)).decode())
    if after.silences != before.silences:
        place.replace(SILENCES, json.dumps(dict(after.silences)))


def joined(ours: Memory, cluster: Memory) -> Memory:
    """What this node told while it was alone, and what the cluster has told."""
    return cluster.model_copy(update={"known": {**ours.known, **cluster.known}})
