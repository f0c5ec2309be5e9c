"""Publishes the change of single guests to the cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import OutcomeUnknownError
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError
from agent.ownership.claims import ClaimConflictError, commit_claims
from agent.ownership.copies import stage_definition
from agent.ownership.keys import OwnershipClaim, format_guest_key, hash_definition, parse_claim
from agent.ownership.limits import select_fitting
from agent.ownership.sealing import DefinitionCipher
from agent.ownership.sync import MAX_ROUNDS, synchronize


def publish(keys: Iterable[str], cluster: ClusterSnapshot) -> None:
    """Bring the copy, claim and HA marker of these guests into line, normally with one write.

    The snapshot must include the caller's own changes of HA resources, and may otherwise be old.
    Afterwards, its records include what was written. Raises SlipwayError, OSError, and
    TransientError without quorum.
    """
    synchronize(frozenset(keys), cluster)


def store_managed_definition(
    key: str, text: str, write_copy: Callable[[], None], cluster: ClusterSnapshot
) -> None:
    """Change an HA-managed guest of this node: first its claim, and then its copy.

    After an error, the previous definition is in force. If the outcome of the write is unknown, the
    copy is written nevertheless, because undoing could delete a disk that the claim has; `publish`
    then confirms the change or fails. Raises SlipwayError, OSError.
    """
    try:
        with stage_definition(key, text):
            if local_daemons.is_cluster_configured():
                with suppress(OutcomeUnknownError):
                    _write_claim(key, text, cluster)
            write_copy()
    except BaseException:
        # This restores the claim from the copy. If it fails, the reconciler does so.
        with suppress(SlipwayError, OSError):
            publish([key], cluster)
        raise


def _write_claim(key: str, text: str, cluster: ClusterSnapshot) -> None:
    own, digests = local_node_name(), (hash_definition(text),)
    for _ in range(MAX_ROUNDS):
        seen = cluster.texts()
        if (before := parse_claim(seen, key)) is None:
            return
        if before.node != own:
            raise SlipwayError(
                f"{format_guest_key(key)} has moved to {before.node} during the change",
                hint="Repeat the command.",
                code=ErrorCode.CONFLICT,
            )
        if before.digests == digests:
            return
        sealed = DefinitionCipher().seal(key, text)
        stored = sealed if select_fitting({key: sealed}, seen) else ""
        with suppress(ClaimConflictError):
            claim = OwnershipClaim(own, digests, before.generation + 1, stored)
            return commit_claims(cluster, seen, {key: claim})
    raise ClaimConflictError([key])
