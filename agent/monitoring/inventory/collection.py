"""Collects the inventory from the cluster store and from every member that is online."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.corosync_conf import CorosyncConf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError, TransientError
from agent.core.operation import Request
from agent.core.process import run
from agent.guests.numbers import table
from agent.guests.numbers.model import NumberedGuest
from agent.ha.model import parse_ha_resources
from agent.monitoring.background import Reading
from agent.monitoring.inventory import settings
from agent.monitoring.inventory.model import (
    GuestEntry,
    GuestSettings,
    GuestState,
    GuestUsage,
    Inventory,
    NodeEntry,
    NodeUsage,
)
from agent.monitoring.inventory.node import network
from agent.monitoring.inventory.node.operations import (
    GuestRequest,
    invalidate_inventory,
    read_guest_usage,
    read_node_usage,
)
from agent.monitoring.inventory.node.usage import read_owned_definitions
from agent.runtime.dispatch import router

# Clients of the REST API wait for five seconds.
COLLECTION_SECONDS, INVALIDATION_SECONDS = 3.8, 2.0


def collect_inventory(cluster: ClusterSnapshot) -> Inventory:
    """Read the whole cluster. Raises SlipwayError, OSError."""
    deadline, own = time.monotonic() + COLLECTION_SECONDS, local_node_name()
    conf = corosync_conf.read_corosync_conf()
    online, quorate = read_membership(conf)
    readings = {
        node: Reading(
            partial(router.call, read_node_usage, Request(), node), deadline - time.monotonic()
        )
        for node in online
    }
    guests: tuple[NumberedGuest, ...] | None = None
    summaries: Mapping[str, GuestSettings] = {}
    ha_states: Mapping[str, str] = {}
    with suppress(CommandFailed, CommandTimeout):
        seen = table.read_numbered_snapshot(cluster)
        if seen.claims is None:
            summaries = settings.summarize_local(read_owned_definitions())
        else:
            summaries, ha_states = settings.summarize_claimed(seen.claims), _read_ha_states(cluster)
        guests = table.list_numbered_guests(seen)
    usage = {node: found for node, reading in readings.items() if (found := reading.wait())}
    if conf:
        members = [(node.name, node.nodeid, node.addresses[0]) for node in conf.nodes]
    else:
        members = [(own, 0, _find_own_address())]
    nodes = tuple(
        NodeEntry(
            name=name, id=number, address=address, online=name in online, usage=usage.get(name)
        )
        for name, number, address in sorted(members)
    )
    return Inventory(
        node=own,
        cluster=conf.cluster_name if conf else "",
        quorate=quorate,
        nodes=nodes,
        guests=None if guests is None else describe_guests(guests, summaries, usage, ha_states),
    )


def collect_guest(guest: NumberedGuest, cluster: ClusterSnapshot) -> GuestState:
    """Read one guest. Raises SlipwayError, also if its node does not respond in time."""
    deadline, conf = time.monotonic() + COLLECTION_SECONDS, corosync_conf.read_corosync_conf()
    request = GuestRequest(kind=guest.kind, name=guest.name)
    if guest.node not in read_membership(conf)[0]:
        raise TransientError(f"node {guest.node} is offline", hint="See: slipway cluster status")
    ask = partial(router.call, read_guest_usage, request, guest.node)
    reading = Reading(ask, deadline - time.monotonic())
    ha_states = _read_ha_states(cluster, guest.key) if conf else {}
    if (found := reading.wait()) is None:
        raise reading.error or TransientError(f"node {guest.node} does not respond in time")
    usage = {guest.node: found.node}
    (entry,) = describe_guests([guest], {guest.key: found.settings}, usage, ha_states)
    return GuestState(entry=entry, host=found.node.host)


def describe_guests(
    guests: Iterable[NumberedGuest],
    summaries: Mapping[str, GuestSettings],
    usage: Mapping[str, NodeUsage],
    ha_states: Mapping[str, str],
) -> tuple[GuestEntry, ...]:
    """Combine what is known about each guest. `usage` is by node, and the others by key. Pure."""
    # A claim follows only some seconds after libvirt has migrated its VM.
    anywhere = {key: x for node in usage.values() for key, x in node.active.items() if not x.paused}
    entries = []
    for guest in guests:
        node = usage.get(guest.node)
        active = anywhere.get(guest.key) or (node.active.get(guest.key) if node else None)
        entry = GuestEntry(
            guest=guest,
            state=(
                ("paused" if active.paused else "running")
                if active
                else "stopped" if node else "unknown"
            ),
            settings=summaries.get(guest.key) or GuestSettings(),
            usage=active or GuestUsage(),
            disk_bytes=node.disk_bytes.get(guest.key, 0) if node else 0,
            ha_state=ha_states.get(guest.key, ""),
        )
        entries.append(entry)
    return tuple(entries)


def _read_ha_states(cluster: ClusterSnapshot, only: str = "") -> dict[str, str]:
    """Return Pacemaker's state of each HA-managed guest, or of one, by key. Raises SlipwayError."""
    managed = parse_ha_resources(cluster.configuration)
    resources = {key: each for key, each in managed.items() if only in ("", key)}
    states = {x.id: x.state for x in crm_mon.parse_resources(cluster.status)} if resources else {}
    return {key: states.get(resource.id, "unknown") for key, resource in resources.items()}


def invalidate_everywhere() -> None:
    """Make every member that responds collect the inventory again. Raises SlipwayError."""
    invalidate_inventory(Request())
    others = read_membership(corosync_conf.read_corosync_conf())[0] - {local_node_name()}
    call = partial(router.call, invalidate_inventory, Request())
    for reading in [Reading(partial(call, node), INVALIDATION_SECONDS) for node in others]:
        reading.wait()


def read_membership(conf: CorosyncConf | None) -> tuple[set[str], bool]:
    """Return the reachable members, and whether they have quorum. Corosync responds at once."""
    if conf is None:
        return {local_node_name()}, True
    result = run(["corosync-quorumtool", "-s"], check=False, timeout=30)
    ids = {words[0] for line in result.stdout.splitlines() if (words := line.split())}
    online = {node.name for node in conf.nodes if str(node.nodeid) in ids}
    return online | {local_node_name()}, result.status == 0


def _find_own_address() -> str:
    """Prefer the interface with the default route."""
    with suppress(SlipwayError):
        for interface in sorted(network.read_interfaces(), key=lambda each: not each.gateways):
            if interface.addresses:
                return interface.addresses[0].partition("/")[0]
    return ""
