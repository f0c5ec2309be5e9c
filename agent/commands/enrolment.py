"""`slipway enrolment`: the services that let other nodes join. systemd runs them."""

from __future__ import annotations

import argparse
import datetime
import logging
import os
import sys
from pathlib import Path

from agent.cluster.enrolment import application, call, member, server, signer
from agent.cluster.enrolment.limits import RateLimit
from agent.cluster.messages import Answer, Message
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.qdevice_certificates import LOOPBACK
from agent.cluster.trust import authority, identity
from agent.cluster.trust.folder import Folder
from agent.cluster.view import read_members
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.guests.definitions import clash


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
    set_handler(parser, run_serve)
    parser = add_command(
        actions,
        "member",
        INTERNAL,
        "Check and add one node. The request is on standard input.",
        "slipway enrolment member",
    )
    set_handler(parser, run_member)
    parser = add_command(
        actions,
        "sign",
        INTERNAL,
        "Sign one certificate. The request is on standard input.",
        "slipway enrolment sign",
    )
    set_handler(parser, run_sign)


def run_serve(_options: argparse.Namespace) -> int:
    """Serve the enrolment endpoint until the process is terminated."""
    _log()
    folder = Folder(_credentials())
    text = folder.authority.read_text()
    certificate = authority.load_certificate(folder.serving.read_text())

    async def ask(message: Message) -> Answer:
        return await call.call_async(call.MEMBER, message)

    endpoint = application.Endpoint(text, ask, RateLimit())
    context = server.tls_context(folder.serving, folder.serving, folder.authority, folder.revoked)
    sockets = server.listen((LOOPBACK, *authority.node_addresses(certificate)))
    server.serve(endpoint.application(), context, sockets)
    return 0


def run_member(_options: argparse.Namespace) -> int:
    """Handle one request from the endpoint, as root."""
    _log()
    folder, pcsd = Folder(), Pcsd()
    certificate = identity.own_certificate(folder)
    if certificate is None:
        raise SlipwayError("the node has no certificate", where=str(folder.certificate))
    own = authority.node_name(certificate)
    commands = member.Member(
        folder, pcsd, Cib(), lambda: read_members(own, pcsd), clashes=clash.with_members
    )
    call.serve_one(lambda line: member.guarded(commands.answer, line))
    return 0


def run_sign(_options: argparse.Namespace) -> int:
    """Handle one signing request from `enrolment member`."""
    _log()
    own = authority.Authority.load(Folder(_credentials()).authority_secret.read_text())
    now = datetime.datetime.now(datetime.UTC)
    call.serve_one(lambda line: member.guarded(lambda text: signer.answer(text, own, now), line))
    return 0


def _credentials() -> Path:
    """Return the directory in which systemd passes the unit's secrets (LoadCredential=)."""
    return Path(os.environ["CREDENTIALS_DIRECTORY"])


def _log() -> None:
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    logging.getLogger("agent.core.command").setLevel(logging.WARNING)
