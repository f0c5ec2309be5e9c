"""Join a cluster with a token.

Each step leaves a durable file and is not repeated, so an interrupted join resumes. Nothing is
rolled back: once the members may have counted the node, it either completes the join or is removed
by a member with quorum.

| step | result |
|---|---|
| store the token | join.json |
| create a key | node.key |
| find a member and verify its CA | authority.crt |
| exchange the token for a certificate | node.crt |
| start pcsd behind mutual TLS | pcsd-token, enabled units |
| a member adds the node | corosync.conf and keys, written by pcs |
| the node is online | member; join.json is deleted |
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from itertools import batched

from pydantic import BaseModel, ConfigDict, ValidationError

from agent.cluster import local_daemons, peer_config, transport, units
from agent.cluster.enrolment_client import GUESTS, ClusterWithoutQuorumError, EnrolmentClient
from agent.cluster.enrolment_protocol import EnrolRequest, GuestNameCheckRequest, ReadyToJoinRequest
from agent.cluster.join_clock import adopt_member_time, check_token_not_expired
from agent.cluster.names import check_addresses, check_node_name
from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import SIGNERS
from agent.cluster.trust import authority, identity, server_certificate
from agent.cluster.trust.envelope import decrypt_with_key
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.token import JoinToken
from agent.core.errors import OperatorRequiredError, SlipwayError
from agent.node.systemd import Systemd

# This many guest names fit into one request.
GUESTS_AT_ONCE = 50


class JoinRequest(BaseModel):
    """The token, this node's name, and its address on each link."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    token: JoinToken
    node: str
    links: tuple[str, ...]


def read_pending_join(folder: ClusterStateDir = ClusterStateDir()) -> JoinRequest | None:
    """Return the request of an interrupted join, if any. Raises SlipwayError."""
    text = folder.read(folder.request)
    if text is None:
        return None
    try:
        return JoinRequest.model_validate_json(text)
    except ValidationError as error:
        raise SlipwayError(
            "the stored join request is damaged",
            where=str(folder.request),
            hint="remove the file and join with a new token",
        ) from error


def joined_node_name(folder: ClusterStateDir = ClusterStateDir()) -> str | None:
    """Return this node's name in its cluster, or None if it is not a member."""
    return folder.read(folder.member)


def join(
    request: JoinRequest,
    systemd: Systemd,
    folder: ClusterStateDir = ClusterStateDir(),
    say: Callable[[str], None] = lambda text: None,
    guests: Mapping[str, str] | None = None,
) -> None:
    """Join the cluster, or resume an interrupted join. Each step is tried once.

    Args:
        say: Receives a progress message before each step.
        guests: This node's guests; see agent.ownership.name_conflicts.

    Raises TransientError for a transient failure (call again with backoff), OperatorRequiredError,
    or another SlipwayError.
    """
    with folder.alone():
        if not (joined_node_name(folder) and local_daemons.is_cluster_configured()):
            _Joining(request, systemd, folder, say, guests or {}).run()


