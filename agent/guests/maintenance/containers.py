"""Moves a container to a member with its replica: stops it, replicates it and starts it there.

During the move the CIB has the record `arriving-KEY`: `NODE:start|off:RECORD`. RECORD is the
metadata that Slipway stores beside LXC's configuration. Every member already has a copy of the
definition. The target completes the move by claiming the container, so it never has two owners.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.trust.records import Texts
from agent.core.errors import Retry, SlipwayError
from agent.core.files import write_atomically
from agent.core.values import NODE_NAME
from agent.core.wait import wait_until
from agent.guests import shutdown
from agent.guests.containers.model import CONFIGURATION, folder_of
from agent.guests.containers.plan import RECORD
from agent.guests.definitions.model import Claim, claims, copy_of, digest, guest, title
from agent.guests.definitions.replicas import outcomes
from agent.guests.definitions.start import say
from agent.guests.replication.work import finish, run_job

ARRIVING = "arriving-"
TAKEN_SECONDS = 300.0
_TEXT = re.compile(rf"({NODE_NAME}):(start|off):(.*)", re.DOTALL)
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Arrival:
    """A container that is moving to this node.

    Attributes:
        starts: Whether it was running, and must be started here.
        record: The content of its slipway.json.
    """

    starts: bool
    record: str


def arrivals(texts: Mapping[str, str], own: str) -> dict[str, Arrival]:
    """Return the containers that are moving to this node, by key."""
    found = ((name, _TEXT.fullmatch(text)) for name, text in texts.items())
    return {
        name.removeprefix(ARRIVING): Arrival(match[2] == "start", match[3])
        for name, match in found
        if name.startswith(ARRIVING) and match and match[1] == own
    }


def catch_up(key: str, node: str, shared: Texts) -> None:
    """Replicate a container to a member while it is still running. Raises Retry.

    This verifies that replication works before the container is stopped, and keeps the downtime
    short if the member's replica is old.
    """
    if not _reaches(key, node, shared, lambda: run_job(guest(key)[1], show=False)):
        raise Retry(f"{title(key)} was not moved: replication to {node} failed")


def send(key: str, node: str, shared: Texts, stopped: Path) -> None:
    """Move a container of this node to another node.

    Args:
        stopped: The directory of markers for guests that must start again here.

    Raises:
        SlipwayError: The move failed. The container is then stopped, and has a marker.
    """
    folder = folder_of(guest(key)[1])
    # A container that HA moved here has no metadata file.
    record = (folder / RECORD).read_text() if (folder / RECORD).exists() else ""
    starts = key in shutdown.running()
    shutdown.shut_down(shutdown.limit(), stopped, only={key})
    if not _reaches(key, node, shared, lambda: finish(key, shared)):
        raise SlipwayError(f"{title(key)} was not moved: the final replication to {node} failed")
    shared.replace(ARRIVING + key, f"{node}:{'start' if starts else 'off'}:{record}")
    try:
        what = f"{node} to take {title(key)}"
        wait_until(lambda: claims(shared.texts())[key].node == node, TAKEN_SECONDS, what, pause=1)
    except Retry as error:
        shared.delete(ARRIVING + key)
        raise SlipwayError(error.message) from error
    for name in (CONFIGURATION, RECORD):
        (folder / name).unlink(missing_ok=True)
    (stopped / key).unlink(missing_ok=True)


def _reaches(key: str, node: str, shared: Texts, replicate: Callable[[], None]) -> bool:
    """Replicate, and return whether `node` is now up to date. Other targets may fail."""
    begin = int(time.time())
    try:
        replicate()
    except SlipwayError as error:
        log.warning("%s", error)
    last = outcomes(shared.texts()).get((key, node))
    return last is not None and not last.error and last.time >= begin


def take(own: str, shared: Texts, stopped: Path) -> None:
    """Claim the containers that are moving to this node, and mark those that must start.

    Raises Retry after a concurrent change by another member.
    """
    texts = shared.texts()
    for key, arrival in arrivals(texts, own).items():
        claim, copy = claims(texts).get(key), copy_of(key)
        if claim is None:
            shared.delete(ARRIVING + key)
            continue
        text = copy.read_text() if copy.exists() else ""
        if digest(text) not in claim.digests:
            raise Retry(f"the definition of {title(key)} has not arrived yet")
        folder = folder_of(guest(key)[1])
        if arrival.record:
            write_atomically(folder / RECORD, arrival.record)
        write_atomically(folder / CONFIGURATION, text, mode=0o640)
        if arrival.starts:
            write_atomically(stopped / key, "")
        if claim.node != own:
            say(shared, key, Claim(own, claim.digests, claim.generation + 1))
        shared.delete(ARRIVING + key)
