"""Converts the inventory to the objects that clients expect. Pure.

Clients in Go reject a fraction, or a number where they expect text, so each field keeps its type.
"""

from __future__ import annotations

import math
from typing import Any

from agent.api.guests import GUEST_TYPES
from agent.api.storages.catalogue import describe_kind
from agent.monitoring.inventory.model import (
    Capacity,
    GuestEntry,
    HostUsage,
    Inventory,
    NetworkInterface,
    NodeEntry,
    StorageSummary,
)

Row = dict[str, Any]
# The names for Pacemaker's states. Any other state is an error.
HA_STATES = {
    "started": "started",
    "monitoring": "started",
    "starting": "request_start",
    "stopping": "request_stop",
    "stopped": "stopped",
    "migrating": "migrate",
}
INTERFACE_TYPES = {
    "bridge": "bridge",
    "bond": "bond",
    "vlan": "vlan",
    "": "eth",
    "veth": "eth",
    "ovs-bridge": "OVSBridge",
    "openvswitch": "OVSIntPort",
}


def format_guest(entry: GuestEntry, host: HostUsage | None) -> Row:
    """Return a guest as a node lists it. A container without limits has those of its host."""
    guest, settings, usage = entry.guest, entry.settings, entry.usage
    cores = usage.cores or settings.cores or (host.threads if host else 0)
    memory = usage.memory_limit_bytes or settings.memory_bytes or (host.memory.total if host else 0)
    row: Row = {
        "vmid": guest.number,
        "type": GUEST_TYPES[guest.kind],
        "name": settings.label or guest.name,
        "status": "running" if entry.state == "paused" else entry.state,
        "template": int(settings.template),
        "cpus": math.ceil(cores),
        "maxmem": memory,
        "maxdisk": entry.disk_bytes,
    }
    if settings.tags:
        row["tags"] = ";".join(settings.tags)
    if entry.state != "unknown":
        row |= {
            "cpu": _format_share(usage.busy_cores, cores),
            "mem": usage.memory_used_bytes,
            "disk": usage.disk_used_bytes,
            "uptime": usage.uptime,
            "netin": usage.received_bytes,
            "netout": usage.sent_bytes,
            "diskread": usage.read_bytes,
            "diskwrite": usage.written_bytes,
        }
    return row


def format_guest_resource(entry: GuestEntry, host: HostUsage | None) -> Row:
    """Return a guest as the cluster lists it."""
    row = format_guest(entry, host)
    row["maxcpu"] = row.pop("cpus")
    if entry.ha_state:
        row["hastate"] = HA_STATES.get(entry.ha_state, "error")
    return {"id": f"{row['type']}/{row['vmid']}", "node": entry.guest.node, **row}


def format_guest_status(entry: GuestEntry, host: HostUsage | None) -> Row:
    """Return a guest's current status."""
    row = format_guest(entry, host) | {"ha": {"managed": int(bool(entry.ha_state))}}
    if entry.ha_state:
        row["ha"]["state"] = HA_STATES.get(entry.ha_state, "error")
    if entry.guest.kind == "vm":
        row["qmpstatus"] = entry.state
    if entry.usage.process:
        row["pid"] = entry.usage.process
    return row


def format_node(node: NodeEntry, *, with_usage: bool) -> Row:
    """Return a node as it is listed. One that is online but does not respond is unknown."""
    status = "online" if node.usage else "unknown" if node.online else "offline"
    row: Row = {"id": f"node/{node.name}", "type": "node", "node": node.name, "status": status}
    if node.usage and with_usage:
        host = node.usage.host
        row |= {
            "cpu": _format_share(host.busy_cores, host.threads),
            "maxcpu": host.threads,
            "mem": host.memory.used,
            "maxmem": host.memory.total,
            "disk": host.root.used,
            "maxdisk": host.root.total,
            "uptime": host.uptime,
        }
    return row | {"level": ""}


def format_node_status(host: HostUsage) -> Row:
    """Return a node's hardware and usage."""

    def describe(capacity: Capacity) -> Row:
        free = capacity.total - capacity.used
        return {"total": capacity.total, "used": capacity.used, "free": free}

    root = describe(host.root)
    cpus = {"sockets": host.sockets, "cores": host.cores, "cpus": host.threads}
    return {
        "uptime": host.uptime,
        "kversion": host.kernel,
        "cpu": _format_share(host.busy_cores, host.threads),
        "loadavg": [f"{each:.2f}" for each in host.load],
        "cpuinfo": {"model": host.cpu_model, **cpus},
        "memory": describe(host.memory),
        "swap": describe(host.swap),
        "rootfs": {**root, "avail": root["free"]},
    }


def format_storage(node: str, storage: StorageSummary) -> Row:
    """Return a node's storage as the cluster lists it."""
    space = storage.space if storage.active else None
    api_type, content, shared = describe_kind(storage.name, storage.kind)
    return {
        "id": f"storage/{node}/{storage.name}",
        "type": "storage",
        "node": node,
        "storage": storage.name,
        "plugintype": api_type,
        "content": ",".join(content),
        "shared": int(shared),
        "status": "available" if space else "unknown",
        **({"disk": space.used, "maxdisk": space.total} if space else {}),
    }


def format_cluster_status(inventory: Inventory) -> list[Row]:
    """Return the cluster, unless the node is standalone, and then its nodes."""
    cluster = {
        "type": "cluster",
        "id": "cluster",
        "name": inventory.cluster,
        "quorate": int(inventory.quorate),
        "nodes": len(inventory.nodes),
        "version": 1,
    }
    nodes: list[Row] = [
        {
            "type": "node",
            "id": f"node/{node.name}",
            "name": node.name,
            "nodeid": node.id,
            "online": int(node.online),
            "local": int(node.name == inventory.node),
            "level": "",
            "ip": node.address,
        }
        for node in inventory.nodes
    ]
    return [cluster, *nodes] if inventory.cluster else nodes


def format_interface(interface: NetworkInterface) -> Row:
    """Return a network interface, with its first address of each family."""
    kind = INTERFACE_TYPES.get(interface.kind, "unknown")
    row: Row = {"iface": interface.name, "type": kind, "mtu": str(interface.mtu), "families": []}
    if interface.up:
        row["active"] = 1
    for family, suffix in (("inet", ""), ("inet6", "6")):
        cidr, gateway = (
            next((each for each in texts if (":" in each) == bool(suffix)), "")
            for texts in (interface.addresses, interface.gateways)
        )
        automatic = "auto" if suffix else "dhcp"
        method = automatic if cidr in interface.dynamic else "static" if cidr else "manual"
        address, _, prefix = cidr.partition("/")
        values = {"cidr": cidr, "address": address, "netmask": prefix, "gateway": gateway}
        row |= {f"{key}{suffix}": x for key, x in {"method": method, **values}.items() if x}
        row["families"] += [family] if cidr else []
    if kind == "bridge":
        row["bridge_ports"] = " ".join(interface.ports)
        row["bridge_vlan_aware"] = int(interface.vlan_filtering)
    elif kind == "bond":
        row["slaves"] = " ".join(interface.ports)
    elif kind == "vlan":
        row |= {"vlan-id": str(interface.vlan), "vlan-raw-device": interface.parent}
    return row


def _format_share(busy_cores: float, cores: float) -> float:
    """QEMU's own threads can make a VM use more than its vCPUs."""
    return round(min(busy_cores / cores, 1.0), 4) if cores else 0.0
