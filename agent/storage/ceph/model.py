"""The cluster's records of Ceph, what its monitors report, and the status that users see."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field
from typing import Literal

from agent.cluster.store import registry
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.node.storage import MOUNTS
from agent.storage.model import CephFs, Rbd

POOL = "slipway-cluster"
# A cluster has the second number of monitors once it has as many servers.
MONITOR_COUNT, LARGE_MONITOR_COUNT = 3, 5
# The previous release uses only one pool and three monitors while a member publishes less.
REVISION = 1
# The name of the monitor on the quorum device's host. No node can have it.
EXTERNAL_MONITOR = "quorum_device"
# /etc/hosts maps these names to the monitors, so that guests' definitions hold no addresses.
MONITOR_HOSTS = tuple(f"slipway-ceph-{number + 1}" for number in range(MONITOR_COUNT))
GUEST_STORAGE = Rbd(monitors=MONITOR_HOSTS, pool=POOL, username="slipway-guests")
FILE_SYSTEM, FILE_STORAGE_NAME = "slipway-files", "cephfs"
FILE_STORAGE = CephFs(monitors=MONITOR_HOSTS, file_system=FILE_SYSTEM, username=FILE_SYSTEM)
FILE_FOLDER = f"{MOUNTS / FILE_STORAGE_NAME}"
STATUS_HINT = "See: slipway ceph status"
DEFAULT_NETWORK = "Corosync's link 0"


def is_own_storage(storage: object) -> bool:
    """Return whether a storage is in the cluster's own Ceph."""
    return isinstance(storage, Rbd | CephFs) and storage.monitors == MONITOR_HOSTS


class CephCluster(LenientModel):
    """What all members share. The monitors' key is not in the CIB.

    Attributes:
        founder: The node that generated the monitors' key.
        network: The network of Ceph's traffic; empty for Corosync's link 0.
        monitors: The address of each monitor, by node or EXTERNAL_MONITOR.
        external: The address of EXTERNAL_MONITOR, until it has been removed from Ceph.
        is_formed: The monitors have had quorum, so a new one must copy their state.
        is_ready: The pool and the storage have been created.
        retiring: The UUIDs of the disks that are drained and then removed.
        held: The nodes in maintenance, for which Slipway has set Ceph's flag `noout`.
        absent: The time since which each monitor has been down outside a maintenance.
    """

    fsid: str
    founder: str
    network: str = ""
    monitors: dict[str, str]
    external: str = ""
    copies: int
    is_formed: bool = False
    is_ready: bool = False
    retiring: tuple[str, ...] = ()
    held: tuple[str, ...] = ()
    absent: dict[str, int] = {}


class CephSettings(LenientModel):
    """What the administrator has asked for.

    Attributes:
        monitors: The nodes that run one; empty if Slipway chooses them.
        network, moved: The network to which Ceph is moving, and the members that use it already.
        key: The digest of the monitors' key, once it has been rotated.
    """

    schema_version: Literal[1] = 1
    monitors: tuple[str, ...] = ()
    cephfs: bool = False
    network: str = ""
    moved: tuple[str, ...] = ()
    key: str = ""


class CephNode(LenientModel):
    """What a member publishes about itself. A server has Ceph's packages; `memory` is in GiB.

    `other_addresses` are its next one in a move to another network, and its previous ones, by
    which Ceph knows the guests that have run since.
    """

    address: str
    is_server: bool = False
    memory: int = 0
    disks: tuple[str, ...] = ()
    reserved_bytes: int = 0
    other_addresses: tuple[str, ...] = ()
    revision: int = 0

    @property
    def addresses(self) -> tuple[str, ...]:
        """Those from which it may connect."""
        return self.address, *self.other_addresses


CLUSTER = registry.CEPH_CLUSTER.with_codec(
    CephCluster.model_validate_json, CephCluster.model_dump_json
)
NODES = registry.CEPH_NODES.with_codec(CephNode.model_validate_json, CephNode.model_dump_json)
SETTINGS = registry.CEPH_SETTINGS.with_codec(
    CephSettings.model_validate_json, CephSettings.model_dump_json
)


