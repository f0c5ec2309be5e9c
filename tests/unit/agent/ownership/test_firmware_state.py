"""Firmware state between three nodes: the newest always wins, and nothing older overwrites it.

Each node has its own folders. Sending hands a file to the receiver's code directly.
"""

import shutil
import subprocess
from dataclasses import dataclass

import pytest

from agent.core.errors import SlipwayError
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.ownership import (
    archive,
    bundles,
    copies,
    firmware_sharing,
    firmware_state,
    query,
    running,
)
from agent.ownership.firmware_state import FirmwareState
from agent.ownership.firmware_transfer import store_received_bundle
from agent.ownership.takeover import prepare_firmware_for_start
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.guest_model.samples import STORAGES, VMS, vm_with

KEY, TPM = "vm-windows11", "tpm2/tpm2-00.permall"
VM = VMS["windows11"].as_clone("windows11", VMS["windows11"].uuid)


class Cluster:
    def __init__(self, folder, monkeypatch):
        self.folder, self.monkeypatch, self.cib = folder, monkeypatch, Memory()
        self.online = {"a", "b", "c"}
        monkeypatch.setattr(firmware_sharing, "send_bundles", self.send)
        monkeypatch.setattr(firmware_state.registry, "load", lambda: STORAGES)

    def send(self, own, files):
        for node, paths in files.items():
            self[node]
            for path in paths:
                store_received_bundle(path.name, path.read_bytes())
        self[own]

    def __getitem__(self, name):
        """Switch to a node's folders."""
        for module, constant in (
            (firmware, "VARIABLES_FOLDER"),
            (firmware, "TPM_FOLDER"),
            (bundles, "COPIES"),
            (firmware_state, "LOCK_DIR"),
            (running, "WATCH_LIST_DIR"),
            (archive, "ARCHIVE_DIR"),
            (query, "HA_MARKER_DIR"),
        ):
            self.monkeypatch.setattr(module, constant, self.folder / name / constant)
        return Node(self, name)


@dataclass
class Node:
    cluster: Cluster
    name: str

    @property
    def state(self):
        return FirmwareState(VM, self.name)

    def write(self, text):
        firmware.write_state(VM, dict.fromkeys((firmware.VARIABLES, TPM), text.encode()))
        return self

    def read(self):
        state = firmware.read_state(VM)
        assert state[TPM] == state[firmware.VARIABLES]
        return state[TPM].decode()

    def record(self, *, runs=True):
        announced = firmware_sharing.parse_announced_version(self.cluster.cib.texts(), KEY)
        self.state.save_running(announced, lambda: runs)
        return self

    def exchange(self, managed=(KEY,)):
        others = sorted(self.cluster.online - {self.name})
        firmware_sharing.exchange_bundles(self.name, others, managed, self.cluster.cib)
        return self

    def start(self):
        prepare_firmware_for_start(VM, self.name, "a", self.cluster.cib.texts())
        return self


@pytest.fixture
def fresh(tmp_path, monkeypatch):
    return Cluster(tmp_path, monkeypatch)


@pytest.fixture
def nodes(fresh):
    fresh["a"].write("secret one").record().exchange()
    return fresh


def test_the_node_that_takes_over_has_the_state(nodes):
    nodes["b"].write("left from long ago")
    assert nodes["b"].start().read() == "secret one"
    (kept,) = archive.ARCHIVE_DIR.iterdir()
    assert firmware.unpack(kept.read_bytes())[TPM] == b"left from long ago"


def test_the_state_is_for_root_alone_and_not_in_the_cib(nodes):
    files = [path for path in nodes.folder.rglob("*") if path.is_file() and path.stat().st_size]
    assert {path.stat().st_mode & 0o777 for path in files} == {0o600}
    (version,) = nodes.cib.texts().values()
    assert str(bundles.BundleVersion.parse(version)) == version


@pytest.mark.parametrize("clock", [0, 2 * 10**18])
def test_a_failed_node_that_returns_overwrites_nothing(nodes, monkeypatch, clock):
    for number in range(5):
        nodes["a"].write(f"never sent {number}").record()
    nodes.online.remove("a")
    monkeypatch.setattr(bundles.time, "time_ns", lambda: clock)
    nodes["b"].start().write("newer").record().exchange()
    nodes.online.add("a")
    nodes["a"].state.save_stopped()
    nodes["a"].exchange()
    assert nodes["c"].start().read() == "newer"
    with pytest.raises(SlipwayError, match="on a are out of date"):
        nodes["a"].start()
    nodes["b"].exchange()
    assert nodes["a"].exchange().start().read() == "newer"
    assert "behind-a" not in nodes.cib.texts()


def test_another_member_answers_for_an_author_that_is_gone(nodes):
    nodes.online.remove("c")
    nodes["a"].write("two").record().exchange()
    nodes.online = {"b", "c"}
    nodes["c"].exchange()
    nodes["b"].exchange()
    assert nodes["c"].start().read() == "two"


