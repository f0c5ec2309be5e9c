"""Finds conflicting guest names before a node joins, because names are unique in a cluster.

A VM is identified by its UUID, a container by the MAC address of its first NIC.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import InvalidDefinition
from agent.guest_model.vm import Vm
from agent.guests.definitions import look
from agent.guests.definitions.model import Claim, claims, copy_of, guest, title


def identity(key: str, definition: str) -> str:
    """Return the guest's UUID or MAC address; empty if the definition has none."""
    if guest(key)[0] == "container":
        return ContainerConfig(definition).mac
    try:
        return Vm(definition).uuid
    except InvalidDefinition:
        return ""


def own() -> dict[str, str]:
    """Return the identities of this node's guests, by key. Raises OSError."""
    copied = {key: copy_of(key).read_text() for key in look.noted() & look.copies().keys()}
    found = copied | look.definitions()
    return {key: identity(key, text) for key, text in found.items()}


def clashes(
    node: str, theirs: Mapping[str, str], ours: Mapping[str, str], owners: Mapping[str, Claim]
) -> tuple[str, ...]:
    """Return a message for each guest of a joining node whose name is already in use. Pure.

    A node that rejoins has no conflict with its own guests. All mappings are by guest key.

    Args:
        theirs: The identities of the joining node's guests.
        ours: The identities in this node's copies.
        owners: The cluster's claims.
    """
    names: dict[str, list[str]] = {}
    for key in sorted(owners):
        names.setdefault(guest(key)[1], []).append(key)
    return tuple(
        f"{title(key)} already exists, on {owners[known].node}"
        for key in sorted(theirs)
        for known in names.get(guest(key)[1], ())
        if owners[known].node != node and (known != key or theirs[key] != ours.get(key, ""))
    )


def with_members(node: str, theirs: Mapping[str, str], shared: Texts = Cib()) -> tuple[str, ...]:
    """Apply `clashes` to this member's current copies and claims. Raises CommandFailed."""
    ours = {key: identity(key, copy_of(key).read_text()) for key in look.copies()}
    return clashes(node, theirs, ours, claims(shared.texts()))