@dataclass(frozen=True)
class Members:
    """The members' Corosync addresses, which of them are online, and the cluster's records."""

    own: str
    links: Mapping[str, tuple[str, ...]]
    online: frozenset[str]
    texts: Mapping[str, str] = field(repr=False)

    @property
    def cluster(self) -> CephCluster | None:
        """Ceph's record; None until it is set up."""
        return CLUSTER.read(self.texts)

    @property
    def settings(self) -> CephSettings:
        """What the administrator has asked for."""
        return SETTINGS.read(self.texts) or CephSettings()

    def require_cluster(self) -> CephCluster:
        """Return Ceph's record. Raises SlipwayError until it is set up."""
        if (cluster := self.cluster) is None:
            raise SlipwayError(
                "Ceph is not set up in this cluster",
                hint="See: slipway ceph init --help",
                code=ErrorCode.NOT_FOUND,
            )
        return cluster

    @property
    def nodes(self) -> dict[str, CephNode]:
        """The records of the current members."""
        return {name: x for name, x in NODES.read_all(self.texts).items() if name in self.links}

    @property
    def in_maintenance(self) -> list[str]:
        """The members that may be stopped at any time."""
        return sorted(set(registry.MAINTENANCE.list_keys(self.texts)) & self.links.keys())

    def list_online_servers(self) -> list[str]:
        """Return the online servers by name. The first one coordinates."""
        return sorted(name for name, x in self.nodes.items() if x.is_server and name in self.online)

    def list_addresses(self, node: str) -> list[str]:
        """Return all addresses from which a member may connect to Ceph."""
        published = NODES[node].read(self.texts)
        return sorted({*self.links.get(node, ()), *(published.addresses if published else ())})

    def select_blocked(self, addresses: Set[str]) -> tuple[str, ...]:
        """Return the members that have one of the blocklist's addresses."""
        return tuple(x for x in self.links if not addresses.isdisjoint(self.list_addresses(x)))


class Osd(LenientModel):
    """A disk, as Ceph knows it.

    Attributes:
        node: Empty until its daemon has started once.
        is_in: Ceph places data on it.
        size_bytes, memory_bytes: 0 if it is unknown. The latter is `osd_memory_target`.
        device_class: Such as "ssd" or "hdd"; empty until its daemon has started once.
        address: That of its last start.
        latency_ms: The time that its disk has recently taken for a write.
    """

    id: int
    uuid: str
    node: str = ""
    device: str = ""
    is_up: bool = False
    is_in: bool = False
    has_run: bool = False
    is_retiring: bool = False
    size_bytes: int = 0
    used_bytes: int = 0
    device_class: str = ""
    address: str = ""
    latency_ms: int | None = None
    memory_bytes: int = 0

    @property
    def name(self) -> str:
        """Its name in Ceph's messages and commands."""
        return f"osd.{self.id}"


class CephPool(LenientModel):
    """A pool for guests' disks. Without a device class, it uses all disks."""

    name: str
    storage: str
    device_class: str = ""
    used_bytes: int = 0
    available_bytes: int = 0

    def select_disks(self, osds: Iterable[Osd]) -> list[Osd]:
        """Return the disks that it may use."""
        return [each for each in osds if self.device_class in ("", each.device_class)]


class PlacementGroup(LenientModel):
    """A part of the data, as its primary OSD last reported it.

    Attributes:
        state: Words joined by "+", such as "active+undersized+degraded".
        acting: The OSDs that served it at the time of the report.
        unfound: The number of objects whose current version no running OSD has.
    """

    state: str
    acting: tuple[int, ...] = ()
    unfound: int = 0


class Monitor(LenientModel):
    """A monitor. Its name is that of its node, or EXTERNAL_MONITOR."""

    name: str
    address: str
    in_quorum: bool


class CephProblem(LenientModel):
    """A problem and its remedy. `name` is stable, such as Ceph's code OSD_DOWN."""

    name: str
    level: Literal["info", "warning", "critical"]
    what: str
    todo: str = ""


class CephStatus(LenientModel):
    """The state of the cluster's Ceph.

    Attributes:
        state: "forming" lasts from the first disk until the storage exists.
        health: The worst level of the problems; "ok" if there is none above "info".
        used_bytes, available_bytes: The guests' data in the storage `cluster`, counted once.
        recovering_percent: The part of the copies that is missing or in the wrong place.
        blocked: The fenced members that may not use Ceph.
        reserved_bytes: The RAM of Ceph's daemons, by node.
        profile: "fast" while the heartbeats are shorter than Ceph's own.
    """

    state: Literal["absent", "forming", "ready"] = "absent"
    health: Literal["ok", "warning", "critical"] = "ok"
    fsid: str = ""
    network: str = ""
    copies: int = 0
    used_bytes: int = 0
    available_bytes: int = 0
    recovering_percent: float = 0
    monitors: tuple[Monitor, ...] = ()
    disks: tuple[Osd, ...] = ()
    blocked: tuple[str, ...] = ()
    reserved_bytes: dict[str, int] = {}
    problems: tuple[CephProblem, ...] = ()
    pools: tuple[CephPool, ...] = ()
    profile: str = ""
    version: str = ""
    cephfs: bool = False
