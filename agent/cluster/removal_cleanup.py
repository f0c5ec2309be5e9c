"""Invalidate the credentials of a node that was removed from the cluster.

Its certificates are added to the revocation list, which a signer publishes. Every member applies
the list and rotates its pcsd token (agent.cluster.reconcile); offline members do so on return.
Corosync's key is rotated only when all members are online, because one with the old key could not
communicate.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from typing import Any

from agent.cluster.pacemaker import corosync_conf, pcs, restart
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import RecordFamily
from agent.cluster.trust.records import (
    JOIN_TOKENS,
    TrustRecords,
    delete_token_records,
    revoke_certificates,
)
from agent.core.errors import SlipwayError
from agent.core.process import run

# The records whose key is a node's name, and which are deleted with that node.
NODE_RECORDS: tuple[RecordFamily[Any], ...] = (
    registry.SIGNERS,
    registry.COPY_REQUESTS,
    registry.DEFINITION_READERS,
    registry.REPLICATION_KEYS,
    registry.TRANSFER_ADDRESSES,
    registry.FURTHER_ADDRESSES,
    registry.SERVER_IDENTITIES,
    registry.MAINTENANCE,
    registry.SHUTDOWNS,
    registry.REQUESTED_ADDRESSES,
    registry.ADDED_LINKS,
    registry.REPLACEMENTS,
    registry.PCSD_TOKEN_REQUESTS,
    registry.RENEWAL_REQUESTS,
    registry.RENEWAL_RESPONSES,
    registry.SERVER_CERTIFICATE_REQUESTS,
    registry.SERVER_CERTIFICATE_RESPONSES,
)
log = logging.getLogger(__name__)


def revoke_node_credentials(node: str, shared: RecordStore) -> None:
    """Revoke a node's certificates, open enrolments and the tokens bound to its name.

    Idempotent. Raises CommandFailed.
    """
    known = TrustRecords(shared.texts())
    revoke_certificates(shared, (each for each in known.certificates() if each.node == node))
    for token_id, enrolment in known.enrolments().items():
        if enrolment.node == node:
            delete_token_records(shared, token_id)
    for record in known.tokens().values():
        if record.node == node:
            JOIN_TOKENS[record.id].delete(shared)
    for family in NODE_RECORDS:
        family[node].delete(shared)


def request_key_rotation(shared: RecordStore) -> None:
    """Make the members rotate their pcsd tokens and Corosync's key. Raises CommandFailed."""
    registry.COROSYNC_KEY_PENDING.write(shared, True)
    registry.KEY_ROTATION.update(shared, lambda count: (count or 0) + 1)


def rotate_shared_keys(shared: RecordStore) -> None:
    """Rotate the secrets that a removed node shared with the members, while the cluster runs.

    If Corosync's key cannot be rotated now, the controller does it later. Raises CommandFailed if
    the records cannot be changed.
    """
    request_key_rotation(shared)
    try:
        # The removal skips a member whose pcsd does not start in time. It needs the new list.
        pcs.distribute_corosync_conf()
        pcs.renew_corosync_key()
    except (SlipwayError, OSError) as error:
        log.warning("Corosync's key is renewed later, when all members are online: %s", error)
    else:
        registry.COROSYNC_KEY_PENDING.delete(shared)


def list_missed_removals(texts: Mapping[str, str]) -> set[str]:
    """Return the removed nodes that this node's corosync.conf still has. Raises SlipwayError.

    The file has no version, so Corosync admits a member that was offline during a removal.
    """
    is_pending = registry.COROSYNC_KEY_PENDING.exists(texts)
    conf = corosync_conf.read_corosync_conf() if is_pending else None
    return _list_uncertified(conf, texts) if conf else set()


def _list_uncertified(conf: corosync_conf.CorosyncConf, texts: Mapping[str, str]) -> set[str]:
    return {x.name for x in conf.nodes} - {x.node for x in TrustRecords(texts).certificates()}


def catch_up_with_removals(shared: RecordStore, own: str, online: Iterable[str]) -> None:
    """Take the newest corosync.conf, before pcs distributes this node's. Raises SlipwayError."""
    texts = shared.texts()
    for member in online:
        missed = list_missed_removals(texts)
        if missed and member not in (own, *missed):
            theirs = corosync_conf.parse_corosync_conf(text := pcs.fetch_corosync_conf(member))
            if own in {x.name for x in theirs.nodes} and _list_uncertified(theirs, texts) < missed:
                corosync_conf.write_corosync_conf(text, theirs)


def readmit_offline_members(shared: RecordStore) -> None:
    """Readmit members that were offline during a removal, and rotate Corosync's key.

    Raises CommandFailed while a member is still offline; otherwise SlipwayError or OSError.
    """
    pcs.distribute_corosync_conf()
    pcs.renew_corosync_key()
    run(restart.START.argv, timeout=restart.SECONDS)
    registry.COROSYNC_KEY_PENDING.delete(shared)
