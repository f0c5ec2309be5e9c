"""Finds guests by their identity; see agent.guest_model.identity."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import CommandFailed, CommandTimeout
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import InvalidDefinitionError
from agent.guest_model.identity import read_identity
from agent.guest_model.vm import Vm
from agent.ownership import query
from agent.ownership.keys import GuestKind, definition_copy_path, parse_claims, parse_guest_key
from agent.ownership.owner import list_members
from agent.ownership.sealing import DefinitionCipher


@dataclass(frozen=True)
class GuestId:
    """A guest under one of its names. `identity` is empty if it is not known."""

    key: str
    identity: str = ""

    @property
    def kind(self) -> GuestKind:
        """Whether it is a VM or a container."""
        return parse_guest_key(self.key)[0]

    @property
    def name(self) -> str:
        """The guest's name."""
        return parse_guest_key(self.key)[1]


def parse_identity(key: str, definition: str) -> str:
    """Return the identity in a definition; empty if it is damaged. `key` may be a kind. Pure."""
    with suppress(InvalidDefinitionError):
        is_vm = parse_guest_key(key)[0] == "vm"
        return read_identity(Vm(definition) if is_vm else ContainerConfig(definition))
    return ""


def identify(key: str) -> GuestId:
    """Return a guest with its identity, from its definition or this node's copy of that."""
    copy = definition_copy_path(key)
    is_managed = key in query.list_ha_markers()
    text = None if is_managed and copy.exists() else query.read_local_definition(key)
    with suppress(FileNotFoundError):
        return GuestId(key, parse_identity(key, text or copy.read_text()))
    return GuestId(key)


def read_own_definitions() -> dict[str, str]:
    """Return the definitions of this node's guests, with the HA-managed ones, by key."""
    copies = {key: definition_copy_path(key) for key in query.list_ha_markers()}
    managed = {key: path.read_text() for key, path in copies.items() if path.exists()}
    return query.read_local_definitions() | managed


def read_all_definitions() -> dict[str, str]:
    """Return the definitions of all guests by key; only this node's while Pacemaker is down."""
    claims, cipher = {}, DefinitionCipher()
    with suppress(CommandFailed, CommandTimeout):
        claims = parse_claims(Cib().texts()) if local_daemons.is_cluster_configured() else {}
    # The guests of a removed member are lost.
    members = list_members() if claims else set()
    live = ((key, claim) for key, claim in claims.items() if claim.node in members)
    known = {key: query.read_known_definition(key, claim, cipher) for key, claim in live}
    return read_own_definitions() | {key: text for key, text in known.items() if text}


def find_guests(*identities: str) -> dict[str, str]:
    """Return the key of each existing guest that has one of the identities, by identity."""
    wanted = set(filter(None, identities))
    definitions = read_all_definitions() if wanted else {}
    # Parsing is slower than a search for one text.
    word = min(wanted).partition("@")[0] if len(wanted) == 1 else ""
    found = {parse_identity(key, x): key for key, x in definitions.items() if word in x.lower()}
    return {identity: found[identity] for identity in wanted & found.keys()}
