"""Ends sessions of the web UI. Cockpit checks an account only at the login."""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Mapping

from agent.access.sign_in.query import locate
from agent.access.withdrawal.model import MAX_LOGIN_SECONDS, Withdrawal
from agent.core.process import run

LOGIND_SESSIONS_PATH = "/run/systemd/sessions"
SECONDS = 30
log = logging.getLogger(__name__)


def end_web_sessions(withdrawals: Mapping[str, Withdrawal]) -> None:
    """End those that are too old, or older than a withdrawal. Raises SlipwayError."""
    if not any(locate(LOGIND_SESSIONS_PATH).glob("*")):
        return
    listed = run(["loginctl", "list-sessions", "--json=short"], timeout=SECONDS).stdout
    for session in (each["session"] for each in json.loads(listed)):
        # The session may have ended meanwhile.
        shown = run(["loginctl", "show-session", session], check=False, timeout=SECONDS).stdout
        values = dict(line.partition("=")[::2] for line in shown.splitlines())
        if values.get("Service") != "cockpit" or values["State"] == "closing":
            continue
        age = time.monotonic() - int(values["TimestampMonotonic"]) / 1e6
        withdrawal = withdrawals.get(values["Name"])
        if age >= MAX_LOGIN_SECONDS or (withdrawal and time.time() - age <= withdrawal.time):
            log.info("ending the web UI session %s of %s", session, values["Name"])
            run(["loginctl", "terminate-session", session], timeout=SECONDS)
