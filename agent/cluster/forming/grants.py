"""Issue the certificates and secrets of a kit's nodes, for any number of nodes in one write.

A node publishes its public keys as a private Pacemaker attribute, which only a holder of Corosync's
key can do, and which causes no CIB write. The response, its grant, is a record.
"""

from __future__ import annotations

import datetime
import logging
import secrets
from collections.abc import Mapping
from dataclasses import dataclass

from cryptography.hazmat.primitives.asymmetric import ec
from pydantic import Field

from agent.cluster.forming import member_files
from agent.cluster.kit import ClusterKit
from agent.cluster.kit_state import KIT, KitState
from agent.cluster.pacemaker import attrd, corosync_conf, pcs
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.cluster.trust import authority, identity, records
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.envelope import decrypt_with_key, encrypt_for_certificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel

ATTRIBUTE = "slipway-kit-request"
# The nodes have not compared their clocks yet, and a hardware clock may show local time.
CLOCK_MARGIN = datetime.timedelta(days=1)
log = logging.getLogger(__name__)


class GrantRequest(LenientModel):
    """The signing requests (PEM) for a node's key and for its enrolment endpoint's key."""

    node: str
    server: str


class GrantSecrets(LenientModel):
    """The secrets that members share. Only signers receive `authority`, the CA with its key."""

    pcsd_token: str = Field(repr=False)
    pacemaker_key: str = Field(repr=False)
    authority: str = Field(repr=False)


class Grant(LenientModel):
    """The certificates of the CA, a node and its endpoint, and the secrets encrypted for it."""

    authority: str
    node: str
    server: str
    sealed: str


@dataclass(frozen=True)
class NodeKeys:
    """The verified public keys of a request."""

    node: ec.EllipticCurvePublicKey
    server: ec.EllipticCurvePublicKey


GRANTS = registry.KIT_GRANTS.with_codec(Grant.model_validate_json, Grant.model_dump_json)


def build_request(folder: ClusterStateDir, node: str) -> str:
    """Return this node's request, and create its keys if necessary."""
    own, server = (
        authority.create_signing_request(identity.ensure_key(folder, path), node)
        for path in (folder.key, folder.serving_key)
    )
    return GrantRequest(node=own, server=server).model_dump_json()


def read_requests() -> dict[str, NodeKeys]:
    """Return the valid requests by node. Raises SlipwayError."""
    found = {}
    for node, text in attrd.read_private_attribute(ATTRIBUTE).items():
        try:
            request = GrantRequest.model_validate_json(text)
            found[node] = NodeKeys(
                *map(authority.verify_signing_request, (request.node, request.server))
            )
        except (ValueError, SlipwayError):
            log.warning("the certificate request of %s is damaged, and is ignored", node)
    return found


def write_first_records(
    kit: ClusterKit, requests: Mapping[str, NodeKeys], shared: RecordStore
) -> bool:
    """Create the cluster's CA and secrets, and grant the requests. Raises SlipwayError.

    Returns False if another node was first. The caller keeps nothing, and reads its own grant like
    every other node, so an interruption leaves either everything or nothing.
    """
    # The CA's lifetime does not depend on this node's clock, which may be years behind.
    made = CertificateAuthority.create(
        kit.name, datetime.datetime.fromtimestamp(kit.expires, datetime.UTC)
    )
    common = GrantSecrets(
        pcsd_token=pcs.new_token(), pacemaker_key=secrets.token_urlsafe(192), authority=made.text()
    )
    change = Transaction()
    change.require_unchanged(registry.AUTHORITY, {})
    change.write(registry.AUTHORITY, authority.to_pem(made.certificate))
    state = KitState(absent=tuple(kit.nodes), expires=kit.expires)
    return _add_grants(change, {}, state, kit.nodes, requests, common) and change.commit(shared)


def grant_waiting_nodes(folder: ClusterStateDir, shared: RecordStore) -> None:
    """Grant the requests of nodes that have arrived late. Requires the CA's key."""
    texts = shared.texts()
    state, requests = KIT.read(texts), read_requests()
    if state is None or not requests.keys() & set(state.absent):
        return
    common = GrantSecrets(
        pcsd_token=folder.pcsd_token.read_text(),
        pacemaker_key=member_files.PACEMAKER_KEY.read_text(),
        authority=folder.authority_secret.read_text(),
    )
    nodes = {node.name: node.addresses for node in corosync_conf.require_corosync_conf().nodes}
    change = Transaction()
    if _add_grants(change, texts, state, nodes, requests, common):
        change.commit(shared)


def _add_grants(
    change: Transaction,
    texts: Mapping[str, str],
    state: KitState,
    nodes: Mapping[str, tuple[str, ...]],
    requests: Mapping[str, NodeKeys],
    common: GrantSecrets,
) -> bool:
    """Add the grants of the requesting nodes that the kit admits. Returns whether there are any."""
    now, issuer = datetime.datetime.now(datetime.UTC), CertificateAuthority.load(common.authority)
    arrived = [node for node in nodes if node in requests and state.admits(node, now.timestamp())]
    missing_signers = records.SIGNERS - len(registry.SIGNERS.list_keys(texts))
    for number, node in enumerate(arrived):
        own = issuer.sign(requests[node].node, node, nodes[node], now - CLOCK_MARGIN)
        server = issuer.sign_server(requests[node].server, own)
        records.add_issued(change, own)
        records.add_issued(change, server, own)
        given = common
        if number < missing_signers:
            change.write(registry.SIGNERS[node], True)
        else:
            given = common.model_copy(update={"authority": ""})
        grant = Grant(
            authority=authority.to_pem(issuer.certificate),
            node=authority.to_pem(own),
            server=authority.to_pem(server),
            sealed=encrypt_for_certificate(given.model_dump_json(), authority.to_pem(own)),
        )
        change.write(GRANTS[node], grant)
    absent = tuple(node for node in state.absent if node not in arrived)
    change.require_unchanged(KIT, texts)
    change.write(
        KIT, state.model_copy(update={"absent": absent, "last_arrival": int(now.timestamp())})
    )
    return bool(arrived)


def open_grant(grant: Grant, folder: ClusterStateDir) -> GrantSecrets:
    """Store a grant's certificates and the CA's key, and return its secrets."""
    folder.write(folder.authority, grant.authority, secret=False)
    folder.write(folder.certificate, grant.node, secret=False)
    folder.write(folder.serving, grant.server + folder.serving_key.read_text())
    given = GrantSecrets.model_validate_json(
        decrypt_with_key(grant.sealed, folder.certificate, folder.key)
    )
    if given.authority:
        folder.write(folder.authority_secret, given.authority)
    return given
