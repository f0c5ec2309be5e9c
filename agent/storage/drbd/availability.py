"""Whether the mirrors can do without a member."""

from __future__ import annotations

import math
from collections.abc import Iterator

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import report_progress
from agent.core.wait import poll_until
from agent.storage.drbd.peers import list_all_mirrors, read_copy
from agent.storage.drbd.state import STATUS_HINT, CopyState
from agent.storage.model import Drbd

POLL_SECONDS = 2
# A host needs this long to notice a new disk, to connect, or to be promoted.
SETTLE_SECONDS = 120


def _list_remaining(node: str) -> Iterator[tuple[str, Drbd, str]]:
    for name, mirror in list_all_mirrors().items():
        if node in mirror.hosts:
            yield name, mirror, mirror.find_peer(node)


def explain_unsafe_loss(node: str) -> str:
    """Return why a mirror may need the node's copy, or ""."""
    for name, _, other in _list_remaining(node):
        if not ((state := read_copy(name, other)) and state.is_current):
            return f"{other} is not known to have the current data of the mirror {name}"
    return ""


def wait_until_node_may_stop(node: str) -> None:
    """Wait for resynchronisations. Raises SlipwayError if a mirror still needs the node."""
    for name, mirror, other in _list_remaining(node):
        if read_copy(name, other):
            wait_until_served(name, mirror, other)
    if reason := explain_unsafe_loss(node):
        message = f"{node} must not stop now: {reason}"
        raise SlipwayError(message, hint=STATUS_HINT, code=ErrorCode.CONFLICT)


def wait_until_node_serves(node: str) -> None:
    """Wait for the resynchronisation of a node that has returned. Raises SlipwayError."""
    for name, mirror, _ in _list_remaining(node):
        wait_until_served(name, mirror, node)


def wait_until_served(name: str, mirror: Drbd, host: str) -> bool:
    """Wait, with progress, until a host serves a current copy. Return whether it does."""

    def look() -> CopyState:
        state = read_copy(name, host) or CopyState()
        if state.is_resyncing and not state.is_current:
            report_copying(f"Resynchronising {name}", mirror, state)
        return state

    def is_served(state: CopyState) -> bool:
        return state.is_current and state.is_serving

    while True:
        state = poll_until(is_served, look, SETTLE_SECONDS, POLL_SECONDS)
        if is_served(state) or not state.is_resyncing:
            # The resynchronisation may have ended just now.
            seconds = SETTLE_SECONDS if state.is_current else 0
            return is_served(poll_until(is_served, look, seconds, POLL_SECONDS))


def report_copying(text: str, mirror: Drbd, state: CopyState) -> None:
    """Report the progress of a resynchronisation or a verification."""
    total = mirror.size_mib << 20
    report_progress(text, math.floor(total * (state.percent or 0) / 100), total)
