"""Waits for the results of Pacemaker's actions, on whichever node they run.

crm_mon subscribes to the CIB's changes, and starts an external agent for each result in them.
Without output, it never runs the scheduler. The agent `env` prints the event to crm_mon's pipe.
"""

from __future__ import annotations

import re
import select
import time
from collections.abc import Callable
from typing import TypeVar

from agent.core.process import PIPE_BYTES, Program, start_program

T = TypeVar("T")

# crm_mon keeps running in the foreground only with an output file and an interval, which is that
# of its attempts to connect.
WATCH = (
    *("setpriv", "--pdeathsig=TERM"),
    *("crm_mon", "--interval=1s", "--output-as=none", "--output-to=/dev/null"),
    "--external-agent=/usr/bin/env",
)
# There is no event before crm_mon has connected, and none when a node is fenced.
POLL_SECONDS = 2.0
# An action that has only begun has the status -1.
_RESULT = re.compile(
    rb"^CRM_notify_rsc=(.*)\n(?:CRM_notify_(?!status=).*\n)*CRM_notify_status=(?!-1)", re.MULTILINE
)


def wait_for_resource(
    resource: str, good: Callable[[T], bool], look: Callable[[], T], seconds: float
) -> T:
    """Like `poll_until`, but look again as soon as an action on the resource has ended."""
    end = time.monotonic() + seconds
    with start_program(WATCH) as watcher:
        while not good(result := look()) and (now := time.monotonic()) < end:
            _wait_for_result(watcher, resource, min(end, now + POLL_SECONDS))
    return result


def _wait_for_result(watcher: Program, resource: str, end: float) -> None:
    poll = select.poll()
    poll.register(watcher, select.POLLIN)
    while (left := end - time.monotonic()) > 0 and poll.poll(left * 1000):
        if not (events := watcher.read(PIPE_BYTES)):
            poll.unregister(watcher)
        elif resource.encode() in _RESULT.findall(events):
            return
