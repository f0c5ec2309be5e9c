"""The parts of the inventory. Sizes and counters are in bytes, and times in seconds."""

from __future__ import annotations

from typing import Literal

from agent.core.model import LenientModel
from agent.guests.numbers.model import NumberedGuest
from agent.storage.sources import DeviceSource


class GuestSettings(LenientModel):
    """What a guest's definition says. A limit is 0 if there is none.

    Attributes:
        disk: A VM's first disk.
        nics: The names that a container's NICs have inside it.
        label: The name that clients of the REST API see, if it is not the guest's own.
    """

    cores: float = 0
    memory_bytes: int = 0
    tags: tuple[str, ...] = ()
    template: bool = False
    disk: DeviceSource | None = None
    nics: tuple[str, ...] = ()
    label: str = ""


class GuestUsage(LenientModel):
    """An active guest's usage. Counters begin at its start. An unavailable value is 0.

    Attributes:
        process: The ID of QEMU's process, or of the container's init.
        busy_cores: The CPU time per second, since the previous reading.
        cores, memory_limit_bytes: What a VM has now, whatever its definition says.
        disk_used_bytes: The data in a container's root file system.
        received_bytes, sent_bytes: The network traffic, as the guest sees it.
    """

    paused: bool = False
    process: int = 0
    uptime: int = 0
    busy_cores: float = 0
    cores: int = 0
    memory_used_bytes: int = 0
    memory_limit_bytes: int = 0
    disk_used_bytes: int = 0
    read_bytes: int = 0
    written_bytes: int = 0
    received_bytes: int = 0
    sent_bytes: int = 0


class Capacity(LenientModel):
    """The size of some memory or disk space, and how much of it is used."""

    total: int = 0
    used: int = 0


class HostUsage(LenientModel):
    """A node's hardware and its usage. `threads` counts the CPUs that Linux sees."""

    uptime: int
    kernel: str
    cpu_model: str
    sockets: int
    cores: int
    threads: int
    busy_cores: float = 0
    load: tuple[float, float, float]
    memory: Capacity
    swap: Capacity
    root: Capacity


class StorageSummary(LenientModel):
    """A storage of one node. `space` is None if its server did not respond in time."""

    name: str
    kind: str
    active: bool
    space: Capacity | None = None


class NodeUsage(LenientModel):
    """One node's reading.

    Attributes:
        active: The guests that are running or paused, by key.
        disk_bytes: The size of each guest's first disk where it is known, by key.
    """

    host: HostUsage
    active: dict[str, GuestUsage] = {}
    disk_bytes: dict[str, int] = {}
    storages: tuple[StorageSummary, ...] = ()


class NetworkInterface(LenientModel):
    """An interface of a node.

    Attributes:
        kind: The kernel's name for it, such as "bridge"; empty for a NIC. A bridge of Open
            vSwitch is "ovs-bridge".
        addresses: Its global addresses with their prefixes, and those of them that are `dynamic`.
        gateways: The default routes through it.
        ports: The interfaces of a bridge or bond, without those of guests.
        parent, vlan: The interface below a VLAN, and the VLAN's ID.
    """

    name: str
    kind: str
    up: bool
    mtu: int
    addresses: tuple[str, ...] = ()
    dynamic: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()
    ports: tuple[str, ...] = ()
    vlan_filtering: bool = False
    parent: str = ""
    vlan: int = 0


class NodeEntry(LenientModel):
    """A member. `usage` is None if it is offline or did not respond. `id` is 0 outside clusters."""

    name: str
    id: int
    address: str
    online: bool
    usage: NodeUsage | None = None


class GuestEntry(LenientModel):
    """A guest of the cluster.

    Attributes:
        state: It is unknown if the guest's node did not respond.
        disk_bytes: The size of its first disk; 0 if that is unknown.
        ha_state: Pacemaker's name for its state; empty unless it is HA-managed.
    """

    guest: NumberedGuest
    state: Literal["running", "paused", "stopped", "unknown"]
    settings: GuestSettings
    usage: GuestUsage = GuestUsage()
    disk_bytes: int = 0
    ha_state: str = ""


class GuestState(LenientModel):
    """One guest, and the node that has it."""

    entry: GuestEntry
    host: HostUsage


class Inventory(LenientModel):
    """The cluster as one node sees it.

    Attributes:
        node: The node that has collected it.
        cluster: The cluster's name; empty on a standalone node.
        guests: None if the cluster store is unreachable, so that the guests are not known.
    """

    node: str
    cluster: str
    quorate: bool
    nodes: tuple[NodeEntry, ...]
    guests: tuple[GuestEntry, ...] | None
