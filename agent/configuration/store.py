"""Reads the configuration from the CIB or from the node's own records.

A standalone node's records are its configuration. A member's records are a copy of the cluster's
sections, which serves it while Pacemaker is down and after it has left. The record ORIGINS names
the cluster that each local section belongs to. If that is not the node's cluster, the node's own
settings have not been taken over yet.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeVar

from agent.cluster.local_daemons import is_online
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.view import has_quorum
from agent.configuration import paths
from agent.configuration.large_sections import read_whole
from agent.configuration.model import Section, StoredSection
from agent.configuration.records import HEAD, ORIGINS, SECTIONS
from agent.configuration.secrets.references import resolve_references
from agent.configuration.values import parse_value
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError

T = TypeVar("T")


class UnreadableSectionError(SlipwayError):
    """A section's record is damaged, or a later release has written it."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(
            f"the section {name} of the configuration cannot be read: {reason}",
            hint="If a later release has written it, upgrade this node. Otherwise, replace the "
            "section with `slipway config apply` or `slipway config revert`.",
        )


@dataclass(frozen=True)
class Cluster:
    """The cluster of which this node is a member. `is_founder`: this node has created it."""

    id: str
    store: RecordStore
    is_founder: bool

    def has_quorum(self) -> bool:
        """Return whether this node may change the cluster's configuration."""
        return has_quorum()

    def is_online(self) -> bool:
        """Return whether this node is online with quorum, and therefore has the current CIB."""
        has_joined = isinstance(self.store, ClusterSnapshot) and self.store.is_of_this_membership()
        return has_joined or is_online(local_node_name())


def find_cluster(shared: RecordStore | None = None) -> Cluster | None:
    """Return this node's cluster, or None until its join is complete. Raises OSError."""
    conf = corosync_conf.read_corosync_conf() if ClusterStateDir().member.exists() else None
    if conf is None:
        return None
    is_first = conf.nodes[0].name == local_node_name()
    return Cluster(f"{conf.cluster_name} {conf.cluster_uuid}", shared or Cib(), is_first)


def open_local_store() -> LocalRecordStore:
    """Return the store of this node's own records."""
    return LocalRecordStore(paths.STATE / "records")


def open_unsaved_store() -> LocalRecordStore:
    """Return the store in RAM of newer sections that this node's disk has refused."""
    return LocalRecordStore(paths.RUNTIME / "unsaved")


@dataclass(frozen=True)
class Snapshot:
    """The records at one moment. `texts` are the cluster's, or else the same as `local`."""

    cluster: Cluster | None
    texts: Mapping[str, str]
    local: Mapping[str, str]

    @property
    def store(self) -> RecordStore:
        """The store from which `texts` was read."""
        return self.cluster.store if self.cluster else open_local_store()

    @property
    def origin(self) -> str:
        """The cluster's ID, or "" on a standalone node."""
        return self.cluster.id if self.cluster else ""

    @property
    def revision(self) -> int:
        """The number of the last change; 0 before the first."""
        return HEAD.read(self.texts) or 0

    def read(self, section: Section[T]) -> T:
        """Return a section's committed value. Raises SlipwayError."""
        if self.cluster and section.records:
            return section.records.read(self.texts)
        if section.records and section.records.standalone:
            return section.records.standalone.read()
        return decode_section(section, self.texts)

    def is_taken_over(self, section: Section[Any]) -> bool:
        """Return whether the committed value includes what this node had before."""
        return read_local_origin(section, self) == self.origin

    def needs_take_over(self, section: Section[Any]) -> bool:
        """Return whether this node may have settings that the committed value lacks."""
        return not self.is_taken_over(section) or section.has_own_settings()


def read_local_origin(section: Section[Any], snapshot: Snapshot) -> str | None:
    """Return where this node's copy of a section belongs; None before its first take-over."""
    return (ORIGINS.read(snapshot.local) or {}).get(section.origin_key)


def read_snapshot(shared: RecordStore | None = None, *, for_change: bool = False) -> Snapshot:
    """Read all records. Raises NoQuorumError if the CIB is unreachable, or cannot be changed.

    shared: the operation's `ClusterSnapshot`, or an earlier result's store; else the live CIB.
    """
    cluster, local = find_cluster(shared), open_local_store().texts()
    if cluster is None:
        return Snapshot(None, local, local)
    if for_change and not cluster.has_quorum():
        raise NoQuorumError
    try:
        return Snapshot(cluster, cluster.store.texts(), local)
    except (CommandFailed, CommandTimeout):
        raise NoQuorumError("Pacemaker does not respond on this node") from None


def read_local_snapshot() -> Snapshot:
    """Read only this node's own records."""
    texts = open_local_store().texts()
    return Snapshot(find_cluster(), texts, texts)


def read_section(section: Section[T], cluster: ClusterSnapshot | None = None) -> T:
    """Return a section's current value, or this node's copy if the CIB is unreachable.

    It does not include settings that `take_over` has yet to add. Raises UnreadableSectionError.
    """
    with suppress(NoQuorumError, PermissionError):
        snapshot = read_snapshot(cluster or ClusterSnapshot())
        # The local copy is in force until the take-over, and while a new CIB is still empty.
        is_current = snapshot.is_taken_over(section) and (section.records or snapshot.revision)
        if is_current or not SECTIONS[section.name].exists(snapshot.local):
            return snapshot.read(section)
    return read_local_section(section)


def read_local_section(section: Section[T]) -> T:
    """Return the value that this node has last received, without waiting for Pacemaker.

    Raises UnreadableSectionError.
    """
    return decode_section(section, open_local_store().texts())


def read_deadline(section: Section[Any]) -> float | None:
    """Return the time at which the section's unconfirmed change is reverted, if there is one."""
    try:
        texts = read_snapshot().texts
    except (NoQuorumError, PermissionError):
        texts = open_local_store().texts()
    stored = SECTIONS[section.name].read(texts)
    return stored.deadline if stored and stored.deadline > time.time() else None


def read_stored(name: str, texts: Mapping[str, str]) -> StoredSection | None:
    """Return a section's record, if it has one. Raises UnreadableSectionError."""
    stored = read_whole(name, texts)
    if stored is None and SECTIONS[name].exists(texts):
        raise UnreadableSectionError(name, "its record is damaged")
    return stored


def decode_section(section: Section[T], texts: Mapping[str, str]) -> T:
    """Return the value in a section's own record. Raises UnreadableSectionError."""
    stored = read_stored(section.name, texts)
    if stored is None:
        return section.default
    try:
        return parse_value(section, resolve_references(stored.value_at(time.time())))
    except SlipwayError as error:
        if error.where is None:
            raise
        raise UnreadableSectionError(section.name, f"{error.where}: {error.message}") from None


def list_member_names() -> tuple[str, ...]:
    """Return all members, online or not; on a standalone node, only itself."""
    names = corosync_conf.list_node_names() if find_cluster() else ()
    return names or (local_node_name(),)
