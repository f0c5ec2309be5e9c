"""A login: with a password, with a code as well, or with a ticket that is to be renewed."""

from __future__ import annotations

import logging
import time
from dataclasses import dataclass, replace

from agent.access.sign_in.enrolment import lacks_required_secret
from agent.api.authentication import accounts, challenges, pam, tickets
from agent.api.authentication.failure_log import log_failure
from agent.api.authentication.pam import Verdict
from agent.api.authentication.rate_limit import limit_attempt, refuse_if_limited
from agent.api.authentication.tickets import Ticket
from agent.api.errors import ApiError

log = logging.getLogger(__name__)
# The server otherwise logs only warnings.
log.setLevel(logging.INFO)


@dataclass(frozen=True)
class Challenge:
    """The password was correct, and the client must return `text` with a code."""

    user: str
    text: str


def screen_login(name: str, password: str, address: str) -> None:
    """Raise ApiError 429 for a rate-limited client, without the cost of a process."""
    if tickets.verify_ticket(password, time.time()):
        return
    try:
        refuse_if_limited(name, address)
    except ApiError as error:
        log_failure("a password login", address, error.message)
        raise


def log_in(
    name: str, password: str, address: str, *, code: str = "", challenge: str = ""
) -> Ticket | Challenge:
    """Check a user's credentials. With a challenge, `password` is the code.

    Raises ApiError 401 or 429, and SlipwayError or OSError if the node cannot check them.
    """
    account, now = accounts.find_account(name), time.time()
    user = account.pw_name if account else name
    subject = user if account else "an unknown account"
    if not challenge and (ticket := tickets.verify_ticket(password, now)) and ticket.user == user:
        if reason := _find_obstacle(user, pam.check_account(user, address)):
            raise _reject(subject, address, f"the ticket was not renewed: {reason}")
        # PAM applies this rule only when it checks a password.
        if lacks_required_secret(user):
            raise _reject(subject, address, "the ticket was not renewed: no TOTP secret")
        return replace(ticket, issued=int(now))
    with limit_attempt(user, address) as outcome:
        if challenge:
            code, password = password, challenges.open_challenge(challenge, user, now) or ""
            if not password:
                raise _reject(subject, address, "the challenge is invalid or has expired")
        verdict = pam.check_login(user, address, password, _strip_method(code))
        if verdict is Verdict.CODE_NEEDED and not challenge:
            outcome.is_failure = False
            return Challenge(user, challenges.create_challenge(user, password, now))
        if reason := _find_obstacle(user, verdict):
            raise _reject(subject, address, reason)
        outcome.is_login = True
    log.info("%s has logged in from %s", user, address)
    return tickets.start_session(user, now)


def _strip_method(code: str) -> str:
    return code.removeprefix("totp:").removeprefix("recovery:")


def _find_obstacle(user: str, verdict: Verdict) -> str:
    reason = accounts.find_obstacle(user, with_password=True)
    return reason or ("" if verdict is Verdict.ACCEPTED else "PAM has rejected the login")


def _reject(subject: str, address: str, reason: str) -> ApiError:
    """The client does not learn the reason, which would reveal the names of accounts."""
    log_failure(subject, address, reason)
    return ApiError(401, "authentication failure")
