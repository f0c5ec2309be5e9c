"""What Pacemaker's controllers are doing. These queries do not read the CIB."""

from __future__ import annotations

import time
from contextlib import suppress
from datetime import datetime
from xml.etree import ElementTree

from agent.cluster.pacemaker.query import SECONDS
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import report_note
from agent.core.wait import poll_until

DESIGNATED_STATES = ("S_IDLE", "S_POLICY_ENGINE", "S_TRANSITION_ENGINE")
# For this long after a fencing, Pacemaker's work counts as a failover.
FAILOVER_SECONDS = 150


def _ask(option: str) -> str:
    argv = ["crmadmin", "--quiet", "--timeout=10s", option]
    return run(argv, check=False, timeout=SECONDS).stdout.strip()


def find_designated() -> str:
    """Return the node of the designated controller, or "" if there is none."""
    return _ask("--dc_lookup")


def read_state(node: str) -> str:
    """Return the state of a node's controller, or "" if it does not respond."""
    return _ask(f"--status={node}")


def is_idle(node: str) -> bool:
    """Return whether a node is the designated controller, and has nothing to do."""
    return bool(node) and read_state(node) == "S_IDLE"


def wait_for_failover() -> None:
    """Delay a write that can wait, because each one makes Pacemaker plan its failover again."""
    with suppress(SlipwayError, ElementTree.ParseError):
        history = run(["stonith_admin", "--history=*", "--output-as=xml"], timeout=10).stdout
        events = ElementTree.fromstring(history).iterfind(".//fence_event[@completed]")
        times = (datetime.fromisoformat(each.attrib["completed"]).timestamp() for each in events)
        left = FAILOVER_SECONDS - abs(time.time() - max(times, default=0))
        if left > 0 and (node := find_designated()) and not is_idle(node):
            report_note("Waiting for the failover to finish.")
            poll_until(bool, lambda: is_idle(node), left, 1)
