"""Decide which of the members' clocks has the cluster's time. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median_high

# Hardware clocks that were once set alike stay this close during an outage.
AGREEMENT_SECONDS = 60.0


@dataclass(frozen=True)
class MemberClockSample:
    """One member's clock. offset: seconds ahead of this node's system time; stratum: NTP's
    distance from a reference clock, 0 for a member that neither follows a time source nor has
    passed this vote.
    """

    offset: float
    stratum: int


def elect_offset(readings: Sequence[MemberClockSample], members: int) -> float | None:
    """The offset of the cluster's time, or None while too few members answer to tell.

    Verified clocks decide. Without any, as after a power failure, a majority of all members must
    agree. If all members answer and there is no majority, the largest group wins, and among equal
    groups the latest clock: a clock with an empty battery falls into the past.
    """
    verified = [reading.offset for reading in readings if reading.stratum]
    group = _find_largest_group(verified or [reading.offset for reading in readings])
    if verified or len(group) > members / 2 or len(readings) == members:
        return median_high(group)
    return None


def _find_largest_group(offsets: Sequence[float]) -> list[float]:
    groups = ([x for x in offsets if 0 <= x - first <= AGREEMENT_SECONDS] for first in offsets)
    return max(groups, key=lambda group: (len(group), min(group)), default=[])
