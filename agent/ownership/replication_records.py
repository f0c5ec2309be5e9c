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
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

from agent.cluster.store import registry
from agent.cluster.store.records import Record, RecordFamily
from agent.core.field_types import NODE_NAME

T = TypeVar("T")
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


@dataclass(frozen=True)
class ReplicatedDisks:
    """The datasets of a guest, and the node that sends them."""

    source: str
    datasets: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.source}:{','.join(self.datasets)}"


def _split_list(text: str) -> tuple[str, ...]:
    return tuple(filter(None, text.split(",")))


def _parse_job(text: str) -> ReplicationJob | None:
    match = _JOB.fullmatch(text)
    return ReplicationJob(int(match[1]), _split_list(match[2])) if match else None


def _parse_outcome(text: str) -> ReplicationOutcome | None:
    match = _OUTCOME.fullmatch(text)
    return ReplicationOutcome(match[1], int(match[2]), int(match[3]), match[4]) if match else None


def _parse_disks(text: str) -> ReplicatedDisks:
    source, _, datasets = text.partition(":")
    return ReplicatedDisks(source, _split_list(datasets))


def _parse_divergence(text: str) -> Divergence | None:
    match = _AHEAD.fullmatch(text)
    return Divergence(int(match[1]), int(match[2]), _split_list(match[3])) if match else None


REPLICATION_JOBS = registry.REPLICATION_JOBS.with_codec(_parse_job)
REPLICATED_DISKS = registry.REPLICATED_DISKS.with_codec(_parse_disks)
_OUTCOMES = registry.REPLICATION_OUTCOMES.with_codec(_parse_outcome)
_DIVERGENCES = registry.DIVERGENCES.with_codec(_parse_divergence)


def select_outcome_record(key: str, node: str) -> Record[ReplicationOutcome]:
    """Return the record of one target's result. No key contains two consecutive underscores."""
    return _OUTCOMES[f"{key}__{node}"]


def select_divergence_record(key: str, node: str) -> Record[Divergence]:
    """Return the record of a node's newer disks."""
    return _DIVERGENCES[f"{key}__{node}"]


def parse_replication_jobs(texts: Mapping[str, str]) -> dict[str, ReplicationJob]:
    """Return all replication jobs, by guest key, given the CIB records."""
    return REPLICATION_JOBS.read_all(texts)


def parse_replication_outcomes(
    texts: Mapping[str, str],
) -> dict[tuple[str, str], ReplicationOutcome]:
    """Return all outcomes, by guest key and target node."""
    return _read_by_guest_and_node(_OUTCOMES, texts)


def parse_replicated_disks(texts: Mapping[str, str], key: str) -> tuple[str, ...]:
    """Return the datasets of a guest's last replication, from any source."""
    disks = REPLICATED_DISKS[key].read(texts)
    return disks.datasets if disks else ()


def parse_divergences(texts: Mapping[str, str]) -> dict[tuple[str, str], Divergence]:
    """Return the records of newer disks, by guest key and node."""
    return _read_by_guest_and_node(_DIVERGENCES, texts)


def _read_by_guest_and_node(
    family: RecordFamily[T], texts: Mapping[str, str]
) -> dict[tuple[str, str], T]:
    found = ((name.rpartition("__"), value) for name, value in family.read_all(texts).items())
    return {(key, node): value for (key, separator, node), value in found if separator}


def list_diverged_nodes(texts: Mapping[str, str], key: str) -> frozenset[str]:
    """Return the members whose disks of a guest may hold newer data that is not preserved yet."""
    found = parse_divergences(texts).items()
    return frozenset(node for (guest, node), left in found if guest == key and not left.kept)


def plan_divergence_record(
    texts: Mapping[str, str], key: str, own: str, now: float
) -> Divergence | None:
    """Return the record to write when another member's guest starts here from a replica.

    Return None if this node is not in the guest's replication job.
    """
    job = REPLICATION_JOBS[key].read(texts)
    if job is None or own not in job.nodes:
        return None
    done = select_outcome_record(key, own).read(texts)
    return Divergence(int(now), done.time if done else 0)


def parse_replica_nodes(texts: Mapping[str, str]) -> dict[str, frozenset[str]]:
    """Return the members that have a replica of each replicated guest, by guest key."""
    made = parse_replication_outcomes(texts)
    return {
        key: frozenset(node for node in job.nodes if (done := made.get((key, node))) and done.time)
        for key, job in parse_replication_jobs(texts).items()
    }
