"""Carries out the withdrawals of this node's accounts.

An account of the same name on another member is the same user, so tickets, tokens and grants end on
all members. A session of the web UI belongs to one node, and ends only there.
"""

from __future__ import annotations

from agent.access.changes import change_access
from agent.access.model import AccessConfig, Grant
from agent.access.section import SECTION
from agent.access.sign_in.second_factors.operations import retire_shared_secret
from agent.access.withdrawal.memory import note_withdrawals, save_memory
from agent.access.withdrawal.model import Memory, Withdrawal, find_record, select_latest
from agent.access.withdrawal.web_sessions import end_web_sessions
from agent.cluster.names import local_node_name
from agent.cluster.store.backend import RecordStore
from agent.configuration import store


def reconcile_accounts() -> None:
    """Without quorum, the cluster's part is repeated later. Raises SlipwayError or OSError."""
    memory = note_withdrawals(local_node_name())
    try:
        end_web_sessions(memory)
    finally:
        if memory.unpublished or memory.deleted_groups:
            _inform_cluster(memory)
            done = dict.fromkeys(("unpublished", "deleted", "deleted_groups"), frozenset[str]())
            save_memory(memory.model_copy(update=done))


def _inform_cluster(memory: Memory) -> None:
    snapshot = store.read_snapshot(for_change=True)
    if snapshot.cluster:
        for user in memory.unpublished:
            _publish(snapshot.store, memory.withdrawals[user])
        for user in memory.deleted:
            retire_shared_secret(snapshot.store, user)
    _revoke_grants(memory, snapshot.read(SECTION))


def _publish(shared: RecordStore, own: Withdrawal) -> None:
    find_record(own.user).update(shared, lambda other: select_latest(own, other) or own)


def _revoke_grants(memory: Memory, current: AccessConfig) -> None:
    def is_orphaned(grant: Grant) -> bool:
        return grant.user in memory.deleted or grant.group in memory.deleted_groups

    def edit(config: AccessConfig) -> AccessConfig:
        kept = tuple(grant for grant in config.grants if not is_orphaned(grant))
        return config.model_copy(update={"grants": kept})

    if names := sorted({x.grantee.replace(":", " ") for x in current.grants if is_orphaned(x)}):
        change_access(edit, f"revoke the grants of the deleted {', '.join(names)}")
