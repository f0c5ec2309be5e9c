"""Checks passwords, codes and accounts with the PAM service of the web UI.

The same service gives the same rules: the directory, two-factor authentication, expiry, and the
list of users who may not log in.
"""

from __future__ import annotations

import json
import sys
from enum import Enum, auto
from pathlib import Path

from agent.api.authentication import pam_conversation
from agent.core.errors import SlipwayError
from agent.core.process import run

SERVICE = Path("/etc/pam.d/cockpit")
PROGRAM = (sys.executable, "-I", "-S", pam_conversation.__file__)
SECONDS = 30


class Verdict(Enum):
    """The outcome of a conversation. CODE_NEEDED follows only a correct password."""

    ACCEPTED = auto()
    REJECTED = auto()
    CODE_NEEDED = auto()


def check_login(user: str, address: str, password: str, code: str = "") -> Verdict:
    """Authenticate a user, and check the account. Raises SlipwayError."""
    answers = [password, code] if code else [password]
    # C would cut the text off at a zero byte.
    if not password or any("\0" in each for each in answers):
        return Verdict.REJECTED
    return _converse(user, address, answers)


def check_account(user: str, address: str) -> Verdict:
    """Check that a user who has authenticated before may still log in. Raises SlipwayError."""
    return _converse(user, address, [])


def _converse(user: str, address: str, answers: list[str]) -> Verdict:
    if not SERVICE.exists():
        # PAM would fall back to a service that does not know the web UI's rules.
        raise SlipwayError(
            "password logins are unavailable because the web UI is not installed",
            hint="Use an API token: slipway api token create",
        )
    request = {"service": SERVICE.name, "user": user, "address": address, "answers": answers}
    status = run(PROGRAM, input=json.dumps(request), check=False, timeout=SECONDS).status
    if status == pam_conversation.CODE_NEEDED and answers:
        return Verdict.CODE_NEEDED
    return Verdict.ACCEPTED if status == pam_conversation.PAM_SUCCESS else Verdict.REJECTED
