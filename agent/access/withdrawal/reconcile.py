"""Carries out the withdrawals of this node's accounts.

An account of the same name on another member is the same user, so tickets, tokens and grants end on
all members. A session of the web UI belongs to one node, and ends only there.
"""

from __future__ import annotations

from collections.abc import Collection

from agent.access.changes import change_access
from agent.access.model import AccessConfig
from agent.access.section import SECTION
from agent.access.withdrawal.memory import note_withdrawals, save_memory
from agent.access.withdrawal.model import Withdrawal, find_record, select_latest
from agent.access.withdrawal.web_sessions import end_web_sessions
from agent.cluster.names import local_node_name
from agent.cluster.store.backend import RecordStore
from agent.configuration import store


def reconcile_accounts() -> None:
    """Without quorum, the cluster's part is repeated later. Raises SlipwayError or OSError."""
    memory = note_withdrawals(local_node_name())
    try:
        end_web_sessions(memory.withdrawals)
    finally:
        if memory.unpublished:
            snapshot = store.read_snapshot(for_change=True)
            for user in memory.unpublished if snapshot.cluster else ():
                _publish(snapshot.store, memory.withdrawals[user])
            _revoke_grants(memory.deleted, snapshot.read(SECTION))
            done = {"unpublished": frozenset[str](), "deleted": frozenset[str]()}
            save_memory(memory.model_copy(update=done))


def _publish(shared: RecordStore, own: Withdrawal) -> None:
    find_record(own.user).update(shared, lambda other: select_latest(own, other) or own)


def _revoke_grants(deleted: Collection[str], current: AccessConfig) -> None:
    def edit(config: AccessConfig) -> AccessConfig:
        kept = tuple(grant for grant in config.grants if grant.user not in deleted)
        return config.model_copy(update={"grants": kept})

    if users := sorted({x.user for x in current.grants if x.user and x.user in deleted}):
        change_access(edit, f"revoke the grants of the deleted account {', '.join(users)}")
