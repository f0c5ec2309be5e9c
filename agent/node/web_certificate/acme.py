"""Order a certificate with uacme."""

from __future__ import annotations

import os
import stat
import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.process import ERROR_CHARACTERS, ProcessResult, run
from agent.core.template import render
from agent.node.web_certificate.challenge_server import serve_challenges
from agent.node.web_certificate.model import AcmeSettings
from agent.node.web_certificate.pem import KeyPair, parse_key_pair

# uacme's directory, with the account's key and each certificate's key.
STATE = Path("/var/lib/slipway/acme")
ACCOUNT_SECONDS = 120
# A DNS hook may wait for minutes until its record has reached all name servers.
ORDER_SECONDS = 1800


def check_dns_hook(settings: AcmeSettings) -> None:
    """Raise SlipwayError unless the hook, if any, is a program that only root can change."""
    if not settings.dns_hook:
        return
    hook = Path(settings.dns_hook)
    if not hook.is_file() or not os.access(hook, os.X_OK):
        raise SlipwayError(
            "the DNS hook is not an executable file", where=str(hook), code=ErrorCode.INVALID
        )
    found = hook.stat()
    if found.st_uid not in (0, os.geteuid()) or found.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise SlipwayError(
            "the DNS hook runs as root, but other users can change it",
            where=str(hook),
            hint="Make root its owner, and set its mode to 0755 or 0700.",
            code=ErrorCode.INVALID,
        )


def plan_order_argv(settings: AcmeSettings) -> tuple[str, ...]:
    """Return the command that orders the certificate. Slipway decides when that is due."""
    options = ("--force", "--no-ocsp", "--no-ari", f"--hook={STATE / 'hook'}")
    return (*_plan_uacme_argv(settings), *options, "issue", *settings.names)


def order_certificate(settings: AcmeSettings) -> KeyPair:
    """Create the account if necessary, and order a certificate. Raises SlipwayError or OSError."""
    STATE.mkdir(mode=0o700, parents=True, exist_ok=True)
    with ExitStack() as stack:
        work = Path(stack.enter_context(TemporaryDirectory(prefix="slipway-acme-")))
        tokens = work / "tokens"
        tokens.mkdir()
        env = {"SLIPWAY_TOKENS": str(tokens), "SLIPWAY_DNS_HOOK": settings.dns_hook or ""}
        if settings.ca:
            (work / "ca.pem").write_text(settings.ca)
            env |= {"UACME_CAINFO": str(work / "ca.pem"), "UACME_CAPATH": str(work)}
        if not settings.dns_hook:
            address = str(settings.http_address or "")
            stack.enter_context(serve_challenges(tokens, address, settings.http_port))
        write_atomically(STATE / "hook", render("agent/acme/hook"), mode=0o700)
        _register_account(settings, env)
        # uacme would take a name for a signing request if such a file were in its directory.
        argv = plan_order_argv(settings)
        done = run(argv, check=False, env=env, cwd=tokens, timeout=ORDER_SECONDS)
        if done.status:
            raise _describe_failure("the ACME server issued no certificate", settings, done)
    name = settings.names[0].removeprefix("*.")
    chain, key = STATE / name / "cert.pem", STATE / "private" / name / "key.pem"
    return parse_key_pair(chain.read_text(), key.read_text(), time.time())


def _register_account(settings: AcmeSettings, env: dict[str, str]) -> None:
    def call(action: str) -> ProcessResult:
        argv = [*_plan_uacme_argv(settings), "--yes", action, *filter(None, [settings.email])]
        return run(argv, check=False, env=env, timeout=ACCOUNT_SECONDS)

    done = call("new")
    if "Account already exists" in done.stderr:
        if not settings.email:
            return
        done = call("update")
    if done.status:
        raise _describe_failure("the ACME account could not be registered", settings, done)


def _plan_uacme_argv(settings: AcmeSettings) -> tuple[str, ...]:
    return "uacme", f"--confdir={STATE}", f"--acme-url={settings.directory}", "--type=EC"


def _describe_failure(message: str, settings: AcmeSettings, done: ProcessResult) -> SlipwayError:
    return SlipwayError(
        message, where=settings.directory, hint=done.stderr.strip()[-ERROR_CHARACTERS:] or None
    )
