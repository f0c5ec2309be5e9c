"""Make the members each other's time source.

In chrony's orphan mode, members that have no time server follow the one with the lowest address,
whether its clock is right or not. A member therefore enters that mode only after it has verified
its clock. Until then chrony answers as unsynchronized, and no other chrony follows it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from agent.cluster.clock.sntp import read_clock
from agent.cluster.clock.vote import MemberClockSample, elect_offset
from agent.core.errors import TransientError
from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render
from agent.node.chrony import TIMEOUT_SECONDS, Chrony

SOURCES = Path("/etc/chrony/sources.d/slipway-members.sources")
UNIT = "slipway-clock.service"
LOOPBACK = "127.0.0.1"
ORPHAN_STRATUM = 10
# Time servers get this long to answer before the members vote.
SOURCE_SECONDS = 10
# chrony removes smaller offsets gradually.
TOLERANCE_SECONDS = 0.5
# Correcting more than five minutes gradually takes hours or days, during which the members reject
# each other's requests. This happens when a time server appears after the cluster was created.
STEP_SECONDS = 300


def write_sources(addresses: Iterable[str], path: Path = SOURCES) -> bool:
    """List the other members for chrony; returns whether the list changed. Raises OSError."""
    return write_if_changed(
        path, render(f"agent{SOURCES}", addresses=sorted(addresses)), mode=0o644
    )


def remove_sources(path: Path = SOURCES) -> None:
    """Stop following and serving the former members. Raises CommandFailed, OSError."""
    if path.exists():
        path.unlink()
        run(["systemctl", "try-restart", "chrony.service"], timeout=TIMEOUT_SECONDS)


def sync_clock_and_serve_ntp(chrony: Chrony = Chrony(), path: Path = SOURCES) -> None:
    """Verify or correct this node's clock, then serve it to the other members.

    Raises TransientError while the cluster's time cannot be determined, CommandFailed, OSError.
    """
    lines = path.read_text().splitlines()
    others = [line.split()[1] for line in lines if line.startswith("server ")]
    chrony.send("reload sources", *(f"allow {address}" for address in (LOOPBACK, *others)))
    chrony.wait_for_source(SOURCE_SECONDS)
    own = _read_own_clock()
    if not own.stratum:
        _adopt_cluster_time(chrony, own, others)
    chrony.send(f"local stratum {ORPHAN_STRATUM} orphan", f"makestep {STEP_SECONDS} -1")


def _adopt_cluster_time(chrony: Chrony, own: MemberClockSample, others: Sequence[str]) -> None:
    with ThreadPoolExecutor(len(others) + 1) as pool:
        readings = [own, *filter(None, pool.map(read_clock, others))]
    if abs(_read_own_clock().offset - own.offset) > TOLERANCE_SECONDS:
        raise TransientError(
            "chrony changed the clock while it was compared with the members' clocks"
        )
    offset = elect_offset(readings, len(others) + 1)
    if offset is None:
        raise TransientError(
            f"the clock cannot be verified: no time server answers, and the {len(readings)} of "
            f"{len(others) + 1} members that answer are no majority with the same time",
            hint="check the members and UDP port 123 between them: chronyc sources",
        )
    if abs(offset - own.offset) > TOLERANCE_SECONDS:
        chrony.step(offset)
        raise TransientError(
            f"the clock was set by {offset - own.offset:+.1f} s, and is verified again"
        )


def _read_own_clock() -> MemberClockSample:
    own = read_clock(LOOPBACK)
    if own is None:
        raise TransientError(
            f"chrony does not answer on {LOOPBACK}", hint="journalctl -b -u chrony"
        )
    return own
