"""Check that the cluster of an answer with Ceph disks is large enough for Ceph."""

from __future__ import annotations

from collections.abc import Iterator

from agent.ceph.model import MONITOR_COUNT, STORAGE
from agent.core.errors import SlipwayError
from installer.answers.schema import Answer
from installer.plan.kit import decode_kit
from installer.plan.storage.ceph import TABLE


def check_ceph(answer: Answer) -> None:
    """Raise SlipwayError if the answer gives disks to a cluster that cannot run Ceph."""
    if answer.disk_setup.ceph is None:
        return
    where = f"answer file, {TABLE}"
    if answer.cluster.mode == "none":
        raise SlipwayError(
            "Ceph keeps its copies on several nodes, and this node is standalone",
            where=where,
            hint="Add a [cluster] table from slipway kit, or choose another layout.",
        )
    if 0 < (size := _count_kit_nodes(answer)) < MONITOR_COUNT:
        raise SlipwayError(
            f"Ceph needs {MONITOR_COUNT} monitors on different hosts, and the kit has only {size}; "
            "with fewer, one failed node would stop all guests",
            where=where,
            hint="Create a kit for at least three nodes. For two nodes, remove this table, and run "
            'the third monitor on the quorum device\'s host; see "Two nodes" in docs/ceph.md.',
        )


def _count_kit_nodes(answer: Answer) -> int:
    """Return 0 if the answer does not tell the size of the cluster."""
    if kit := decode_kit(answer.cluster):
        return len(kit.nodes)
    return len(answer.cluster.tokens) + 1 if answer.cluster.tokens else 0


def collect_ceph_warnings(answer: Answer) -> Iterator[str]:
    """Yield the warnings that hold on every server."""
    if answer.disk_setup.ceph and answer.cluster.mode == "create" and not answer.cluster.tokens:
        yield f"the storage {STORAGE} is created once {MONITOR_COUNT} members have Ceph disks"
