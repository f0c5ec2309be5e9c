"""An HA-managed VM leaves HA while its local disks change, and returns with current replicas."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.core.operation import Plan
from agent.guest_model.vm import Vm
from agent.guests import registration
from agent.guests.vm.definition import VmState
from agent.guests.vm.disks import ha
from agent.ha.model import HaResource
from agent.ownership.replication_records import ReplicationJob
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.zfs import ZfsVolume

WEB = VmState(Vm("<domain><name>web</name></domain>"), resource="vm-web")
ZVOL = ZfsVolume(storage="tank", name="web-vdb", parent="tank")
LOCAL = FileVolume(storage="local", name="web-vdb.qcow2", folder=Path("/images"))
SHARED = FileVolume(storage="nas", name="web-vdb.qcow2", folder=Path("/nas"), shared=True)
JOINED = ("ha add", "prod", True, False)


@pytest.fixture
def cluster(monkeypatch):
    """Records what happens to a running VM in the group "prod"."""
    seen = SimpleNamespace(calls=[], job=ReplicationJob(900, ("node1", "node2")), datasets=["a"])
    resource = HaResource("vm-web", "prod", "started", True, True)

    def add(request):
        seen.calls.append(("ha add", request.group, request.failback, request.stopped))

    def change():
        seen.calls.append("change")
        return Plan()

    seen.change = change
    monkeypatch.setattr(
        ha, "find_registration", lambda *_: registration.Registration(resource, seen.job)
    )
    monkeypatch.setattr(registration, "publish", lambda *_: None)
    monkeypatch.setattr(registration.ha, "remove_ha_guest", lambda *_: seen.calls.append("leave"))
    monkeypatch.setattr(registration.ha, "add_ha_guest", add)
    monkeypatch.setattr(ha.jobs, "read_guest_disks", lambda *_: seen)
    monkeypatch.setattr(ha.jobs, "replicate_guest", lambda *_: seen.calls.append("replicate"))
    monkeypatch.setattr(ha.jobs, "delete_job", lambda *_: seen.calls.append("delete job"))
    return seen


def fail(*_):
    raise SlipwayError("no space left")


def test_a_shared_disk_changes_under_ha(cluster):
    ha.apply_disk_change(WEB, cluster.change, gained=[SHARED], dry_run=False)
    assert cluster.calls == ["change"]


def test_a_new_zfs_volume_is_replicated_before_the_vm_returns(cluster):
    ha.apply_disk_change(WEB, cluster.change, gained=[ZVOL], dry_run=False)
    assert cluster.calls == ["leave", "change", "replicate", JOINED]


def test_the_job_goes_with_the_last_local_disk(cluster):
    cluster.datasets = []
    ha.apply_disk_change(WEB, cluster.change, gained=[SHARED], lost=[ZVOL], dry_run=False)
    assert cluster.calls == ["leave", "change", "delete job", JOINED]


@pytest.mark.parametrize("volume, reason", [(LOCAL, "only ZFS"), (ZVOL, "is not replicated")])
def test_a_disk_that_no_other_node_would_have_is_refused(cluster, volume, reason):
    cluster.job = None
    with pytest.raises(SlipwayError, match=f"not on shared storage, and .*{reason}"):
        ha.apply_disk_change(WEB, cluster.change, gained=[volume], dry_run=False)
    assert cluster.calls == []


def test_the_vm_returns_after_a_failed_change(cluster):
    with pytest.raises(SlipwayError, match="no space left"):
        ha.apply_disk_change(WEB, fail, gained=[ZVOL], dry_run=False)
    assert cluster.calls == ["leave", "replicate", JOINED]


def test_a_failed_replication_names_the_way_back(cluster, monkeypatch):
    monkeypatch.setattr(ha.jobs, "replicate_guest", fail)
    with pytest.raises(SlipwayError, match="no longer HA-managed: no space left") as error:
        ha.apply_disk_change(WEB, cluster.change, gained=[ZVOL], dry_run=False)
    assert "replicate run web; slipway ha add web --group prod --failback" in error.value.hint


def test_a_dry_run_changes_nothing(cluster):
    ha.apply_disk_change(WEB, Plan, gained=[ZVOL], dry_run=True)
    assert cluster.calls == []
