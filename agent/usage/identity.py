"""Names a guest's history, the same on every node, and differently for a later namesake."""

from __future__ import annotations

import hashlib
from functools import lru_cache

from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm
from agent.guests.containers.nics import parse_nics
from agent.guests.definitions.model import parse_guest_key


@lru_cache(maxsize=1024)
def name_history(key: str, definition: str) -> str:
    """Return the name of a guest's history. Pure. Raises SlipwayError for a damaged definition.

    A container has no UUID. Its MAC address alone will not do, because a pool's user can choose it.
    """
    kind = parse_guest_key(key)[0]
    if kind == "vm":
        identity = Vm(definition).uuid or key
    else:
        macs = [nic.mac for nic in parse_nics(ContainerConfig(definition)).values()]
        identity = f"{key} {macs[0] if macs else ''}"
    return f"{kind}-{hashlib.sha256(identity.lower().encode()).hexdigest()[:32]}"
