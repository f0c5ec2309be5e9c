"""The operations on the certificate of this node's web UI."""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

from agent.core.caller import Role
from agent.core.command_plan import Command, command, plan_described_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.operation import ChangeRequest, Plan, Request, Secret, apply_plan, operation
from agent.core.progress import report_note
from agent.node.web_certificate import acme, cockpit, query
from agent.node.web_certificate.model import AcmeSettings, CertificateStatus
from agent.node.web_certificate.pem import extract_certificates, format_time, parse_key_pair

LOCK = Path("/run/slipway/web-certificate.lock")
TIMER = "slipway-acme.timer"
# These are always the last steps, because they also end a terminal in the web UI. Without the
# reset, systemd's limit of five starts in ten seconds could leave Cockpit's units stopped.
RESTART = (
    Command(("systemctl", "reset-failed", "cockpit*"), may_fail=True),
    command("systemctl", "try-restart", "cockpit.service"),
)


class InstallRequest(ChangeRequest):
    """A PEM chain and its key. The chain is a secret too, because its file may include the key."""

    chain: Secret
    key: Secret


class AcmeRequest(ChangeRequest):
    """The ACME settings, and the user's consent to the terms of service of the CA."""

    settings: AcmeSettings
    accept_terms: bool = False


class RenewRequest(ChangeRequest):
    """`force` renews a certificate that is not due yet."""

    force: bool = False


@operation("certificate.show", role=Role.VIEWER, changes=False)
def show_certificate(_request: Request) -> CertificateStatus:
    """Describe the certificate that the web UI serves."""
    return query.read_status()


@operation("certificate.install", role=Role.ADMINISTRATOR, changes=True)
def install_certificate(request: InstallRequest) -> Plan:
    """Install the site's own certificate, which ends renewal by ACME."""
    chain, key = request.chain.get_secret_value(), request.key.get_secret_value()
    pair = parse_key_pair(chain, key, time.time())
    with file_lock(LOCK):
        cockpit.require_precedence()
        description = f"write {cockpit.CERTIFICATE_NAME} and {cockpit.KEY_NAME} to {cockpit.FOLDER}"
        install = plan_described_call(lambda: cockpit.install_key_pair(pair), description)
        return apply_plan([install, *_plan_end_of_renewal(), *RESTART], dry_run=request.dry_run)


@operation("certificate.remove", role=Role.ADMINISTRATOR, changes=True)
def delete_certificate(request: ChangeRequest) -> Plan:
    """Delete the installed certificate and its key, and end renewal by ACME."""
    with file_lock(LOCK):
        files = [cockpit.FOLDER / name for name in (cockpit.CERTIFICATE_NAME, cockpit.KEY_NAME)]
        if not any(path.exists() for path in (*files, query.SETTINGS)):
            raise SlipwayError(
                "no certificate was installed with `slipway certificate`",
                hint="See: slipway certificate show",
                code=ErrorCode.NOT_FOUND,
            )
        delete = Command(("rm", "--force", *map(str, files)), call=cockpit.delete_key_pair)
        return apply_plan([*_plan_end_of_renewal(), delete, *RESTART], dry_run=request.dry_run)


@operation("certificate.acme", role=Role.ADMINISTRATOR, changes=True, task=True)
def obtain_certificate(request: AcmeRequest) -> Plan:
    """Order a certificate. The settings are stored for its renewal only if that succeeds."""
    if not request.accept_terms:
        raise SlipwayError(
            "an ACME account requires your consent to the terms of service of the CA",
            hint="Read them, and add --accept-terms.",
            code=ErrorCode.INVALID,
        )
    ca = request.settings.ca and extract_certificates(request.settings.ca)
    settings = request.settings.model_copy(update={"ca": ca})
    text = settings.model_dump_json(indent=2, exclude_defaults=True) + "\n"
    argv = ("tee", str(query.SETTINGS))
    store = Command(argv, input=text, call=lambda: write_atomically(query.SETTINGS, text))
    with file_lock(LOCK):
        steps = [_plan_order(settings), store, command("systemctl", "enable", "--now", TIMER)]
        return apply_plan([*steps, *RESTART], dry_run=request.dry_run)


@operation("certificate.renew", role=Role.ADMINISTRATOR, changes=True)
def renew_certificate(request: RenewRequest) -> Plan:
    """Order the certificate again if it is missing, or a third of its lifetime remains."""
    with file_lock(LOCK):
        settings = query.read_acme_settings()
        if settings is None:
            raise SlipwayError(
                "this node's certificate is not from an ACME server",
                hint="See: slipway certificate acme --help",
                code=ErrorCode.NOT_FOUND,
            )
        due = 0.0
        with suppress(FileNotFoundError, SlipwayError):
            due = query.read_certificate(cockpit.FOLDER / cockpit.CERTIFICATE_NAME).renewal_time
        if time.time() < due and not request.force:
            report_note(f"The certificate is not due for renewal until {format_time(due)}.")
            return Plan()
        return apply_plan([_plan_order(settings), *RESTART], dry_run=request.dry_run)


def _plan_order(settings: AcmeSettings) -> Command:
    cockpit.require_precedence()
    acme.check_dns_hook(settings)
    return Command(
        acme.plan_order_argv(settings),
        call=lambda: cockpit.install_key_pair(acme.order_certificate(settings)),
    )


def _plan_end_of_renewal() -> list[Command]:
    if not query.SETTINGS.exists():
        return []
    forget = Command(("rm", str(query.SETTINGS)), call=query.SETTINGS.unlink)
    return [forget, command("systemctl", "disable", "--now", TIMER)]
