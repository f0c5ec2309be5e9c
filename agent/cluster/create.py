"""Create a cluster on its first member."""

from __future__ import annotations

import datetime
from collections.abc import Callable
from dataclasses import dataclass, field

from agent.cluster import ha, local_daemons, peer_config, transport, units
from agent.cluster.names import check_addresses, check_node_name
from agent.cluster.pacemaker import fencing, pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import SIGNERS
from agent.cluster.trust import authority, identity, server_certificate
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import JOIN_TOKENS, record_issued
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.token import TokenRecord
from agent.node.systemd import Systemd


@dataclass(frozen=True)
class ClusterSpec:
    """The cluster to create.

    Attributes:
        cluster: The cluster's name.
        node: This node's name.
        links: This node's address on each link.
        authority: The CA's certificate and key from a kit (PEM), or None to create a CA.
        tokens: The kit's records of the other nodes' join tokens.
        ha: Enable fencing from the start.
    """

    cluster: str
    node: str
    links: tuple[str, ...]
    authority: str | None = field(default=None, repr=False)
    tokens: tuple[TokenRecord, ...] = ()
    ha: bool = False

    @property
    def size(self) -> int:
        """The expected number of nodes."""
        return 1 + len(self.tokens)


def create_cluster(
    new: ClusterSpec,
    systemd: Systemd,
    folder: ClusterStateDir = ClusterStateDir(),
    say: Callable[[str], None] = lambda text: None,
) -> None:
    """Create the cluster, or resume an interrupted creation.

    `say` receives a progress message before each step. Raises SlipwayError; TransientError is
    transient.
    """
    check_node_name(new.node)
    links = check_addresses(new.links)
    say("creating certificates")
    own = _authority(new, folder)
    certificate = identity.issue_own_certificate(folder, own, new.node, links)
    say("starting pcsd behind mutual TLS")
    token = transport.start_tunnel_and_pcsd(folder, links, systemd)
    if not local_daemons.is_cluster_configured():
        say(f"creating the cluster {new.cluster}")
        pcs.authenticate_local_pcs(new.node, links[0], token)
        pcsd = pcs.Pcsd()
        pcsd.set_up(new.cluster, new.node, links)
        if new.ha:
            # Enabling sbd after the cluster's first start would require a restart.
            pcsd.enable_sbd(fencing.choose_timeouts(new.size).watchdog)
    say("waiting until this node is online in the cluster")
    local_daemons.start_and_wait(new.node, systemd)
    if not folder.member.exists():
        if new.ha:
            say("enabling fencing")
            ha.enable_ha(new.node, expected=new.size)
        _record(new, Cib())
        record_issued(Cib(), certificate)
        folder.write(folder.member, new.node, secret=False)
    say("starting the enrolment service")
    server_certificate.renew_server_certificate(folder, Cib())
    peer_config.refresh_peer_config(systemd)
    units.start_units(systemd, units.SERVICES)


def _authority(new: ClusterSpec, folder: ClusterStateDir) -> CertificateAuthority:
    text = folder.read(folder.authority_secret)
    if text is None:
        now = datetime.datetime.now(datetime.UTC)
        text = new.authority or CertificateAuthority.create(new.cluster, now).text()
        CertificateAuthority.load(text)
        folder.write(folder.authority_secret, text)
    own = CertificateAuthority.load(text)
    folder.write(folder.authority, authority.to_pem(own.certificate), secret=False)
    return own


def _record(new: ClusterSpec, cib: Cib) -> None:
    for record in new.tokens:
        JOIN_TOKENS[record.id].create(cib, record)
    SIGNERS[new.node].write(cib, True)
