"""Finds the guests that a change concerns, from files and digests, without asking any daemon."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.paths import COPIES
from agent.guest_model.lxc.model import LXC_DIR
from agent.ownership import query
from agent.ownership.keys import (
    CLAIMS,
    SUFFIXES,
    hash_definition,
    make_guest_key,
    select_claims,
)
from agent.ownership.plan import DefinitionsState, is_in_line

# Among the digests of the guests' records, the entry of an HA-managed guest.
HA_PREFIX = "ha:"


def make_ha_digests(managed: Iterable[str]) -> dict[str, str]:
    """Return the entries that show which guests are HA-managed."""
    return {HA_PREFIX + key: "" for key in managed}


def is_managed(key: str, *digests: Mapping[str, str]) -> bool:
    """Return whether any of these digests show a guest as HA-managed."""
    return any(HA_PREFIX + key in each for each in digests)


def select_changed_keys(before: Mapping[str, str], after: Mapping[str, str]) -> set[str] | None:
    """Return the guests whose digests differ; None if a record of all guests has changed. Pure."""
    keys = set()
    for name, _ in before.items() ^ after.items():
        if name.startswith(HA_PREFIX):
            keys.add(name.removeprefix(HA_PREFIX))
        elif name.startswith(CLAIMS.prefix):
            keys.add(name.removeprefix(CLAIMS.prefix).partition("__")[0])
        else:
            return None
    return keys


def select_keys_of_files(paths: Iterable[Path]) -> set[str] | None:
    """Return the guests with these definitions or copies; None if a path may concern any guest."""
    keys = set()
    for path in paths:
        if path.parent == query.LIBVIRT_DEFINITIONS_DIR:
            # libvirt also keeps temporary files and directories here.
            keys |= {make_guest_key("vm", path.stem)} if path.suffix == ".xml" else set()
        elif path.parent == LXC_DIR:
            keys.add(make_guest_key("container", path.name))
        elif path.parent == COPIES and path.suffix in SUFFIXES.values():
            keys.add(path.stem)
        else:
            return None
    return keys


def is_settled(key: str, digests: Mapping[str, str]) -> bool:
    """Return whether a guest's files agree with the digests, so that nothing is to be done."""
    own, guest = local_node_name(), frozenset([key])
    found, copies, noted = query.read_files(guest)
    managed, claims = guest if is_managed(key, digests) else frozenset(), select_claims(
        digests, guest
    )
    defined = query.exclude_ha_container_configs(found, managed)
    return is_in_line(
        DefinitionsState(
            own=own,
            members=(members := frozenset([own, *(each.node for each in claims.values())])),
            online=members,
            definitions={name: hash_definition(text) for name, text in defined.items()},
            copies=copies,
            claims=claims,
            managed=managed,
            noted=noted,
            stored=frozenset(name for name, claim in claims.items() if claim.sealed),
        )
    )
