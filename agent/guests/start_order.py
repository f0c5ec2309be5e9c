"""Starts the guests of a booting node in their start order."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from math import inf

from agent.cluster import local_daemons
from agent.cluster.view import has_quorum
from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import GuestMetadata, read_metadata
from agent.guest_model.vm import Vm
from agent.ownership.keys import parse_guest_key
from agent.ownership.query import read_local_definition

# How long later guests wait for one that cannot start, for example because its storage is late.
PATIENCE_SECONDS = 120
QUORUM_TIMEOUT_SECONDS = 60


def read_start_metadata(key: str) -> GuestMetadata:
    """Return a local guest's metadata. A missing or damaged record must not prevent its start."""
    with suppress(SlipwayError, OSError):
        if text := read_local_definition(key):
            is_vm = parse_guest_key(key)[0] == "vm"
            return read_metadata(Vm(text) if is_vm else ContainerConfig(text))
    return GuestMetadata()


@dataclass
class StartSequence:
    """The start of a node's guests, over several attempts."""

    sleep: Callable[[float], None] = time.sleep
    monotonic: Callable[[], float] = time.monotonic
    patience_ends: float = inf

    def start(self, keys: Collection[str], start: Callable[[str], str]) -> dict[str, str]:
        """Start guests, and return why each of the others has not started.

        start: starts one guest, and returns its error message or "".
        """
        metadata = {key: read_start_metadata(key) for key in keys}
        ranks = {key: each.start_order or inf for key, each in metadata.items()}
        # A start that is refused for this reason would be repeated later, but not in order.
        if len(set(ranks.values())) > 1 and not _may_start_guests():
            return dict.fromkeys(keys, "the cluster has no quorum")
        waiting, failed, delay = set(keys), dict[str, str](), 0
        for _, members in groupby(sorted(keys, key=lambda x: (ranks[x], x)), ranks.get):
            if failed:
                self.patience_ends = min(self.patience_ends, self.monotonic() + PATIENCE_SECONDS)
                if self.monotonic() < self.patience_ends:
                    return dict.fromkeys(sorted(waiting), "an earlier guest must start") | failed
            if delay:
                self.sleep(delay)
            errors = {key: start(key) for key in members}
            waiting -= errors.keys()
            failed |= {key: error for key, error in errors.items() if error}
            delay = max((metadata[x].start_delay for x in errors if x not in failed), default=0)
        return failed


def _may_start_guests() -> bool:
    with suppress(SlipwayError):
        return not local_daemons.is_cluster_configured() or has_quorum(QUORUM_TIMEOUT_SECONDS)
    return False
