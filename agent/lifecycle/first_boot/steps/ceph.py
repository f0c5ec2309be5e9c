"""The ceph step: waits for the storage `cluster` on a node that has disks for it."""

from __future__ import annotations

from agent.core.errors import TransientError
from agent.core.wait import poll_until
from agent.lifecycle.first_boot.step import Step
from agent.node import ceph
from agent.storage import registry
from agent.storage.ceph import availability, sync
from agent.storage.ceph.model import EXTERNAL_MONITOR

STORAGE_SECONDS = 60.0


class CephStep(Step):
    """Starts this node's part of Ceph.

    The node becomes ready without the storage while the cluster waits for other hosts. Once the
    storage exists, the reconciler and the alerts are responsible for it.
    """

    name = "ceph"
    needs = ("cluster", "services")

    def desired(self) -> object:
        return ceph.STORAGE

    def observe(self) -> tuple[str, ...]:
        return () if _has_storage() else (f"the storage {ceph.STORAGE} does not exist",)

    def act(self) -> None:
        sync.synchronize()

    def prove(self) -> str:
        if _has_storage() or not ceph.load().disks:
            return ""
        status = availability.read_status()
        reasons = "; ".join(each.what for each in status.problems)
        absent = [each.name for each in status.monitors if not each.in_quorum]
        if status.state == "ready":
            # The configuration's service adds the storage, unless it was removed from this node.
            poll_until(bool, _has_storage, STORAGE_SECONDS)
            return ""
        if status.fsid and absent != [EXTERNAL_MONITOR]:
            raise TransientError(f"the storage {ceph.STORAGE} does not exist yet: {reasons}")
        return f"the storage {ceph.STORAGE} is added when Ceph has all its hosts"


def _has_storage() -> bool:
    return registry.config_path(ceph.STORAGE).exists()
