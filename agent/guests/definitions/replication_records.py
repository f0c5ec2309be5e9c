"""The CIB records about replication. All times are Unix times.

Records:
    `replica-KEY`: A guest's job, with the interval in seconds and the nodes: `900:node1,node2`.
    `replicated-KEY__NODE`: The result for one target: `SOURCE:TIME:BYTES:ERROR`. Both numbers refer
        to the last success.
    `disks-KEY`: The datasets that the source sends: `SOURCE:DATASET,DATASET`.
    `ahead-KEY__NODE`: NODE has newer disks than the replica from which the guest has started
        elsewhere: `TIME:REPLICA:DATASET,DATASET`. The fields are those of `Divergence`.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from agent.core.field_types import NODE_NAME

JOB_PREFIX, OUTCOME_PREFIX, DISKS_PREFIX, DIVERGENCE_PREFIX = (
    "replica-",
    "replicated-",
    "disks-",
    "ahead-",
)
_JOB = re.compile(rf"([0-9]+):({NODE_NAME}(?:,{NODE_NAME})*)")
_AHEAD = re.compile(r"([0-9]+):([0-9]+):(.*)")
_OUTCOME = re.compile(rf"({NODE_NAME}|):([0-9]+):([0-9]+):(.*)", re.DOTALL)


@dataclass(frozen=True)
class ReplicationJob:
    """A replication job. The guest's current owner replicates to the job's other nodes.

    Attributes:
        every: The interval between runs, in seconds.
        nodes: The members that store the disks.
    """

    every: int
    nodes: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.every}:{','.join(self.nodes)}"

    def targets(self, source: str) -> tuple[str, ...]:
        """Return the nodes that receive replicas while `source` owns the guest."""
        return tuple(node for node in self.nodes if node != source)


@dataclass(frozen=True)
class ReplicationOutcome:
    """The result of replication to one target.

    Attributes:
        time: The Unix time of the last success; 0 if there was none.
        bytes: The amount that the last successful run sent.
        error: The error of a later run that failed.
    """

    source: str
    time: int = 0
    bytes: int = 0
    error: str = ""

    def __str__(self) -> str:
        return f"{self.source}:{self.time}:{self.bytes}:{self.error}"


@dataclass(frozen=True)
class Divergence:
    """A member has newer disks than the replica from which the guest has started elsewhere.

    Attributes:
        time: The Unix time of that start.
        replica: The Unix time of the replica; 0 if unknown.
        kept: The new names of the newer disks; empty until they are renamed.
    """

    time: int
    replica: int
    kept: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.time}:{self.replica}:{','.join(self.kept)}"

    @property
    def suffix(self) -> str:
        """The suffix of the newer disks' names."""
        return time.strftime("returned-%Y%m%dT%H%M%SZ", time.gmtime(self.time))


def parse_replication_jobs(texts: Mapping[str, str]) -> dict[str, ReplicationJob]:
    """Return all replication jobs, by guest key, given the CIB records."""
    return {
        name.removeprefix(JOB_PREFIX): ReplicationJob(int(match[1]), tuple(match[2].split(",")))
        for name, text in texts.items()
        if name.startswith(JOB_PREFIX) and (match := _JOB.fullmatch(text))
    }


def format_outcome_name(key: str, node: str) -> str:
    """Return the name of an outcome's CIB record. No key contains two consecutive underscores."""
    return f"{OUTCOME_PREFIX}{key}__{node}"


def parse_replication_outcomes(
    texts: Mapping[str, str],
) -> dict[tuple[str, str], ReplicationOutcome]:
    """Return all outcomes, by guest key and target node."""
    return {
        place: ReplicationOutcome(match[1], int(match[2]), int(match[3]), match[4])
        for place, match in _by_guest_and_member(texts, OUTCOME_PREFIX, _OUTCOME)
    }


def parse_replicated_disks(texts: Mapping[str, str], key: str) -> tuple[str, ...]:
    """Return the datasets of a guest's last replication, from any source."""
    return tuple(filter(None, texts.get(DISKS_PREFIX + key, "").partition(":")[2].split(",")))


def format_divergence_name(key: str, node: str) -> str:
    """Return the name of the CIB record for a node's newer disks."""
    return f"{DIVERGENCE_PREFIX}{key}__{node}"


def parse_divergences(texts: Mapping[str, str]) -> dict[tuple[str, str], Divergence]:
    """Return the records of newer disks, by guest key and node."""
    return {
        place: Divergence(int(match[1]), int(match[2]), tuple(filter(None, match[3].split(","))))
        for place, match in _by_guest_and_member(texts, DIVERGENCE_PREFIX, _AHEAD)
    }


def _by_guest_and_member(
    texts: Mapping[str, str], kind: str, form: re.Pattern[str]
) -> Iterator[tuple[tuple[str, str], re.Match[str]]]:
    """Yield the key, node and match of each record named KIND + KEY__NODE that matches `form`."""
    for name, text in texts.items():
        key, parted, node = name.removeprefix(kind).rpartition("__")
        if name.startswith(kind) and parted and (match := form.fullmatch(text)):
            yield (key, node), match


def plan_divergence_record(
    texts: Mapping[str, str], key: str, own: str, now: float
) -> Divergence | None:
    """Return the record to write when another member's guest starts here from a replica.

    Return None if this node is not in the guest's replication job.
    """
    job = parse_replication_jobs(texts).get(key)
    if job is None or own not in job.nodes:
        return None
    done = parse_replication_outcomes(texts).get((key, own))
    return Divergence(int(now), done.time if done else 0)


def parse_replica_nodes(texts: Mapping[str, str]) -> dict[str, frozenset[str]]:
    """Return the members that have a replica of each replicated guest, by guest key."""
    made = parse_replication_outcomes(texts)
    return {
        key: frozenset(node for node in job.nodes if (done := made.get((key, node))) and done.time)
        for key, job in parse_replication_jobs(texts).items()
    }
