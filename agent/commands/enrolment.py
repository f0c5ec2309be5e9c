"""`slipway enrolment`: the services that let other nodes join. systemd runs them."""

from __future__ import annotations

import argparse
import datetime
import logging
import os
import sys
from pathlib import Path

from agent.cluster.enrolment import application, privileged_helper, server, signer, socket_rpc
from agent.cluster.enrolment.rate_limit import RateLimit
from agent.cluster.enrolment_protocol import EnrolmentMessage, EnrolmentResponse
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.qdevice_certificates import LOOPBACK
from agent.cluster.trust import authority, identity
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.view import read_members
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.guests.definitions import name_conflicts


def add_parser(commands: Subcommands) -> None:
    """Add `enrolment` to the command line."""
    actions = add_command_group(
        commands,
        "enrolment",
        INTERNAL,
        "The services that let other nodes join the cluster. systemd runs them.",
        "slipway enrolment serve",
    )
    parser = add_command(
        actions,
        "serve",
        INTERNAL,
        "Serve the HTTPS endpoint for joining nodes.",
        "slipway enrolment serve",
    )
    set_handler(parser, serve_endpoint)
    parser = add_command(
        actions,
        "member",
        INTERNAL,
        "Check and add one node. The request is on standard input.",
        "slipway enrolment member",
    )
    set_handler(parser, handle_privileged_request)
    parser = add_command(
        actions,
        "sign",
        INTERNAL,
        "Sign one certificate. The request is on standard input.",
        "slipway enrolment sign",
    )
    set_handler(parser, handle_signing_request)


def serve_endpoint(_options: argparse.Namespace) -> int:
    """Serve the enrolment endpoint until the process is terminated."""
    _log()
    folder = ClusterStateDir(_credentials())
    text = folder.authority.read_text()
    certificate = authority.load_certificate(folder.serving.read_text())

    async def ask(message: EnrolmentMessage) -> EnrolmentResponse:
        return await socket_rpc.send_request_async(socket_rpc.MEMBER, message)

    endpoint = application.EnrolmentEndpoint(text, ask, RateLimit())
    context = server.tls_context(folder.serving, folder.serving, folder.authority, folder.revoked)
    sockets = server.listen((LOOPBACK, *authority.node_addresses(certificate)))
    server.serve(endpoint.application(), context, sockets)
    return 0


def handle_privileged_request(_options: argparse.Namespace) -> int:
    """Handle one request from the endpoint, as root."""
    _log()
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
        clashes=name_conflicts.read_name_conflicts,
    )
    socket_rpc.serve_one(
        lambda line: privileged_helper.respond_with_masked_errors(commands.answer, line)
    )
    return 0


def handle_signing_request(_options: argparse.Namespace) -> int:
    """Handle one signing request from `enrolment member`."""
    _log()
    own = authority.CertificateAuthority.load(
        ClusterStateDir(_credentials()).authority_secret.read_text()
    )
    now = datetime.datetime.now(datetime.UTC)
    socket_rpc.serve_one(
        lambda line: privileged_helper.respond_with_masked_errors(
            lambda text: signer.handle_command(text, own, now), line
        )
    )
    return 0


def _credentials() -> Path:
    """Return the directory in which systemd passes the unit's secrets (LoadCredential=)."""
    return Path(os.environ["CREDENTIALS_DIRECTORY"])


def _log() -> None:
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    logging.getLogger("agent.core.process").setLevel(logging.WARNING)
