"""Finds conflicting guest names before a node joins, because names are unique in a cluster.

A VM is identified by its UUID, a container by the MAC address of its first NIC.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import InvalidDefinitionError
from agent.guest_model.vm import Vm
from agent.ownership import query
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    parse_claims,
    parse_guest_key,
)


def parse_guest_identity(key: str, definition: str) -> str:
    """Return the guest's UUID or MAC address; empty if the definition has none."""
    if parse_guest_key(key)[0] == "container":
        return ContainerConfig(definition).mac
    try:
        return Vm(definition).uuid
    except InvalidDefinitionError:
        return ""


def read_local_identities() -> dict[str, str]:
    """Return the identities of this node's guests, by key. Raises OSError."""
    copied = {
        key: definition_copy_path(key).read_text()
        for key in query.list_ha_markers() & query.read_copy_digests().keys()
    }
    found = copied | query.read_local_definitions()
    return {key: parse_guest_identity(key, text) for key, text in found.items()}


def find_name_conflicts(
    node: str,
    theirs: Mapping[str, str],
    ours: Mapping[str, str],
    owners: Mapping[str, OwnershipClaim],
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
        names.setdefault(parse_guest_key(key)[1], []).append(key)
    return tuple(
        f"{format_guest_key(key)} already exists, on {owners[known].node}"
        for key in sorted(theirs)
        for known in names.get(parse_guest_key(key)[1], ())
        if owners[known].node != node and (known != key or theirs[key] != ours.get(key, ""))
    )


def read_name_conflicts(
    node: str, theirs: Mapping[str, str], shared: RecordStore = Cib()
) -> tuple[str, ...]:
    """Find name conflicts with this member's copies and claims. Raises CommandFailed."""
    ours = {
        key: parse_guest_identity(key, definition_copy_path(key).read_text())
        for key in query.read_copy_digests()
    }
    return find_name_conflicts(node, theirs, ours, parse_claims(shared.texts()))
