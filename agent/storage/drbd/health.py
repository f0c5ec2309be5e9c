"""Describes the state of a mirror's copy, with a remedy for each problem. Pure."""

from __future__ import annotations

from typing import Literal

from agent.core.model import LenientModel
from agent.core.sizes import format_bytes
from agent.storage.drbd.state import DISKLESS, UNCONFIGURED, UP_TO_DATE, CopyState

LINK_HINT = "Start the other node, and check the replication link."


class Condition(LenientModel):
    """The state of one copy in words. `what` continues a sentence about the mirror."""

    level: Literal["ok", "info", "warning", "danger"]
    what: str
    todo: str = ""


def assess_copy(name: str, state: CopyState) -> Condition:
    """Return the most important fact about a copy of the mirror with this name."""
    if state.is_frozen:
        what = "holds all writes until one of its nodes has been fenced"
        return Condition(level="danger", what=what, todo=_advise(name, state))
    if state.connection == UNCONFIGURED:
        todo = "It needs quorum, and its disk or the other node. See: slipway reconcile status"
        return Condition(level="warning", what="has not started here", todo=todo)
    if state.disk == DISKLESS:
        todo = f"If it has failed, run on that node: slipway disk replace drbd:{name} NEW"
        return Condition(level="danger", what="has no working disk here", todo=todo)
    if not state.is_connected:
        return _assess_disconnected(name, state)
    if not state.is_redundant:
        what = "is resynchronising" if state.is_resyncing else "has only one working disk"
        what = what if UP_TO_DATE in (state.disk, state.peer_disk) else "has no complete copy yet"
        level = "info" if state.is_resyncing else "warning"
        return Condition(level=level, what=what, todo="slipway drbd status")
    if state.out_of_sync_bytes:
        what = f"has copies that differ in {format_bytes(state.out_of_sync_bytes)}"
        todo = "Check both disks, and reboot the node whose copy is to be overwritten."
        return Condition(level="warning", what=what, todo=todo)
    is_verifying = state.connection.startswith("Verify")
    return Condition(level="ok", what="is being verified" if is_verifying else "is in sync")


def _assess_disconnected(name: str, state: CopyState) -> Condition:
    if state.is_current:
        what = "is disconnected, and has its only current copy here"
        return Condition(level="danger", what=what, todo=LINK_HINT)
    what = "may lack writes here, so its guests cannot start here"
    return Condition(level="danger", what=what, todo=_advise(name, state))


def _advise(name: str, state: CopyState) -> str:
    last_resort = f" If its disk is lost for good, see: slipway drbd promote {name} --help"
    return LINK_HINT + last_resort * state.has_data
