"""Two guests with one name: found before a node joins, as names are unique in a cluster.

A machine is known by its UUID, a container by the hardware address of its first network card.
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
    """What tells a guest from another of its name; empty when nothing does."""
    if guest(key)[0] == "container":
        return ContainerConfig(definition).mac
    try:
        return Vm(definition).uuid
    except InvalidDefinition:
        return ""


def own() -> dict[str, str]:
    """The identities of this node's guests, by their keys. Raises OSError."""
    copied = {key: copy_of(key).read_text() for key in look.noted() & look.copies().keys()}
    found = copied | look.definitions()
    return {key: identity(key, text) for key, text in found.items()}


def clashes(
    node: str, theirs: Mapping[str, str], ours: Mapping[str, str], owners: Mapping[str, Claim]
) -> tuple[str, ...]:
    """What the cluster has another guest of, in words. Pure.

    theirs: identities of the guests of a node that wants to join; ours: those of the copies here;
    owners: claims. All by the guests' keys. A node that comes back has its own guests.
    """
    names: dict[str, list[str]] = {}
    for key in sorted(owners):
        names.setdefault(guest(key)[1], []).append(key)
    return tuple(
        f"{title(key)} is there already, on {owners[known].node}"
        for key in sorted(theirs)
        for known in names.get(guest(key)[1], ())
        if owners[known].node != node and (known != key or theirs[key] != ours.get(key, ""))
    )


def with_members(node: str, theirs: Mapping[str, str], shared: Texts = Cib()) -> tuple[str, ...]:
    """The same, by what this member knows now. Raises CommandFailed."""
    ours = {key: identity(key, copy_of(key).read_text()) for key in look.copies()}
    return clashes(node, theirs, ours, claims(shared.texts()))
