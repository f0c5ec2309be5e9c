"""What 0.2.0 stored opens in this release, complete."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from agent.backup import failures, local_guests
from agent.backup.job_model import BackupJob
from agent.backup.section import SECTION as JOBS
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker.cib import Cib
from agent.core import event_log, process
from agent.core.process import run
from agent.lifecycle.maintenance import model as maintenance
from agent.lifecycle.upgrade import model as upgrade
from agent.monitoring.alerts import settings
from agent.monitoring.alerts import state as alerts_state
from agent.monitoring.alerts.outbox import Outbox
from agent.node import nics
from agent.ownership import replication_records, unavailable_nodes
from agent.storage.images import POOL_PATH
from tests.places import DATA
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.own_node import libvirt, own_folders

SAMPLES = DATA / "released/0.2.0/node1"
ALERT_SETTINGS = {
    "mail": ("ops@example.org", "root"),
    "smarthost": "mail.example.org:587",
    "smarthost_user": "node",
    "smarthost_password": "made-up",
    "smarthost_fingerprint": "0f" * 32,
    "webhook": "https://hooks.example.org/alerts",
    "heartbeat": "https://hooks.example.org/beat",
}


@pytest.fixture(autouse=True)
def node(tmp_path_factory, monkeypatch):
    with own_folders(tmp_path_factory.mktemp("node")):
        shutil.copytree(
            DATA / "released/0.1.0/node1/etc/slipway", "/etc/slipway", dirs_exist_ok=True
        )
        for folder in ("etc", "var"):
            shutil.copytree(SAMPLES / folder, f"/{folder}", dirs_exist_ok=True)
        monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", "/var/lib/pacemaker/cib/cib.xml")
        yield


def test_alert_settings_of_a_node_and_of_a_cluster(tmp_path):
    assert ALERT_SETTINGS.items() <= settings.load().model_dump().items()
    assert settings.sync_from_cluster(
        Cib().texts(), settings.derive_cluster_key(), tmp_path / "alerts.json"
    )
    assert settings.load(tmp_path / "alerts.json") == settings.load()


@pytest.mark.parametrize("store", [Cib, alerts_state.open_local_store])
def test_active_alerts_and_silences(store):
    state = alerts_state.parse_alert_state(store().texts())
    alert = state.known["node1/disk/sda"]
    assert (alert.level, alert.what, alert.node) == ("danger", "sda is failing", "node1")
    assert (alert.since, alert.told) == (1790000000, 1790000040)
    assert state.silences == {"node2": 1790014400}


def test_queued_notifications():
    mails, webhooks = [], []
    Outbox().flush({"mail": mails.append, "webhook": webhooks.append})
    assert [each.text for each in (*mails, *webhooks)] == ["backup of web failed"] * 2


def test_the_event_log():
    assert [(each.kind, each.who, each.what) for each in event_log.read_events(1790000200)] == [
        ("danger", "", "sda is failing"),
        ("done", "root", "slipway ha enable"),
    ]


def test_nic_slots():
    (slot,) = nics.SLOTS_ADAPTER.validate_json(nics.PATH.read_text()).values()
    assert (slot.place, slot.mac) == ("pci-0000:01:00.0", "52:54:00:00:00:01")


@pytest.mark.parametrize("store", [Cib(), LocalRecordStore(upgrade.FOLDER)])
def test_an_upgrade_in_progress(store):
    plan, progress = upgrade.parse_upgrade_plan(store.texts()), upgrade.parse_upgrade_progress(
        store.texts(), "node2"
    )
    assert (plan.release, plan.order) == ("0.2.0-1a2b3c", ("node2", "node1"))
    assert plan.source == "http://192.0.2.1/repository/0.2.0-1a2b3c"
    assert (plan.accepted, plan.pause, plan.begun) == (("space",), True, 1790000000)
    assert (progress.step, progress.time, progress.why) == ("failed", 1790000500, "not ready")


def test_maintenance():
    records = Cib().texts()
    assert maintenance.parse_maintenance_records(records) == {
        "node2": maintenance.MaintenanceRecord(
            "emptying", 1790000000, True, "vm web: no node can take it"
        )
    }
    assert maintenance.parse_home_nodes(records) == {"vm-web": "node2"}
    assert maintenance.parse_guests_to_stop_on_drain(records) == {"vm-db"}
    assert unavailable_nodes.parse_leaving_nodes(records) == {"node3": 1790000200}


def test_replication():
    records = Cib().texts()
    assert replication_records.parse_replica_nodes(records) == {"vm-web": {"node2"}}
    assert replication_records.parse_replicated_disks(records, "vm-web") == (
        "rpool/data/web-a",
        "rpool/data/web-b",
    )
    assert replication_records.parse_divergences(records) == {
        ("vm-web", "node2"): replication_records.Divergence(
            1790000900, 1790000000, ("rpool/data/web-a-returned",)
        )
    }


def test_backup_schedules_and_failures():
    nightly = BackupJob(on="Sat 03:00", to="nas", guests=("web", "mail"))
    assert JOBS.records.read(Cib().texts()) == {"nightly": nightly}
    assert failures.load() == {"nas": {"web": "No space left on device"}}


def test_a_vm_is_restored_from_its_backup(tmp_path, monkeypatch):
    """`vda` was a qcow2 image, `vdb` a raw one."""
    monkeypatch.setattr(local_guests, "_claims", lambda _cluster: {})
    with libvirt():
        restore_folder("old", SAMPLES / "srv/backups", None, "old")
    for target in ("vda", "vdb"):
        original = Path(tmp_path, target)
        original.write_text(f"made-up {target}\n" * 5000)
        os.truncate(original, 64 << 10)
        restored = POOL_PATH / f"old-{target}.qcow2"
        run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", restored, original])
