"""Combines the readings of this node and its guests."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from pydantic import TypeAdapter

from agent.core.operation import Request
from agent.monitoring.background import Reading
from agent.monitoring.cache import read_cached, read_change_mark
from agent.monitoring.inventory import settings
from agent.monitoring.inventory.model import (
    Capacity,
    GuestSettings,
    GuestUsage,
    HostUsage,
    NodeUsage,
    StorageSummary,
)
from agent.monitoring.inventory.node import containers, cpu, host, vms
from agent.node import hypervisor
from agent.node.stack import find_missing_role
from agent.ownership import query as definitions
from agent.ownership.keys import definition_copy_path, make_guest_key, parse_guest_key
from agent.storage.management.operations import list_storage_states
from agent.storage.usage import StorageUsage, storage_usage

# The time for the readings that wait for a storage server if that is down.
STORAGE_SECONDS = 2.0
HOST_COUNTER = "host"
_COUNTERS, _STORAGES = TypeAdapter(NodeUsage), TypeAdapter(tuple[StorageUsage, ...])


def read_node_usage() -> NodeUsage:
    """Read this node with all its guests and storages. Raises SlipwayError, OSError."""
    if find_missing_role("guest.list"):
        return NodeUsage(host=_read_host(cpu.measure_rates({HOST_COUNTER: host.read_busy_seconds})))
    spaces = Reading(read_storages, STORAGE_SECONDS)
    texts = read_owned_definitions()
    usage = read_guest_usage(texts, settings.summarize_local(texts))
    if (measured := spaces.wait()) is None:
        states = list_storage_states(Request())
        storages = [StorageSummary(name=x.name, kind=x.kind, active=x.in_use) for x in states]
    else:
        storages = [
            StorageSummary(
                name=each.name,
                kind=each.kind,
                active=each.in_use,
                space=Capacity(total=each.capacity_bytes, used=each.used_bytes),
            )
            for each in measured
        ]
    return usage.model_copy(update={"storages": tuple(storages)})


def read_storages() -> tuple[StorageUsage, ...]:
    """Return a recent reading of this node's storages. Raises SlipwayError, OSError."""
    return read_cached("storages", _STORAGES, storage_usage, read_change_mark())


def read_owned_definitions(only: str = "") -> dict[str, str]:
    """Return this node's definitions by key, or only one. An HA-managed guest's is its copy."""
    if only:
        found = {only: text} if (text := definitions.read_local_definition(only)) else {}
        # The marker follows a guest only some seconds after Pacemaker has moved it.
        managed = definitions.list_ha_markers() & {only} if found else frozenset([only])
    else:
        found, managed = definitions.read_local_definitions(), definitions.list_ha_markers()
    for key in managed:
        with suppress(FileNotFoundError):
            found[key] = definition_copy_path(key).read_text()
    return found


def read_guest_usage(
    texts: Mapping[str, str], summaries: Mapping[str, GuestSettings], only: str = ""
) -> NodeUsage:
    """Read the host, and all active guests or only the one with this key.

    `texts` and `summaries` are the definitions of the guests whose disks are measured. Only the
    counters can be from the cache; which guests are active is always read.
    """
    active = _read_active_guests(only)
    # What this reading has found stays, even if a later disk makes it hang.
    sizes: dict[str, int] = {}
    used: dict[str, int] = {}
    disks = Reading(partial(_measure_disks, texts, summaries, active, sizes, used), STORAGE_SECONDS)
    read, mark = partial(_read_counters, active, summaries), (
        read_change_mark(),
        sorted(active.items()),
    )
    found = read() if only else read_cached("counters", _COUNTERS, read, mark)
    disks.wait()
    measured = {
        key: found.active[key].model_copy(update={"disk_used_bytes": size})
        for key, size in dict(used).items()
    }
    return NodeUsage(host=found.host, active=found.active | measured, disk_bytes=dict(sizes))


def _read_counters(
    active: Mapping[str, GuestUsage], summaries: Mapping[str, GuestSettings]
) -> NodeUsage:
    names = [name for kind, name in map(parse_guest_key, active) if kind == "vm"]
    statistics = Reading(partial(hypervisor.read_vm_statistics, names), STORAGE_SECONDS)
    counters = {_name_counter(key, x): _make_counter(key, x) for key, x in active.items()}
    rates = cpu.measure_rates({HOST_COUNTER: host.read_busy_seconds, **counters})
    by_name, found = statistics.wait() or {}, {}
    for key, guest in active.items():
        kind, name = parse_guest_key(key)
        values: dict[str, float] = {"busy_cores": rates.get(_name_counter(key, guest), 0)}
        with suppress(OSError):
            values["uptime"] = int(host.read_uptime() - host.read_process_start(guest.process))
        if kind == "vm":
            values |= vms.parse_statistics(by_name.get(name, {}))
        else:
            nics = summaries[key].nics if key in summaries else ()
            values |= containers.read_container_counters(guest.process, nics)
        found[key] = guest.model_copy(update=values)
    return NodeUsage(host=_read_host(rates), active=found)


def _read_host(rates: Mapping[str, float]) -> HostUsage:
    return host.read_host().model_copy(update={"busy_cores": rates.get(HOST_COUNTER, 0)})


def _read_active_guests(only: str) -> dict[str, GuestUsage]:
    found: dict[str, GuestUsage] = {}
    if not only or parse_guest_key(only)[0] == "vm":
        found |= {make_guest_key("vm", name): x for name, x in vms.read_active_vms().items()}
    if not only or parse_guest_key(only)[0] == "container":
        running = containers.read_active_containers()
        found |= {make_guest_key("container", name): x for name, x in running.items()}
    return {key: usage for key, usage in found.items() if only in ("", key)}


def _measure_disks(
    definitions: Mapping[str, str],
    summaries: Mapping[str, GuestSettings],
    active: Mapping[str, GuestUsage],
    sizes: dict[str, int],
    used: dict[str, int],
) -> None:
    pools = hypervisor.read_directory_pools()
    for key, text in definitions.items():
        kind, name = parse_guest_key(key)
        if disk := summaries[key].disk:
            sizes[key] = vms.read_disk_size(disk, pools)
        elif kind == "container":
            sizes[key] = containers.read_disk_size(name, text)
            if key in active:
                used[key] = containers.read_disk_usage(active[key].process, sizes[key])


def _name_counter(key: str, guest: GuestUsage) -> str:
    return f"{key} {guest.process}"


def _make_counter(key: str, guest: GuestUsage) -> Callable[[], float]:
    is_vm = parse_guest_key(key)[0] == "vm"
    return partial(
        host.read_process_seconds if is_vm else containers.read_cpu_seconds, guest.process
    )
