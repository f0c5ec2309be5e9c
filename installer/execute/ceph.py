"""Write the node's settings for Ceph, with the UUIDs that partitioning has chosen."""

from __future__ import annotations

from pathlib import Path

from agent.node import ceph
from agent.node.disk.execute import read_first_partition_uuid
from installer.execute.files import write_files
from installer.plan.model import PlannedFile, WriteCephConfig


def write_ceph_config(action: WriteCephConfig, target: Path) -> None:
    """Write /etc/slipway/ceph.toml into the target. Raises SlipwayError."""
    disks = tuple(map(read_first_partition_uuid, action.disks))
    config = ceph.CephConfig(
        disks=disks, network=action.network, monitor=action.monitor, cephfs=action.cephfs or None
    )
    text = ceph.render_config(config)
    ceph.parse(text)
    write_files([PlannedFile(path=str(ceph.PATH), content=text)], target)