@dataclass(frozen=True)
class _Joining:
    request: JoinRequest
    systemd: Systemd
    folder: ClusterStateDir
    say: Callable[[str], None]
    guests: Mapping[str, str] = field(default_factory=dict)

    def run(self) -> None:
        check_node_name(self.request.node)
        links = check_addresses(self.request.links)
        self._store_request()
        if not self._enrolled():
            self._obtain_certificate(links)
        elif not local_daemons.is_cluster_configured():
            # A reboot during the join brings back the wrong time of the hardware clock.
            adopt_member_time(self._members, self.say)
        self._delete_earlier_cluster()
        self.say("starting pcsd behind mutual TLS")
        pcsd_token = transport.start_tunnel_and_pcsd(self.folder, links, self.systemd)
        if local_daemons.is_known_to_members(self.systemd):
            self._start_daemons()
        if not (
            local_daemons.is_cluster_configured() and local_daemons.is_online(self.request.node)
        ):
            self.say("waiting for a member to add this node")
            try:
                self._be_added(pcsd_token)
            except ClusterWithoutQuorumError:
                if not local_daemons.is_cluster_configured():
                    raise
                # The members may have counted this node, and need its vote for quorum.
                self._start_daemons()
        self.say("waiting until this node is online in the cluster")
        local_daemons.start_and_wait(self.request.node, self.systemd)
        if self.folder.authority_secret.exists():
            SIGNERS[self.request.node].write(Cib(), True)
        server_certificate.renew_server_certificate(self.folder, Cib())
        peer_config.refresh_peer_config(self.systemd)
        units.start_units(self.systemd, units.SERVICES)
        self.folder.write(self.folder.member, self.request.node, secret=False)
        self.folder.request.unlink(missing_ok=True)

    @property
    def _members(self) -> EnrolmentClient:
        token = self.request.token
        return EnrolmentClient(token.members, token.fingerprint, self.folder)

    def _obtain_certificate(self, links: tuple[str, ...]) -> None:
        self.say("asking a member for a certificate")
        try:
            self._check_token()
            adopt_member_time(self._members, self.say, self.request.token.expires)
            self._check_guests()
            self._enrol(links)
        except OperatorRequiredError:
            # No member knows this node yet, and this token can never succeed.
            self.folder.request.unlink(missing_ok=True)
            self.folder.bring_back()
            raise

    def _store_request(self) -> None:
        """Store the request, and set an earlier cluster's files aside until it is accepted."""
        if read_pending_join(self.folder) == self.request:
            return
        self._check_token()
        self.folder.set_aside()
        self.folder.write(self.folder.request, self.request.model_dump_json(by_alias=True))

    def _delete_earlier_cluster(self) -> None:
        """Delete the earlier cluster's files, now that the new cluster has accepted this node."""
        if self.folder.earlier.is_dir():
            if local_daemons.is_cluster_configured():
                self.say("removing what is left of an earlier cluster")
                pcs.destroy_local_cluster()
            self.folder.forget_earlier()

    def _enrolled(self) -> bool:
        certificate = identity.read_node_certificate(self.folder)
        if certificate is None:
            return False
        key = identity.ensure_node_key(self.folder)
        return bool(certificate.public_key() == key.public_key())

    def _check_token(self) -> None:
        """Report the precise reason early; members would only say that the token is refused."""
        token = self.request.token
        if token.node not in (None, self.request.node):
            raise OperatorRequiredError(
                f"the token is for {token.node}, and this is {self.request.node}",
                hint="create a token for this name on a member: slipway token create --node NAME",
            )
        check_token_not_expired(self._members, token.expires)

    def _check_guests(self) -> None:
        """Reject duplicate guest names: one guest would receive the other's definition."""
        token = self.request.token
        for some in batched(sorted(self.guests.items()), GUESTS_AT_ONCE):
            message = GuestNameCheckRequest(
                id=token.id, secret=token.secret, node=self.request.node, guests=dict(some)
            )
            self._members.ask(GUESTS, message)

    def _enrol(self, links: tuple[str, ...]) -> None:
        token, node = self.request.token, self.request.node
        key = identity.ensure_node_key(self.folder)
        message = EnrolRequest(
            id=token.id,
            secret=token.secret,
            node=node,
            addresses=list(links),
            request=authority.create_signing_request(key, node),
        )
        answer = self._members.ask("/v1/enrol", message)
        if not answer.certificate:
            raise SlipwayError("a member returned no certificate")
        authority.load_certificate(answer.certificate)
        self.folder.write(self.folder.certificate, answer.certificate, secret=False)

    def _start_daemons(self) -> None:
        """Start the cluster's daemons, because the members have already counted this node."""
        self.say("the cluster knows this node; starting it")
        try:
            local_daemons.start_and_wait(
                self.request.node, self.systemd, local_daemons.RESUME_SECONDS
            )
        except SlipwayError as error:
            self.say(f"this node is not online yet: {error.message}")

    def _be_added(self, pcsd_token: str) -> None:
        message = ReadyToJoinRequest(id=self.request.token.id, pcsd_token=pcsd_token)
        answer = self._members.ask("/v1/ready", message, identified=True)
        if answer.authority:
            store_ca_key(self.folder, answer.authority)


def store_ca_key(folder: ClusterStateDir, sealed: str) -> None:
    """Decrypt and store the CA's key, which makes this member a signer. Raises SlipwayError."""
    text = decrypt_with_key(sealed, folder.certificate, folder.key)
    authority.CertificateAuthority.load(text)
    folder.write(folder.authority_secret, text)
