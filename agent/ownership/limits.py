"""Limits the number and size of the definitions in the cluster store.

Pacemaker hangs when the CIB outgrows its 4 MiB buffer, so the guests' records get half of it.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError
from agent.ownership.keys import CLAIMS

MAX_GUESTS = 1000
# Both limits refer to sealed definitions. Compression and base64 leave about a sixth of a VM's XML.
MAX_DEFINITION_BYTES = 32 * 1024
MAX_TOTAL_BYTES = 1_700_000
# The room that a new guest is assumed to need.
TYPICAL_BYTES = 2000
LIMITS = (
    f"{MAX_GUESTS} guests, {MAX_DEFINITION_BYTES // 1024} KiB for a compressed definition, "
    f"and {MAX_TOTAL_BYTES / 1e6} MB for all"
)


def _measure_definitions(texts: Mapping[str, str]) -> dict[str, int]:
    """Return the size of each claim's sealed definition, its last field, without parsing it."""
    return {
        name.removeprefix(CLAIMS.prefix): len(text) - text.rfind(":") - 1
        for name, text in CLAIMS.select(texts).items()
        if "__" not in name
    }


def select_fitting(sealed: Mapping[str, str], texts: Mapping[str, str]) -> set[str]:
    """Return the keys of the sealed definitions that fit into the store. Pure.

    Guests whose previous definition is stored have priority over new ones.
    """
    if not sealed:
        return set()
    sizes = {key: size for key, size in _measure_definitions(texts).items() if size}
    total, fitting = sum(sizes.values()), set()
    for key in sorted(sealed, key=lambda key: (key not in sizes, key)):
        size = len(sealed[key])
        growth = size - sizes.get(key, 0)
        if (
            size <= MAX_DEFINITION_BYTES
            and (key in sizes or len(sizes) < MAX_GUESTS)
            and (growth <= 0 or total + growth <= MAX_TOTAL_BYTES)
        ):
            sizes[key] = size
            total += growth
            fitting.add(key)
    return fitting


def check_guest_limit(key: str = "", shared: RecordStore = Cib()) -> None:
    """Raise SlipwayError if the cluster has no room for another guest.

    A standalone node has no limit. If the cluster is not running, the guest is checked when its
    definition is stored.

    Args:
        key: The guest's key. A guest that replaces one with the same key is always accepted.
    """
    if not local_daemons.is_cluster_configured():
        return
    try:
        claims = _measure_definitions(shared.texts())
    except (CommandFailed, CommandTimeout):
        return
    used = sum(claims.values())
    if key not in claims and (len(claims) >= MAX_GUESTS or used + TYPICAL_BYTES > MAX_TOTAL_BYTES):
        raise SlipwayError(
            f"the cluster is full: it has {len(claims)} guests, whose definitions use "
            f"{used / 1e6:.1f} MB. The limits are {LIMITS}",
            hint="remove a guest first; see: slipway guest list --cluster",
        )
