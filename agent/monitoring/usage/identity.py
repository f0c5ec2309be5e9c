"""Names a guest's history, the same on every node, and differently for a later namesake."""

from __future__ import annotations

import hashlib
from functools import lru_cache

from agent.guest_model.container import ContainerConfig
from agent.guest_model.identity import read_identity
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.vm import Vm
from agent.ownership.keys import make_guest_key, parse_guest_key


@lru_cache(maxsize=1024)
def name_history(key: str, definition: str) -> str:
    """Return the name of a guest's history. Pure. Raises SlipwayError for a damaged definition.

    A container with the identity MAC@NAME, or none, has a history named after its key and MAC.
    """
    kind = parse_guest_key(key)[0]
    if kind == "vm":
        identity = Vm(definition).uuid or key
    else:
        config = ContainerConfig(definition)
        identity, macs = read_identity(config), [x.mac for x in parse_nics(config).values()]
        mac, has_name, name = identity.partition("@")
        if has_name or not identity:
            identity = (
                f"{make_guest_key(kind, name) if name else key} {mac or next(iter(macs), '')}"
            )
    return f"{kind}-{hashlib.sha256(identity.lower().encode()).hexdigest()[:32]}"
