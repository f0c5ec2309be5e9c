"""How a feature that keeps settings for single guests takes part in their life cycle."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from agent.cluster.snapshot import ClusterSnapshot
from agent.features import GUEST_HANDLERS
from agent.ownership.identity import GuestId


@dataclass(frozen=True)
class Handler:
    """A feature's settings of one guest. agent.guests.settings calls the functions.

    A guest keeps the settings when it is renamed or replaced, and loses them when it is deleted. A
    new guest or a clone has only those of `for_pool`. The functions must be safe to repeat, and
    raise SlipwayError or OSError. Those that change settings read the cluster themselves.

    Attributes:
        name: The key under which the settings are stored while they are detached.
        title: Their name in messages.
        covers: The sections, and the prefixes of the records, that hold them.
        read: Returns the settings under the guest's name as JSON's types, or None.
        attach: Adds settings that `read` has returned. Those that the name has already stay.
        detach: Removes the settings under the name.
        protects: They return when the deleted guest is restored, and the cluster's administrator
            may prepare them for a name that no guest has yet.
        is_exclusive: A name can have only one set of them.
        for_pool: Returns the settings of a new guest in a pool, or None.
    """

    name: str
    title: str
    covers: tuple[str, ...]
    read: Callable[[GuestId, ClusterSnapshot], Any]
    attach: Callable[[GuestId, Any], None]
    detach: Callable[[GuestId], None]
    protects: bool = False
    is_exclusive: bool = False
    for_pool: Callable[[str, ClusterSnapshot], Any] = lambda _pool, _cluster: None


def load_handlers() -> list[Handler]:
    """Return the handlers of all features."""
    return [each for name in GUEST_HANDLERS for each in importlib.import_module(name).HANDLERS]
