"""Ends sessions of the web UI. Cockpit checks an account only at the login."""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress

from agent.access.sign_in.query import locate
from agent.access.withdrawal.model import MAX_LOGIN_SECONDS, Memory
from agent.core.process import run

LOGIND_SESSIONS_PATH = "/run/systemd/sessions"
SECONDS = 30
log = logging.getLogger(__name__)


def end_web_sessions(memory: Memory) -> None:
    """End those that are too old, or older than a withdrawal or a demotion. Raises SlipwayError.

    A program can mark its own session as closing, after which `loginctl terminate-session` does
    nothing. The session's scope is stopped instead, which is what that command does otherwise.
    """
    ended = [each for each in _list_web_sessions() if _must_end(each, memory)]
    for session in ended:
        log.info("ending the web UI session %s of %s", session["Id"], session["Name"])
    if ended:
        run(["systemctl", "stop", "--no-block", *(x["Scope"] for x in ended)], timeout=SECONDS)


def _list_web_sessions() -> Iterator[dict[str, str]]:
    if not any(locate(LOGIND_SESSIONS_PATH).glob("*")):
        return
    listed = run(["loginctl", "list-sessions", "--json=short"], timeout=SECONDS).stdout
    for session in (each["session"] for each in json.loads(listed)):
        # The session may have ended meanwhile.
        shown = run(["loginctl", "show-session", session], check=False, timeout=SECONDS).stdout
        values = dict(line.partition("=")[::2] for line in shown.splitlines())
        if values.get("Service") == "cockpit" and values.get("Scope"):
            yield values


def _must_end(session: Mapping[str, str], memory: Memory) -> bool:
    """A session keeps the groups that it began with. Programs may outlast its logout."""
    age = time.monotonic() - int(session["TimestampMonotonic"]) / 1e6
    withdrawal = memory.withdrawals.get(session["Name"])
    limit = max(withdrawal.time if withdrawal else 0, memory.demotions.get(session["Name"], 0))
    return time.time() - age <= limit or (age >= MAX_LOGIN_SECONDS and _is_logged_in(session))


def _is_logged_in(session: Mapping[str, str]) -> bool:
    """The leader is root's cockpit-session, which runs until the logout."""
    with suppress(FileNotFoundError, ProcessLookupError):
        groups = locate(f"/proc/{session.get('Leader', 0)}/cgroup").read_text(errors="replace")
        return f"/{session['Scope']}" in groups
    return False
