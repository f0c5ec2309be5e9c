"""`slipway certificate`: the certificate of the web UI."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.input_files import read_pem_file
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import ChangeRequest, Request
from agent.node.web_certificate import operations
from agent.node.web_certificate.model import HTTP_PORT
from agent.node.web_certificate.pem import extract_certificates, format_time

MAX_FILE_BYTES = 256 * 1024
RESTARTS = "Cockpit is restarted, which ends its sessions."


def add_parser(commands: Subcommands) -> None:
    """Add `certificate` to the command line."""
    actions = add_command_group(
        commands,
        "certificate",
        "manage the web UI's certificate",
        "Manage the TLS certificate of a node's web UI: install your own, or obtain one by ACME.",
        "slipway certificate show",
    )
    parser = add_command(
        actions,
        "show",
        "show the certificate",
        "Show the names, issuer, fingerprint and expiry of the web UI's certificate.",
        "slipway certificate show --node node2",
    )
    add_node_option(parser)
    add_json_option(parser)
    set_handler(parser, show_certificate)

    install = add_command(
        actions,
        "install",
        "install your own certificate",
        f"Verify and install a certificate and its key, and end renewal by ACME. {RESTARTS}",
        "slipway certificate install fullchain.pem --key key.pem",
    )
    install.add_argument(
        "chain", metavar="FILE", type=Path, help="PEM certificate, followed by its intermediate CAs"
    )
    install.add_argument(
        "--key", metavar="FILE", type=Path, help="unencrypted PEM key; default: in the first file"
    )
    set_handler(install, install_certificate, report="Installed the certificate.")

    renew = add_command(
        actions,
        "renew",
        "renew the ACME certificate if it is due",
        "Renew the certificate by ACME if at most a third of its lifetime remains. A timer runs "
        f"this twice a day. After a renewal, {RESTARTS}",
        "slipway certificate renew --force",
    )
    renew.add_argument("--force", action="store_true", help="renew it even if it is not due")
    set_handler(renew, renew_certificate)

    remove = add_command(
        actions,
        "remove",
        "return to the self-signed certificate",
        f"Delete the installed certificate and its key, and end renewal by ACME. {RESTARTS}",
        "slipway certificate remove",
    )
    set_handler(
        remove,
        delete_certificate,
        question="Delete the web UI's certificate and its private key?",
        report="Deleted the certificate.",
    )
    for parser in (install, _add_acme_parser(actions), renew, remove):
        add_node_option(parser)
        add_dry_run_option(parser)


def _add_acme_parser(actions: Subcommands) -> argparse.ArgumentParser:
    parser = add_command(
        actions,
        "acme",
        "obtain a certificate by ACME",
        "Obtain a certificate from an ACME server, such as Let's Encrypt, and renew it "
        f"automatically. The challenge is HTTP-01, or DNS-01 with --dns-hook. {RESTARTS}",
        "slipway certificate acme node1.example.org --directory https://ca.example.org/directory "
        "--accept-terms",
    )
    parser.add_argument("names", metavar="NAME", nargs="+", help="DNS name in the certificate")
    parser.add_argument(
        "--directory", metavar="URL", required=True, help="HTTPS URL of the ACME server's directory"
    )
    parser.add_argument(
        "--accept-terms", action="store_true", help="agree to the terms of service of the CA"
    )
    parser.add_argument("--email", metavar="ADDRESS", default="", help="contact for the account")
    parser.add_argument(
        "--ca", metavar="FILE", type=Path, help="PEM CA of the ACME server; default: the system's"
    )
    parser.add_argument(
        "--dns-hook", metavar="PROGRAM", help="absolute path of the node's DNS-01 hook"
    )
    parser.add_argument(
        "--http-address", metavar="ADDRESS", help="IP address that serves HTTP-01; default: all"
    )
    parser.add_argument(
        "--http-port",
        metavar="PORT",
        type=int,
        default=HTTP_PORT,
        help=f"port that serves HTTP-01, if a proxy forwards to it; default: {HTTP_PORT}",
    )
    add_no_wait_option(parser)
    set_handler(parser, obtain_certificate, report="Installed the certificate.")
    return parser


def show_certificate(options: argparse.Namespace) -> int:
    """Print the served certificate."""
    status = call_operation(options, operations.show_certificate, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
    elif status.certificate is None:
        print("Cockpit creates a self-signed certificate at the first connection.")
    else:
        renewal = status.renews and f"from {format_time(status.renews)} by {status.acme_directory}"
        rows = {
            "File": status.path,
            "Names": ", ".join(status.certificate.names),
            "Issuer": status.certificate.issuer,
            "SHA-256": status.certificate.sha256,
            "Expires": format_time(status.certificate.ends),
            "Renewal": renewal or "not by ACME",
        }
        for label, value in rows.items():
            print(f"{label + ':':9}{value}")
    return 0


def install_certificate(options: argparse.Namespace) -> int:
    """Install a certificate and its key from the user's files."""
    chain = _read_pem(options.chain)
    key = _read_pem(options.key) if options.key else chain
    request = operations.InstallRequest(chain=chain, key=key, dry_run=options.explain)
    return call_change(options, operations.install_certificate, request)


def obtain_certificate(options: argparse.Namespace) -> int:
    """Obtain a certificate by ACME."""
    keys = ("names", "directory", "email", "dns_hook", "http_address", "http_port")
    settings = {key: getattr(options, key) for key in keys}
    # The request is stored with its task, so a key in the same file must not get into it.
    settings["ca"] = extract_certificates(_read_pem(options.ca)) if options.ca else ""
    request = operations.AcmeRequest(
        settings=settings, accept_terms=options.accept_terms, dry_run=options.explain
    )
    return call_change(options, operations.obtain_certificate, request)


def renew_certificate(options: argparse.Namespace) -> int:
    """Renew the ACME certificate."""
    request = operations.RenewRequest(force=options.force, dry_run=options.explain)
    return call_change(options, operations.renew_certificate, request)


def delete_certificate(options: argparse.Namespace) -> int:
    """Delete the installed certificate."""
    request = ChangeRequest(dry_run=options.explain)
    return call_change(options, operations.delete_certificate, request)


def _read_pem(path: Path) -> str:
    return read_pem_file(path, MAX_FILE_BYTES)
