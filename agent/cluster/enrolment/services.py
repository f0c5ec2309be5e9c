"""The three enrolment services: the endpoint, its privileged helper, and the signer."""

from __future__ import annotations

import datetime
import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import BinaryIO

from agent.cluster import units
from agent.cluster.enrolment import application, privileged_helper, server, signer, socket_rpc
from agent.cluster.enrolment_protocol import EnrolmentMessage, EnrolmentResponse
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority, identity
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.view import read_members
from agent.core.errors import SlipwayError
from agent.core.rate_limit import RateLimit
from agent.core.socket_activation import take_sockets


def serve_endpoint() -> None:
    """Serve the enrolment endpoint until the process is terminated or idle."""
    folder = ClusterStateDir(_credentials())
    text = folder.authority.read_text()

    async def ask(message: EnrolmentMessage) -> EnrolmentResponse:
        return await socket_rpc.send_request_async(socket_rpc.MEMBER, message)

    endpoint = application.EnrolmentEndpoint(text, ask, RateLimit(*application.RATE))
    context = server.tls_context(folder.serving, folder.serving, folder.authority, folder.revoked)
    server.serve(endpoint.application(), context, take_sockets(units.ENDPOINT))


def handle_privileged_request(
    source: BinaryIO, sink: BinaryIO, clashes: Callable[[str, Mapping[str, str]], Sequence[str]]
) -> None:
    """Handle one request from the endpoint, as root."""
    folder, pcsd = ClusterStateDir(), Pcsd()
    certificate = identity.read_node_certificate(folder)
    if certificate is None:
        raise SlipwayError("the node has no certificate", where=str(folder.certificate))
    own = authority.node_name(certificate)
    commands = privileged_helper.PrivilegedHelper(
        folder,
        pcsd,
        Cib(),
        lambda: read_members(own, pcsd),
        clashes=clashes,
    )
    socket_rpc.respond_once(
        source,
        sink,
        lambda line: privileged_helper.respond_with_masked_errors(commands.answer, line),
    )


def handle_signing_request(source: BinaryIO, sink: BinaryIO) -> None:
    """Handle one signing request from `enrolment member`."""
    own = authority.CertificateAuthority.load(
        ClusterStateDir(_credentials()).authority_secret.read_text()
    )
    now = datetime.datetime.now(datetime.UTC)
    socket_rpc.respond_once(
        source,
        sink,
        lambda line: privileged_helper.respond_with_masked_errors(
            lambda text: signer.handle_command(text, own, now), line
        ),
    )


def _credentials() -> Path:
    """Return the directory in which systemd passes the unit's secrets (LoadCredential=)."""
    return Path(os.environ["CREDENTIALS_DIRECTORY"])
