"""The section [ceph]. Applying it only starts the service that sets the node up."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from agent.ceph.model import CephConfig
from agent.configuration import Section
from agent.configuration.members import list_member_names
from agent.core.process import run
from agent.tasks import runner

TRIGGER = Path("/run/slipway/ceph.changed")
PATH_UNIT = "slipway-ceph.path"


def request_sync(_config: CephConfig, _node: str) -> None:
    """Have slipway-ceph.service run once more, also if it is running now."""
    if runner.SYSTEMD_MARKER.exists():
        TRIGGER.touch()
        run(["systemctl", "--no-block", "start", PATH_UNIT], timeout=60)


def check_change(old: CephConfig, new: CephConfig) -> Iterator[str]:
    """Refuse changes after which the nodes would not find the existing Ceph cluster."""
    if old.exists and (new.fsid, new.secret, new.founder) != (old.fsid, old.secret, None):
        yield "the fsid, secret and founder of the existing Ceph cluster cannot change"
    if old.nodes and new.network != old.network:
        yield "Ceph's network cannot change after the first disk has been added"


def forget_former_cluster(config: CephConfig, node: str) -> CephConfig:
    """A node that has left its cluster keeps only the settings."""
    return CephConfig(network=config.network) if list_member_names() == (node,) else config


SECTION = Section(
    name="ceph",
    type=CephConfig,
    default=CephConfig(),
    apply=request_sync,
    check=check_change,
    take_over=forget_former_cluster,
)
