"""What the maintenance has done and found. All members share it, so any of them can continue."""

from __future__ import annotations

from agent.backup.repository.model import Repository
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.store import registry
from agent.cluster.view import read_members
from agent.configuration.store import read_snapshot
from agent.core.model import LenientModel

MAX_TEXT_CHARACTERS = 500
# The first copy of a large repository may take days.
LATE_DAYS = 7


class RepositoryState(LenientModel):
    """The record of one repository. Times are Unix timestamps, and 0 means never.

    Attributes:
        maintained: When the last maintenance began.
        error: Why a part of it failed.
        verified: When a verification last ended.
        parts: The number of parts that scheduled verifications have read.
        damage: What a verification has found. Only a verification of all data clears it.
    """

    schema_version: int = 1
    maintained: int = 0
    error: str = ""
    pruned: int = 0
    copied: int = 0
    verified: int = 0
    parts: int = 0
    damage: str = ""

    def describe_failure(self, now: float) -> str:
        """Return why the repository is not being maintained; "" if it is."""
        days = int(now - self.maintained) // 86400
        is_late = self.maintained and days >= LATE_DAYS
        return self.error or (f"its last maintenance was {days} days ago" if is_late else "")


STATES = registry.REPOSITORY_STATES.with_codec(
    RepositoryState.model_validate_json, RepositoryState.model_dump_json
)


def read_state(name: str) -> RepositoryState:
    """Return a repository's record. Raises SlipwayError."""
    return STATES[name].read(read_snapshot().texts) or RepositoryState()


def update_state(name: str, **changes: int | str) -> None:
    """Change a repository's record. The caller holds the maintenance lock. Raises SlipwayError."""
    short = {key: x[:MAX_TEXT_CHARACTERS] for key, x in changes.items() if isinstance(x, str)}
    state = read_state(name).model_copy(update={**changes, **short})
    STATES[name].write(read_snapshot().store, state)


def delete_state(name: str) -> None:
    """Delete a repository's record. Raises SlipwayError."""
    STATES[name].delete(read_snapshot().store)


def find_maintenance_node(settings: Repository) -> str:
    """Return the member that maintains a repository; "" without quorum. Raises SlipwayError."""
    if not local_daemons.is_cluster_configured():
        return local_node_name()
    members = read_members(local_node_name())
    if not members.quorate:
        return ""
    preferred = settings.maintenance_node or ""
    return preferred if preferred in members.online else min(members.online, default="")
