"""Summarizes guests' definitions. Parsing is slow, so summaries are cached by digest."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress

from pydantic import TypeAdapter

from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disks import list_disks
from agent.guest_model.hardware import read_hardware
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import nics
from agent.guest_model.metadata import GuestMetadata, read_metadata
from agent.guest_model.spellings import read_label
from agent.guest_model.vm import Vm
from agent.monitoring.inventory.model import GuestSettings
from agent.monitoring.inventory.runtime import Memo
from agent.ownership.keys import OwnershipClaim, hash_definition, parse_guest_key
from agent.ownership.query import read_known_definition
from agent.ownership.sealing import DefinitionCipher

_SUMMARIES = TypeAdapter(dict[str, GuestSettings])
# A node reads its own guests for other members, and all guests for itself.
_LOCAL, _CLAIMED = Memo("local-settings", _SUMMARIES), Memo("claimed-settings", _SUMMARIES)


def summarize_definition(key: str, text: str) -> GuestSettings:
    """Return a definition's summary. A damaged part is left out. Pure."""
    kind, name = parse_guest_key(key)
    try:
        found = Vm(text) if kind == "vm" else ContainerConfig(text)
        summary = _summarize_vm(found) if isinstance(found, Vm) else _summarize_container(found)
        label = read_label(found, name)
        return summary if label == name else summary.model_copy(update={"label": label})
    except (SlipwayError, ValueError):
        return GuestSettings()


def _summarize_vm(vm: Vm) -> GuestSettings:
    hardware, metadata, disks = read_hardware(vm), _read_intact_metadata(vm), list_disks(vm)
    return GuestSettings(
        cores=hardware.cores,
        memory_bytes=hardware.memory_bytes,
        tags=metadata.tags,
        template=metadata.template,
        disk=disks[0].source if disks else None,
    )


def _summarize_container(config: ContainerConfig) -> GuestSettings:
    limits, metadata = lxc.parse_settings(config.values), _read_intact_metadata(config)
    return GuestSettings(
        cores=limits.cores,
        memory_bytes=limits.memory_bytes,
        tags=metadata.tags,
        template=metadata.template,
        nics=tuple(nic.name for nic in nics.parse_nics(config).values()),
    )


def _read_intact_metadata(definition: Vm | ContainerConfig) -> GuestMetadata:
    with suppress(SlipwayError):
        return read_metadata(definition)
    return GuestMetadata()


def summarize_local(definitions: Mapping[str, str]) -> dict[str, GuestSettings]:
    """Summarize all of this node's definitions, by key."""
    digests = {key: hash_definition(text) for key, text in definitions.items()}
    known = _LOCAL.read()
    found = {
        key: known.get(digest) or summarize_definition(key, definitions[key])
        for key, digest in digests.items()
    }
    _remember(_LOCAL, known, ((digests[key], each) for key, each in found.items()))
    return found


def summarize_claimed(claims: Mapping[str, OwnershipClaim]) -> dict[str, GuestSettings]:
    """Summarize the definitions of the whole cluster, by key, without asking their owners."""
    known, cipher = _CLAIMED.read(), DefinitionCipher()
    found, digests = {}, {}
    for key, claim in claims.items():
        if claim.digests[0] in known:
            found[key], digests[key] = known[claim.digests[0]], claim.digests[0]
        elif text := read_known_definition(key, claim, cipher):
            # A copy may be older than its claim.
            found[key], digests[key] = summarize_definition(key, text), hash_definition(text)
    _remember(_CLAIMED, known, ((digests[key], each) for key, each in found.items()))
    return found


def _remember(
    memo: Memo[GuestSettings],
    known: Mapping[str, GuestSettings],
    current: Iterable[tuple[str, GuestSettings]],
) -> None:
    if (summaries := dict(current)).keys() != known.keys():
        memo.write(summaries)
