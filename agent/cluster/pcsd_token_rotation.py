"""Rotate pcsd's tokens: after a removal, each member creates a new one and distributes it.

A member that was offline or unreachable still presents an old token, and is rejected. It requests
the new one with a CIB record, and the token's owner distributes it again. A rejected member keeps
its own token until then, because it could not distribute a new one.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from pathlib import Path

from cryptography import x509

from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import COROSYNC_KEY_PENDING, PCSD_TOKEN_REQUESTS
from agent.cluster.trust import authority
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import TransientError

# The time of the last check, and the members that rejected this one. A reboot clears it, because
# tokens may have changed in the meantime.
TRIED = Path("/run/slipway/pcsd-tried")
TRIED_SECONDS = 3600
# A check starts pcsd on every member, so it is rare while all of them accept this one.
ACCEPTED_SECONDS = 24 * 3600
log = logging.getLogger(__name__)


def rotate_token(
    folder: ClusterStateDir,
    pcsd: Pcsd,
    certificate: x509.Certificate,
    number: int,
    shared: RecordStore = Cib(),
) -> None:
    """Create a new token for this node's pcsd, distribute it, and invalidate all earlier ones.

    Raises TransientError while another member rejects this one.
    """
    if refusing := pcs.list_members_rejecting_token():
        _request_tokens(refusing, shared)
        raise TransientError(
            f"pcsd of {', '.join(refusing)} refuses this member; it is asked for its token"
        )
    new = pcs.new_token()
    pcs.add_pcsd_token(new)
    _distribute(new, pcsd, certificate)
    folder.write(folder.pcsd_token, new)
    pcs.replace_all_pcsd_tokens(new)
    folder.write(folder.rotation, str(number))
    TRIED.unlink(missing_ok=True)
    log.info("pcsd has a new token")


def resend_token_if_requested(
    known: TrustRecords,
    folder: ClusterStateDir,
    pcsd: Pcsd,
    shared: RecordStore,
    certificate: x509.Certificate,
) -> None:
    """Distribute this member's token again if a member has requested it. Raises SlipwayError."""
    asked = PCSD_TOKEN_REQUESTS[authority.node_name(certificate)]
    token = folder.read(folder.pcsd_token)
    if asked.exists(known.texts) and token:
        _distribute(token, pcsd, certificate)
        asked.delete(shared)


def request_missing_tokens(
    shared: RecordStore, path: Path = TRIED, now: float | None = None
) -> None:
    """Request the tokens of the members whose pcsd rejects this one.

    The check runs daily, and hourly while a member rejects this one. Corosync's next key needs the
    tokens, so a passed check is repeated every time while that key is due.
    """
    now = time.time() if now is None else now
    if path.exists() and (path.read_text() or not COROSYNC_KEY_PENDING.exists(shared.texts())):
        pause = TRIED_SECONDS if path.read_text() else ACCEPTED_SECONDS
        if 0 <= now - path.stat().st_mtime < pause:
            return
    rejecting = pcs.list_members_rejecting_token()
    _request_tokens(rejecting, shared)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(" ".join(rejecting))


def _request_tokens(members: Collection[str], shared: RecordStore) -> None:
    for member in members:
        log.info("pcsd of %s refuses this member, which asks for its token", member)
        PCSD_TOKEN_REQUESTS[member].write(shared, True)


def _distribute(token: str, pcsd: Pcsd, certificate: x509.Certificate) -> None:
    node, (address, *_) = authority.node_name(certificate), authority.node_addresses(certificate)
    pcsd.know_host(node, address, token)
