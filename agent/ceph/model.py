"""The table [ceph] of the cluster's configuration, Ceph's state, and the names that never change."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.core.field_types import Network, NodeName, parse_address
from agent.core.model import LenientModel, Model
from agent.core.operation import Secret

# Each GPT partition of this type becomes an OSD. Its first and last MiB must be zeroed.
PARTITION_TYPE = "5b1f0c7e-6a3d-4e92-9c58-ce9d05d15c01"
PARTITION_NAME = "slipway-ceph"
MIN_DISK_BYTES = 4 << 30
PACKAGES = ("ceph-mon", "ceph-mgr", "ceph-osd")
# The storage that every member gets, its Ceph pool, and the Ceph client that guests use.
STORAGE = "cluster"
POOL = "guests"
CLIENT = "slipway"
MONITOR_COUNT = 3
# The name of the third monitor of a two-node cluster. No node can have it.
EXTERNAL_MONITOR = "quorum_device"
# The used fractions of a disk at which Ceph warns, stops rebalancing, and blocks writes.
NEARFULL_RATIO, BACKFILLFULL_RATIO, FULL_RATIO = 0.75, 0.9, 0.95

IpAddress = Annotated[str, AfterValidator(lambda text: str(parse_address(text)))]
Health = Literal["ok", "warning", "critical"]


class CephSettings(Model):
    """The settings that an administrator chooses before Ceph is set up."""

    network: Network | None = Field(
        default=None,
        description="The network for all Ceph traffic; default: the first cluster link. Each "
        "member needs one address in it.",
    )


class CephNode(Model):
    """A member that uses Ceph.

    Attributes:
        address: Its address on Ceph's network.
        server: It has had a Ceph disk, so it can run Ceph's daemons and commands.
        monitor: It runs a monitor and a manager.
    """

    address: IpAddress
    server: bool = False
    monitor: bool = False
    memory_mib: int = Field(default=0, alias="memory-mib", ge=0)


class CephConfig(CephSettings):
    """The settings, and what Slipway records about the Ceph cluster.

    Attributes:
        fsid: The Ceph cluster's ID, from the moment at which its monitors are chosen.
        secret: The monitors' key, from which all other keys can be obtained.
        founder: The only node that may create a monitor from nothing, until it has done so.
        external_monitor: The address of the quorum device's host, if it runs the third monitor.
    """

    fsid: Annotated[str, Field(pattern=r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")] | None = (
        None
    )
    secret: Secret | None = None
    founder: NodeName | None = None
    external_monitor: IpAddress | None = Field(default=None, alias="external-monitor")
    nodes: dict[NodeName, CephNode] = {}

    @property
    def exists(self) -> bool:
        """Whether the Ceph cluster has been created."""
        return self.fsid is not None and self.founder is None

    @property
    def servers(self) -> tuple[str, ...]:
        """The names of the nodes that can run Ceph's commands."""
        return tuple(sorted(name for name, node in self.nodes.items() if node.server))

    @property
    def monitors(self) -> dict[str, str]:
        """The address of each monitor, by name."""
        found = {name: node.address for name, node in sorted(self.nodes.items()) if node.monitor}
        return found | ({EXTERNAL_MONITOR: self.external_monitor} if self.external_monitor else {})

    @property
    def addresses(self) -> tuple[str, ...]:
        """All addresses that must reach Ceph's ports."""
        return tuple(sorted({*(x.address for x in self.nodes.values()), *self.monitors.values()}))


class HealthCheck(LenientModel):
    """A problem that Ceph reports. `code` is Ceph's own, such as "OSD_DOWN"."""

    code: str
    severity: Literal["warning", "critical"]
    message: str
    advice: str


class Monitor(LenientModel):
    """A monitor. It has its node's name, or EXTERNAL_MONITOR."""

    name: str
    address: str
    in_quorum: bool


class Osd(LenientModel):
    """A disk's daemon. It is `up` while it runs, and `is_in` while data is assigned to it."""

    id: int
    node: str
    up: bool
    is_in: bool
    device: str = ""
    size_bytes: int = 0
    used_bytes: int = 0


class Pool(LenientModel):
    """The guests' pool. Sizes count each byte once; writes need `min_copies`."""

    copies: int
    min_copies: int
    stored_bytes: int = 0
    available_bytes: int = 0


class CephStatus(LenientModel):
    """The state of the Ceph cluster.

    Attributes:
        manager: The node of the active manager, or "".
        clean_groups: The placement groups that are active and have all their copies in place.
    """

    fsid: str
    health: Health
    checks: tuple[HealthCheck, ...] = ()
    monitors: tuple[Monitor, ...] = ()
    manager: str = ""
    osds: tuple[Osd, ...] = ()
    pool: Pool | None = None
    placement_groups: int = 0
    active_groups: int = 0
    clean_groups: int = 0
