"""What the members know together of replication, as texts in the CIB.

`replica-KEY` is a guest's job, seconds and members: `900:node1,node2`. `replicated-KEY__NODE` is
how it went to one of them: `SOURCE:TIME:BYTES:ERROR`, the time in seconds since 1970, both numbers
of the last success. `disks-KEY` is what its source sends: `SOURCE:DATASET,DATASET`.
`ahead-KEY__NODE` is a member that was left behind with a newer disk, when the guest started from a
replica elsewhere: `TIME:REPLICA:DATASET,DATASET`, the times of that start and of the replica, and
the names under which the newer disks are kept.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from agent.core.values import NODE_NAME

JOB, OUTCOME, DISKS, AHEAD = "replica-", "replicated-", "disks-", "ahead-"
_JOB = re.compile(rf"([0-9]+):({NODE_NAME}(?:,{NODE_NAME})*)")
_AHEAD = re.compile(r"([0-9]+):([0-9]+):(.*)")
_OUTCOME = re.compile(rf"({NODE_NAME}|):([0-9]+):([0-9]+):(.*)", re.DOTALL)


@dataclass(frozen=True)
class Job:
    """every: seconds from one run to the next; nodes: the members that keep the disks. Replicas
    go from the one that the guest belongs to, whichever that is, to the others.
    """

    every: int
    nodes: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.every}:{','.join(self.nodes)}"

    def targets(self, source: str) -> tuple[str, ...]:
        """Who gets replicas while the guest belongs to the source."""
        return tuple(node for node in self.nodes if node != source)


@dataclass(frozen=True)
class Outcome:
    """How replication to one target went. time: of the last success, seconds since 1970, 0 when
    there was none; bytes: that it sent; error: of a later run that failed.
    """

    source: str
    time: int = 0
    bytes: int = 0
    error: str = ""

    def __str__(self) -> str:
        return f"{self.source}:{self.time}:{self.bytes}:{self.error}"


@dataclass(frozen=True)
class Ahead:
    """A member has what a guest wrote after its replica, from which it has started elsewhere.

    time: of that start, replica: of the replica, seconds since 1970, 0 when nobody knows; kept:
    what the newer disks are called now, nothing before they are set aside.
    """

    time: int
    replica: int
    kept: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.time}:{self.replica}:{','.join(self.kept)}"

    @property
    def suffix(self) -> str:
        """What the names of the newer disks end with."""
        return time.strftime("returned-%Y%m%dT%H%M%SZ", time.gmtime(self.time))


def jobs(texts: Mapping[str, str]) -> dict[str, Job]:
    """All jobs, by the guests' keys. texts: Slipway's texts in the CIB."""
    return {
        name.removeprefix(JOB): Job(int(match[1]), tuple(match[2].split(",")))
        for name, text in texts.items()
        if name.startswith(JOB) and (match := _JOB.fullmatch(text))
    }


def outcome_name(key: str, node: str) -> str:
    """The name of a text in the CIB. No key contains two underscores."""
    return f"{OUTCOME}{key}__{node}"


def outcomes(texts: Mapping[str, str]) -> dict[tuple[str, str], Outcome]:
    """All outcomes, by guest and target."""
    return {
        place: Outcome(match[1], int(match[2]), int(match[3]), match[4])
        for place, match in _by_guest_and_member(texts, OUTCOME, _OUTCOME)
    }


def sent_disks(texts: Mapping[str, str], key: str) -> tuple[str, ...]:
    """The datasets that were last replicated of a guest, by whichever member."""
    return tuple(filter(None, texts.get(DISKS + key, "").partition(":")[2].split(",")))


def ahead_name(key: str, node: str) -> str:
    """The name of a text in the CIB."""
    return f"{AHEAD}{key}__{node}"


def ahead(texts: Mapping[str, str]) -> dict[tuple[str, str], Ahead]:
    """Members with newer disks, by guest and member."""
    return {
        place: Ahead(int(match[1]), int(match[2]), tuple(filter(None, match[3].split(","))))
        for place, match in _by_guest_and_member(texts, AHEAD, _AHEAD)
    }


def _by_guest_and_member(
    texts: Mapping[str, str], kind: str, form: re.Pattern[str]
) -> Iterator[tuple[tuple[str, str], re.Match[str]]]:
    """Texts called KIND, KEY, two underscores, NODE: key and node, and what the form finds."""
    for name, text in texts.items():
        key, parted, node = name.removeprefix(kind).rpartition("__")
        if name.startswith(kind) and parted and (match := form.fullmatch(text)):
            yield (key, node), match


def left_behind(texts: Mapping[str, str], key: str, own: str, now: float) -> Ahead | None:
    """What is to be remembered when a guest of another member starts here: whether from a replica,
    and how old that is.
    """
    job = jobs(texts).get(key)
    if job is None or own not in job.nodes:
        return None
    done = outcomes(texts).get((key, own))
    return Ahead(int(now), done.time if done else 0)


def replicas(texts: Mapping[str, str]) -> dict[str, frozenset[str]]:
    """The members that have a replica of each guest with a job, by the guests' keys."""
    made = outcomes(texts)
    return {
        key: frozenset(node for node in job.nodes if (done := made.get((key, node))) and done.time)
        for key, job in jobs(texts).items()
    }
