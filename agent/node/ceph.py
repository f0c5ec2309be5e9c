"""This node's part in the cluster's Ceph: /etc/slipway/ceph.toml, and the RAM of its daemons.

The installer writes the file, and `slipway ceph` changes it.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Literal
from uuid import UUID

from pydantic import IPvAnyAddress, IPvAnyNetwork, ValidationError

from agent.core import schema_version
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.template import render
from agent.core.toml import TomlError, parse_toml
from agent.core.toml_errors import explain_invalid_file

PATH = Path("/etc/slipway/ceph.toml")
# The storage that every member gets.
STORAGE = "cluster"
# A disk has one GPT partition of this type and name. The partition's UUID is that of its OSD.
PARTITION_TYPE = "4fbd7e29-9d25-41b8-afd0-062c0ceff05d"
PARTITION_NAME = "slipway-ceph"
MIB, GIB = 1 << 20, 1 << 30
MIN_DISK_BYTES = 4 * GIB
# The kernel of a node with 4 GiB reports somewhat less.
MIN_MEMORY_BYTES = 3 * GIB
# The range of `osd_memory_target`: the least that Ceph accepts, and its default.
OSD_MEMORY_RANGE = (896 * MIB, 4 * GIB)
SMALL_OSD_BYTES = 512 * MIB
# Ceph's hardware guide advises against less.
LOW_OSD_BYTES = 2 * GIB
# The least and the most that a monitor and a manager get. The monitor's cache grows to 2 GiB.
MONITOR_AND_MANAGER_BYTES, LARGE_MONITOR_BYTES = 512 * MIB, 3 * GIB


class CephConfig(Model):
    """The contents of the file.

    Attributes:
        disks: The UUIDs of the partitions that belong to Ceph.
        network: The network for all of Ceph's traffic; by default that of Corosync's link 0.
        monitor: The address of the third monitor of a cluster with two nodes.
        cephfs: The cluster gets a file system.

    All but the disks are read once. Afterwards, the cluster's records hold them.
    """

    disks: tuple[UUID, ...] = ()
    network: IPvAnyNetwork | None = None
    monitor: IPvAnyAddress | None = None
    cephfs: Literal[True] | None = None


@dataclass(frozen=True)
class MemoryPlan:
    """The RAM of Ceph's daemons on one node, in bytes.

    Attributes:
        is_small: The OSDs have a small, fixed cache, because their share is below Ceph's minimum.
        reserved: The total, including a monitor and a manager.
    """

    per_osd: int
    is_small: bool
    reserved: int


def plan_memory(memory: int, disks: int) -> MemoryPlan:
    """Give each OSD the RAM that Ceph recommends, within half of the node's for all daemons."""
    return _divide_memory(memory // 2 - plan_monitor_memory(memory), memory, disks)


def plan_eighth_of_memory(memory: int, disks: int) -> MemoryPlan:
    """Give the OSDs an eighth of the RAM, on a node whose guests may depend on the rest."""
    return _divide_memory(memory // 8, memory, disks)


def plan_monitor_memory(memory: int) -> int:
    """Return the RAM of a monitor and a manager."""
    return min(max(memory // 16 // MIB * MIB, MONITOR_AND_MANAGER_BYTES), LARGE_MONITOR_BYTES)


def _divide_memory(total: int, memory: int, disks: int) -> MemoryPlan:
    share = total // max(disks, 1) // MIB * MIB
    is_small = share < OSD_MEMORY_RANGE[0]
    per_osd = SMALL_OSD_BYTES if is_small else min(share, OSD_MEMORY_RANGE[1])
    return MemoryPlan(per_osd, is_small, per_osd * disks + plan_monitor_memory(memory))


def check_memory(memory: int, disks: int) -> str:
    """Return why a node with this much RAM cannot run OSDs for so many disks, or ""."""
    needed = max(MIN_MEMORY_BYTES, 2 * (disks * SMALL_OSD_BYTES + MONITOR_AND_MANAGER_BYTES))
    if memory >= needed:
        return ""
    return (
        f"Ceph with {disks} disk{'s' * (disks != 1)} needs {needed / GIB:.0f} GiB of RAM, and this "
        f"node has {memory / GIB:.1f} GiB"
    )


def load() -> CephConfig:
    """Read the file; without one, the node has no disks for Ceph. Raises SlipwayError."""
    return parse(PATH.read_text(errors="replace")) if PATH.exists() else CephConfig()


def parse(text: str, path: Path = PATH) -> CephConfig:
    """Parse the file's text. `path` is used in errors. Raises SlipwayError."""
    try:
        values = schema_version.strip_schema_version(parse_toml(text), path)
        return CephConfig.model_validate(values)
    except (TomlError, ValidationError) as error:
        reason = explain_invalid_file(error)
        raise SlipwayError(f"Ceph's settings are not valid: {reason}", where=str(path)) from error


def render_config(config: CephConfig) -> str:
    """Return the file's text."""
    values = config.model_dump(mode="json", exclude_none=True)
    return render("agent/etc/slipway/ceph.toml", settings=values)


def save(config: CephConfig) -> None:
    """Write the file. Raises OSError."""
    write_atomically(PATH, render_config(config), mode=0o644)
