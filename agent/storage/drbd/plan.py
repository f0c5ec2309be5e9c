"""Decides what a host of a mirror does next, and who continues after a disconnection. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from agent.storage.drbd.state import DISKLESS, UNCONFIGURED, UP_TO_DATE, CopyState

Step = Literal[
    "create",
    "attach",
    "detach",
    "connect",
    "discard",
    "initialize",
    "promote",
    "force",
    "demote",
    "reset",
]
Verdict = Literal["wait", "continue", "fence", "withdraw"]
# A link that returns within this time costs no host. Both hosts notice a failure well before it.
GRACE_SECONDS = 15
# The host without priority then assumes that the other one will not act.
PATIENCE_SECONDS = 240
# A host that stays frozen while the other one continues is reset, so that its guests fail over.
RESET_SECONDS = 60


@dataclass(frozen=True)
class Peer:
    """The other host, as this one sees it.

    Attributes:
        membership: It is "gone" if a partition with quorum has fenced it or has seen it leave, and
            "unknown" without quorum and until it has been fenced.
        state: None if it has not answered.
    """

    membership: Literal["online", "gone", "unknown"]
    state: CopyState | None = None


def list_steps(own: CopyState, peer: Peer, *, is_first: bool, has_new_disk: bool) -> Iterator[Step]:
    """Yield the steps that are due, the most urgent first. Each changes what else is due.

    `has_new_disk`: the configured disk is present, and has not been attached since the boot.
    """
    if own.connection == UNCONFIGURED:
        yield "create"
    if has_new_disk and own.disk == DISKLESS:
        yield "attach"
    elif has_new_disk and own.peer_disk == UP_TO_DATE:
        yield "detach"
    if not own.is_connected:
        yield from _list_steps_alone(own, peer)
    elif is_first and own.is_blank and peer.state and peer.state.is_blank:
        yield "initialize"
    # A host that still overrules would take over alone after a reboot, and lose this one's writes.
    elif own.is_current and not own.is_primary and peer.state and not peer.state.overrules:
        yield "promote"


def _list_steps_alone(own: CopyState, peer: Peer) -> Iterator[Step]:
    other = peer.state or CopyState()
    if own.frozen_seconds > RESET_SECONDS and other.is_serving and not other.is_connected:
        yield "reset"
    elif other.overrules and not own.overrules:
        if own.is_primary and not own.is_frozen:
            yield "demote"
        elif own.is_idle and other.is_serving:
            yield "discard"
    else:
        if own.is_idle and _may_connect(own, other):
            yield "connect"
        is_free = (peer.membership == "gone" or peer.state) and not (
            own.is_primary or other.is_primary
        )
        if is_free and own.overrules and own.has_data and not other.overrules:
            yield "force"
        elif is_free and own.is_current and not other.is_current:
            yield "promote"


def _may_connect(own: CopyState, other: CopyState) -> bool:
    """DRBD takes an old copy for up to date as soon as it meets a host that has no copy at all."""
    both = own, other
    is_comparable = all(x.has_data for x in both) or all(x.is_blank for x in both)
    return is_comparable or any(x.is_current or x.is_primary for x in both)


def judge(own: CopyState, peer: Peer, *, has_priority: bool, waited: float) -> Verdict:
    """Decide whether a primary that has lost its connection may write alone."""
    if own.is_connected or not (own.is_primary and own.is_frozen and own.disk == UP_TO_DATE):
        return "withdraw"
    other = peer.state
    if waited < GRACE_SECONDS or peer.membership == "unknown":
        return "wait"
    if other and (other.is_serving or other.is_current):
        return "wait"
    # A secondary that is not ahead is never promoted alone. A primary without data stays frozen.
    if peer.membership == "gone" or (other and not (other.is_primary and other.has_data)):
        return "continue"
    return "fence" if has_priority or waited > PATIENCE_SECONDS else "wait"


def explain_unsafe_promotion(own: CopyState, peer: Peer) -> str:
    """Return why the administrator cannot declare this copy the valid one, or ""."""
    other = peer.state or CopyState()
    if own.is_connected:
        return "it is connected to the other node, so DRBD knows which copy is newer"
    if not own.has_data:
        return "this node has no complete copy"
    if peer.membership != "gone" and not peer.state:
        return "the other node neither answers nor has been fenced"
    if other.overrules or ((other.is_primary or other.is_current) and not own.is_current):
        return "the other node has the current data"
    return ""
