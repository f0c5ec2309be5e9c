"""This node's view of the tokens, withdrawals and members' keys, read without a process.

A member reads the CIB that Pacemaker saves after each change, also while Pacemaker is down. That
file is written with a delay, and not at all on a full disk. A change of a token therefore also
makes each member copy the live records to memory, and the newer of the two files counts.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.access.withdrawal.memory import read_memory
from agent.access.withdrawal.model import WITHDRAWALS, Withdrawal, select_latest
from agent.api.authentication import paths
from agent.api.authentication.model import RESTORED, TOKENS, StoredToken, find_record
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker import cib, corosync_conf
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.file_cache import cached_until_changed
from agent.core.files import write_atomically
from agent.core.lock import file_lock

CLUSTER = ClusterStateDir()
COPY_NAME = "records.json"


@dataclass(frozen=True)
class _ClusterView:
    tokens: Mapping[tuple[str, str], StoredToken]
    withdrawals: Mapping[str, Withdrawal]
    member_keys: frozenset[str]


def is_member() -> bool:
    """Return whether the cluster's tokens apply, instead of those of a standalone node."""
    return CLUSTER.member.exists()


def open_store() -> RecordStore:
    """Return the store in which tokens are changed."""
    return cib.Cib() if is_member() else LocalRecordStore(paths.STATE)


def find_token(user: str, name: str) -> StoredToken | None:
    """Return a token's record, if this node knows it. Raises SlipwayError or OSError."""
    if is_member():
        return _read_view().tokens.get((user, name))
    return find_record(user, name).read(open_store().texts())


def explain_withdrawal(user: str, since: float) -> str:
    """Return why access from that time has ended, or "". Raises SlipwayError or OSError."""
    latest = _find_withdrawal(user)
    return latest.reason if latest and since <= latest.time else ""


def is_of_deleted_account(stored: StoredToken) -> bool:
    """Return whether a token's account was deleted. Raises SlipwayError or OSError."""
    latest = _find_withdrawal(stored.token.user)
    return latest is not None and (stored.created or stored.token.created) < latest.deleted


def explain_disabled(stored: StoredToken) -> str:
    """Return why a token is disabled, or "". Raises SlipwayError or OSError."""
    if is_of_deleted_account(stored):
        return "the account was deleted"
    if stored.sha256.startswith(RESTORED):
        return "it was restored from a backup"
    return explain_withdrawal(stored.token.user, stored.enabled or stored.token.created)


def is_member_key(digest: str) -> bool:
    """Return whether a key belongs to a current member. Raises SlipwayError or OSError.

    The CIB decides this, not the CA's signature, because a removed member may have the CA's key.
    """
    return is_member() and digest in _read_view().member_keys


def copy_live_records() -> None:
    """Make this member use the CIB's current records at once. Raises SlipwayError or OSError."""
    paths.RUNTIME.mkdir(mode=0o700, parents=True, exist_ok=True)
    with file_lock(paths.RUNTIME / "records.lock"):
        write_atomically(paths.RUNTIME / COPY_NAME, json.dumps(open_store().texts()))


def _find_withdrawal(user: str) -> Withdrawal | None:
    shared = _read_view().withdrawals.get(user) if is_member() else None
    return select_latest(shared, read_memory().withdrawals.get(user))


def _read_view() -> _ClusterView:
    return _parse_view(cib.SAVED, paths.RUNTIME / COPY_NAME, corosync_conf.PATH)


@cached_until_changed
def _parse_view(saved: Path, copy: Path, conf: Path) -> _ClusterView:
    if _read_time(copy) > _read_time(saved):
        texts = json.loads(copy.read_text())
    else:
        texts = cib.extract_records(cib.read_saved_properties(saved))
    # The parser of corosync.conf runs pcs, which takes seconds.
    members = re.findall(r"^\s*name:\s*(\S+)", conf.read_text(), re.M) if conf.exists() else []
    certificates = TrustRecords(texts).certificates()
    return _ClusterView(
        tokens={(x.token.user, x.token.name): x for x in TOKENS.read_all(texts).values()},
        withdrawals={each.user: each for each in WITHDRAWALS.read_all(texts).values()},
        member_keys=frozenset(each.key for each in certificates if each.node in members),
    )


def _read_time(path: Path) -> int:
    return path.stat().st_mtime_ns if path.exists() else 0
