"""The query with which a member reports what it offers, and what its active guests need."""

from __future__ import annotations

import importlib
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from xml.etree.ElementTree import tostring

from agent.access.references import read_definition
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.host import read_ram_bytes
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.features import RECENT_USAGE
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import list_vm_disks
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.guests.vm.migration.query import find_live_ties
from agent.ha.memory import parse_memory
from agent.ha.query import read_storage_kinds
from agent.network.guest_networks.needs import NetworkNeed, NodeNetworks, list_network_needs
from agent.network.guest_networks.operations import read_node_networks
from agent.node import hypervisor
from agent.node.guest_lock import list_holders
from agent.node.storage import StorageKind
from agent.ownership.keys import SUFFIXES, parse_guest_key
from agent.ownership.query import read_active_guests
from agent.storage.sources import is_stored_on
from agent.storage.states import read_storage_states


class GuestLoad(LenientModel):
    """An active guest.

    Attributes:
        memory: The bytes that a VM has, or that a container has used recently.
        fixed: Why it cannot migrate live without copying disks; empty if it can.
        cpu: The <cpu> element of a VM as it runs.
    """

    memory: int
    busy_cores: float = 0
    fixed: str = ""
    storages: tuple[str, ...] = ()
    networks: tuple[NetworkNeed, ...] = ()
    mappings: tuple[str, ...] = ()
    cpu: str = ""


class NodeLoad(LenientModel):
    """A member.

    Attributes:
        processor: It is equal on nodes whose CPUs have the same model.
        storages: The active ones.
        work: The operations that have locked guests.
    """

    memory: int
    cores: int
    processor: str = ""
    storages: frozenset[str] = frozenset()
    networks: NodeNetworks = NodeNetworks()
    guests: dict[str, GuestLoad] = {}
    work: frozenset[str] = frozenset()


def read_recent_usage(key: str) -> tuple[float, int]:
    """Return the busy cores and the used bytes of a guest of this node."""
    read = importlib.import_module(RECENT_USAGE).read_recent_usage
    usage: tuple[float, int] = read(key, read_definition(key) or "")
    return usage


@operation("guest.load", role=Role.VIEWER, changes=False)
def read_node_load(_request: Request) -> NodeLoad:
    """Return what this node offers to guests, and what its active guests need."""
    kinds, holders, guests = read_storage_kinds(), list_holders(), {}
    for key, runs in read_active_guests(SUFFIXES).items():
        name = parse_guest_key(key)[1]
        state = (
            "it is in use by another command" if name in holders else "it is paused" * (not runs)
        )
        # The guest may have stopped meanwhile.
        with suppress(SlipwayError):
            guests[key] = _read_guest(key, state, kinds)
    traits = re.findall(r"(?m)^(?:vendor_id|cpu family|model)\t+: (.*)", _read_first_cpu())
    return NodeLoad(
        memory=read_ram_bytes(),
        cores=os.cpu_count() or 1,
        processor=" ".join(traits),
        storages=frozenset(name for name, is_active in read_storage_states().items() if is_active),
        networks=read_node_networks(Request()),
        guests=guests,
        work=frozenset(name for name, _ in holders.values()),
    )


def _read_first_cpu() -> str:
    return Path("/proc/cpuinfo").read_text().partition("\n\n")[0]


def _read_guest(key: str, state: str, kinds: Mapping[str, StorageKind]) -> GuestLoad:
    (kind, name), (busy_cores, used) = parse_guest_key(key), read_recent_usage(key)
    text = (hypervisor.read_definition(name) if kind == "vm" else read_definition(key)) or ""
    vm = Vm(text) if kind == "vm" else None
    parts = (vm or ContainerConfig(text)).parts
    sources = [part.source for part in parts if part.source]
    tie = next(_find_ties(name, vm, kinds), "") if vm else "a container would be restarted"
    return GuestLoad(
        memory=used if used and not vm else parse_memory(key, text),
        busy_cores=busy_cores,
        fixed=tie or state,
        storages=tuple(x for x in kinds if any(is_stored_on(x, kinds[x], y) for y in sources)),
        networks=list_network_needs(key, text),
        mappings=tuple(part.name for part in parts if part.kind is DeviceKind.MAPPING),
        cpu="".join(tostring(x, "unicode") for x in vm.root.iterfind("cpu")) if vm else "",
    )


def _find_ties(name: str, vm: Vm, kinds: Mapping[str, StorageKind]) -> Iterator[str]:
    yield from find_live_ties(name, vm, kinds)
    disks = list_vm_disks(vm.xml, kinds)
    yield from (f"its disk {x.target} is local" for x in disks if x.disk and not x.shared)
