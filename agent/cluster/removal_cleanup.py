"""Invalidate the credentials of a node that was removed from the cluster.

Its certificates are added to the revocation list, which a signer publishes. Every member applies
the list and rotates its pcsd token (agent.cluster.reconcile); offline members do so on return.
Corosync's key is rotated only when all members are online, because one with the old key could not
communicate.
"""

from __future__ import annotations

import logging

from agent.cluster.pacemaker import pcs, restart
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust.records import TrustRecords, revoke_certificates
from agent.core.errors import CommandFailed
from agent.core.process import run

# This record exists while a member may still have the configuration and key from before a removal.
BEHIND = "rotation-corosync"
# The prefixes of a node's other records.
OF_NODE = (
    *("signer", "copies", "ssh", "maintenance", "leaving", "links", "tokens"),
    *("renew", "renewed", "serving", "served"),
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
            shared.delete(f"token-{token_id}")
            shared.delete(f"used-{token_id}")
    for record in known.tokens().values():
        if record.node == node:
            shared.delete(f"token-{record.id}")
    for name in OF_NODE:
        shared.delete(f"{name}-{node}")


def rotate_shared_keys(shared: RecordStore) -> None:
    """Rotate the secrets that a removed node shared with the members, while the cluster runs.

    Corosync's key is rotated later if a member is offline. Raises CommandFailed if the records
    cannot be changed.
    """
    shared.replace(BEHIND, "yes")
    shared.replace("rotation", str(TrustRecords(shared.texts()).rotation() + 1))
    try:
        pcs.renew_corosync_key()
    except CommandFailed as error:
        log.warning("Corosync's key is renewed when all members are online: %s", error.output)
    else:
        shared.delete(BEHIND)


def readmit_offline_members(shared: RecordStore) -> None:
    """Readmit members that were offline during a removal, and rotate Corosync's key.

    Corosync exits immediately if its configuration is older than the other members'. Raises
    CommandFailed while a member is still offline.
    """
    pcs.distribute_corosync_conf()
    pcs.renew_corosync_key()
    run(restart.START.argv, timeout=restart.SECONDS)
    shared.delete(BEHIND)