def test_changes_that_were_not_recorded_survive_a_reboot_of_the_same_node(nodes):
    assert (
        nodes["a"].write("just before the power cut").start().read() == "just before the power cut"
    )


def test_the_source_of_a_migration_does_not_take_the_vm_back(nodes):
    nodes["b"].write("migrated").record().exchange()
    nodes["a"].write("older").record(runs=False).state.save_stopped()
    nodes["a"].exchange()
    assert nodes["c"].start().read() == "migrated"


def test_files_of_a_failed_incoming_migration_do_not_count(nodes):
    nodes["b"].write("blank").state.save_stopped()
    assert nodes["b"].exchange().start().read() == "secret one"


def test_a_vm_that_ran_during_the_upgrade_keeps_its_tpm_at_its_first_stop(fresh, monkeypatch):
    node = fresh["a"].write("BitLocker")
    copy = fresh.folder / "copy.xml"
    copy.write_text(VM.xml)
    monkeypatch.setattr(running, "definition_copy_path", lambda _key: copy)
    monkeypatch.setattr(copies, "archive_definition", lambda *_: None)
    query.HA_MARKER_DIR.mkdir()
    (query.HA_MARKER_DIR / KEY).touch()
    running.save_stopped_vm_state(Vm(VM.xml.replace("windows11.qcow2", "overlay")), "a")
    # libvirt does this after its hook, to a VM that was started without persistent_state.
    shutil.rmtree(firmware.TPM_FOLDER)
    assert node.start().read() == "BitLocker"
    assert 'persistent_state="yes"' in copy.read_text() and "nas/overlay" in copy.read_text()


def test_a_failed_start_leaves_the_copy_from_a_lost_old_node_current(fresh, monkeypatch):
    copy = fresh.folder / "copy.xml"
    copy.write_text(VM.xml)
    monkeypatch.setattr(running, "definition_copy_path", lambda _key: copy)
    monkeypatch.setattr(copies, "archive_definition", lambda *_: None)
    # libvirt also calls its release hook after a start that failed.
    running.save_stopped_vm_state(VM, fresh["b"].name)
    assert VM.with_persistent_tpm() != VM and copy.read_text() == VM.xml


def test_restored_state_outranks_bundles_from_an_earlier_time_under_ha(nodes):
    nodes["c"].write("restored").state.begin(
        firmware_sharing.parse_announced_version(nodes.cib.texts(), KEY)
    )
    firmware_sharing.publish_bundle(KEY, "c", ["a", "b"], nodes.cib)
    assert nodes["a"].start().read() == "restored"


def test_a_damaged_bundle_is_requested_again(nodes):
    path = nodes["b"].state.newest().path
    path.write_bytes(path.read_bytes()[:-9])
    with pytest.raises(SlipwayError, match="damaged"):
        nodes["b"].start()
    nodes["b"].exchange()
    nodes["a"].exchange()
    assert nodes["b"].start().read() == "secret one"


def test_bundles_are_deleted_a_day_after_their_vm_has_left_ha(nodes, monkeypatch):
    assert nodes["b"].exchange(managed=()).state.newest()
    monkeypatch.setattr(firmware_sharing, "UNMANAGED_SECONDS", -1)
    assert nodes["b"].exchange().state.newest()
    assert not nodes["b"].exchange(managed=()).state.newest()
    assert nodes.cib.texts() == {}


def test_variables_on_shared_storage_are_not_copied(fresh, monkeypatch):
    monkeypatch.setattr(firmware, "read_state", lambda _vm: {firmware.VARIABLES: b"v", TPM: b"t"})
    vm = VM.with_variables_at(STORAGES["nas"].folder("nas") / "vars.fd")
    assert firmware_state.read_unshared_firmware_files(vm) == {TPM: b"t"}


def test_a_vm_does_not_take_another_nodes_pci_device():
    prepare_firmware_for_start(VMS["passthrough"], "a", "a", {})
    with pytest.raises(SlipwayError, match="devices of a: .*PCI 0000:3b:00.0"):
        prepare_firmware_for_start(VMS["passthrough"], "b", "a", {})


def test_a_vm_does_not_start_from_the_base_of_a_newer_overlay(tmp_path):
    base, overlay = tmp_path / "db.qcow2", tmp_path / "db.before-upgrade"
    create = ["qemu-img", "create", "-q", "-f", "qcow2"]
    subprocess.run([*create, base, "1M"], check=True)
    subprocess.run([*create, tmp_path / "db-logs.qcow2", "1M"], check=True)
    vm = vm_with(f"<disk><source file='{base}'/><target dev='vda'/></disk>")
    prepare_firmware_for_start(vm, "b", "a", {})
    subprocess.run([*create, "-F", "qcow2", "-b", base, overlay], check=True)
    with pytest.raises(SlipwayError, match="db.before-upgrade is based on its disk vda"):
        prepare_firmware_for_start(vm, "b", "a", {})
    # After a block commit the base is written last.
    base.touch()
    prepare_firmware_for_start(vm, "b", "a", {})
