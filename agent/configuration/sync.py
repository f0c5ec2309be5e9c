"""Brings this node into line with the configuration."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.configuration import node, store
from agent.configuration.commit import Update, commit_updates
from agent.configuration.initial import import_initial_file
from agent.configuration.large_sections import read_whole
from agent.configuration.model import NodeStatus, Section
from agent.configuration.records import HISTORY, SECTIONS
from agent.configuration.secrets import files, transfer
from agent.configuration.secrets.references import list_references, resolve_references
from agent.configuration.store import (
    Snapshot,
    open_local_store,
    read_local_snapshot,
    read_snapshot,
)
from agent.configuration.take_over import take_over_sections
from agent.configuration.values import parse_value
from agent.core.errors import SlipwayError, TransientError
from agent.core.hints import request_run


def synchronize(sections: Collection[Section[Any]], *, force: bool = False) -> NodeStatus:
    """Copy the cluster's sections and apply those that changed, or all with `force`.

    A node that cannot reach its cluster applies its own copy. The reconciler retries for as long as
    anything is left to do. Raises OSError.
    """
    revision, errors, waiting = node.read_status().revision, list[str](), ""
    with node.lock_node():
        try:
            revision, errors = _update_copy(sections)
        except SlipwayError as error:
            waiting = error.message
        # A full disk must not prevent the revert of an unconfirmed change.
        except OSError as error:
            errors = [node.describe_error(error)]
    own = read_local_snapshot()
    # An expired change may have locked the administrator out, so it must not wait for the others.
    for section in sorted(sections, key=lambda each: not each.confirm_within):
        has_copy = own.is_taken_over(section) and SECTIONS[section.name].exists(own.texts)
        if has_copy and (force or not node.is_applied(section, own.texts)):
            node.apply_section(section, force=force)
    node.save_progress(revision, errors, waiting)
    status = node.read_status()
    if status.list_obstacles():
        request_run("configuration")
    return status


def are_applied(sections: Collection[Section[Any]], files: Collection[Path]) -> bool:
    """Return whether all these files are this node's copies of sections that it has applied."""
    own = open_local_store()
    copies, texts = {own.folder / SECTIONS[x.name].name: x for x in sections}, own.texts()
    return all(path in copies and node.is_applied(copies[path], texts) for path in files)


def _update_copy(sections: Collection[Section[Any]]) -> tuple[int, list[str]]:
    """Return the revision that was copied, and the errors. Raises SlipwayError if it must wait."""
    errors = []
    try:
        import_initial_file()
    except SlipwayError as error:
        errors.append(node.describe_error(error))
    snapshot = _read_current_snapshot()
    for section in sections:
        try:
            snapshot = take_over_sections([section], snapshot)
            snapshot = _commit_expiry(section, snapshot)
            node.copy_section(section, snapshot)
        # One section's defect must not keep the others from being copied.
        except Exception as error:
            errors.append(f"{section.name}: {node.describe_error(error)}")
    if not _update_secrets(snapshot):
        errors.append("a secret is neither on this node nor on an online member")
    return snapshot.revision, errors


def _read_current_snapshot() -> Snapshot:
    shared = ClusterSnapshot()
    cluster, folder = store.find_cluster(shared), ClusterStateDir()
    if cluster is None and (folder.request.exists() or folder.forming.exists()):
        raise TransientError("this node has not finished joining its cluster")
    # Until the node is online, its CIB may be empty or out of date.
    if cluster and not cluster.is_online():
        raise TransientError("this node is not online in a cluster with quorum")
    return read_snapshot(shared)


def _commit_expiry(section: Section[Any], snapshot: Snapshot) -> Snapshot:
    """An expired change is void on every node already. This only records that in the history."""
    stored = read_whole(section.name, snapshot.texts)
    if not stored or not 0 < stored.deadline <= time.time():
        return snapshot
    update = Update(
        section, parse_value(section, resolve_references(stored.value)), snapshot.read(section)
    )
    commit_updates(snapshot, [update], f"revert the unconfirmed change of {section.name}")
    return read_snapshot(snapshot.store)


def _update_secrets(snapshot: Snapshot) -> bool:
    """Fetch and prune secrets, and return whether the node has those of the current sections."""
    current = _list_section_secrets(snapshot.texts)
    earlier = list_references([each.before for each in HISTORY.read_all(snapshot.texts).values()])
    found = transfer.fetch_secrets(current | earlier)
    # The secrets of a record that this release cannot read are unknown.
    if len(SECTIONS.read_all(snapshot.texts)) == len(SECTIONS.list_keys(snapshot.texts)):
        own = _list_section_secrets(open_local_store().texts())
        files.delete_unused_secrets(current | earlier | own)
    return current <= found.keys()


def _list_section_secrets(texts: Mapping[str, str]) -> set[str]:
    return list_references([[x.value, x.fallback] for x in SECTIONS.read_all(texts).values()])
