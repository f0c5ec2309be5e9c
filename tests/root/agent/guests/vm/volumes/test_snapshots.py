"""Snapshots, rollback, clones and templates, with real libvirt, QEMU and swtpm."""

from dataclasses import replace
from pathlib import Path

import pytest

from agent.backup.definition import make_restored_definition
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import plan_call, run_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.guest_model import firmware
from agent.guest_model.volume_record import read_volume_record
from agent.guests.vm import definition
from agent.guests.vm.definition import read_vm
from agent.guests.vm.disks import checks
from agent.guests.vm.disks.ownership import plan_delete_volumes
from agent.guests.vm.snapshots import power, rollback
from agent.ha.model import HaPlacement
from agent.node import hypervisor
from agent.ownership.copies import write_copy
from agent.ownership.keys import definition_copy_path
from agent.storage import registry
from tests.accidents.tools import Accident, slipway
from tests.unit.agent.guests.vm.volumes.vms import (
    NAS,
    TPM,
    UEFI,
    failing_virsh,
    list_files,
    make,
    read,
    remember,
    state,
    write,
)

BOTH = pytest.mark.parametrize("start", [False, True], ids=["stopped", "running"])


def list_internal(disk):
    return run(["qemu-img", "snapshot", "-U", "-l", disk]).stdout


@BOTH
def test_a_rollback_restores_disks_and_hardware(vm, start):
    disk = make(start=start)
    vm("snapshot web one --description first")
    write("web", 2)
    vm("disk resize web vda 8M")
    vm("disk add web 1M")
    run(["virsh", "setvcpus", "web", "2", "--config", "--maximum"])
    run(["virsh", "desc", "web", "--config", "kept"])
    vm("snapshot web two")
    assert "already has the snapshot two" in vm("snapshot web two", 1)
    assert "part of these snapshots: one, two" in vm("disk move web vda nas", 1)
    assert hypervisor.list_vm_snapshots_and_saved_state("web") == ()

    vm("rollback web one")
    xml, rows = read_vm("web", ClusterSnapshot()).stored.xml, vm("disk list web --json")
    assert (read("web"), state("web")) == (1, "shut off")
    assert ">1</vcpu>" in xml and "<description>kept<" in xml
    assert [(x["state"], x["size_bytes"] >> 20) for x in rows] == [("attached", 4), ("detached", 1)]
    assert "part of these snapshots: two" in vm("disk delete web local/web-vdb.qcow2", 1)

    vm(f"rollback web two {'--start' * start}")
    assert read("web") == 2 and state("web") == ("running" if start else "shut off")
    assert [x["state"] for x in vm("disk list web --json")] == ["attached", "attached"]
    assert [(x["name"], x["description"]) for x in vm("snapshot web --json")] == [
        ("one", "first"),
        ("two", ""),
    ]
    vm("snapshot web one --remove")
    vm("snapshot web two --remove")
    assert len(list_files()) == 2 and list_internal(disk) == "" and read("web") == 2


def test_a_uefi_vm_with_a_tpm_continues_from_its_memory(vm):
    make(devices=TPM, firmware=UEFI, start=True)
    remember("web", 7)
    vm("snapshot web one --memory")
    # QEMU has deactivated the disks for saving the memory.
    vm("snapshot web two")
    remember("web", 8)
    write("web", 2)
    assert state("web") == "paused" and read("web") == 2
    vm("rollback web one")
    assert state("web") == "running"
    vm("snapshot web three --memory")
    assert state("web") == "running"
    run(["virsh", "suspend", "web"])
    assert (remember("web"), read("web")) == (7, 1)

    vm("rollback web two")
    stored = read_vm("web", ClusterSnapshot()).stored
    saved = firmware.read_state(stored)
    firmware.write_state(stored, dict.fromkeys(saved, b"later"))
    vm("rollback web two")
    vm("clone web web2")
    assert len(saved) == 2 and firmware.read_state(stored) == saved
    assert firmware.read_state(read_vm("web2", ClusterSnapshot()).stored) == saved
    run(["virsh", "start", "--paused", "web2"])


@pytest.mark.parametrize("part", ["state", "memory"])
def test_a_damaged_snapshot_is_found_before_the_vm_stops(vm, part):
    make(start=True)
    vm("snapshot web one --memory")
    write("web", 2)
    with open(next(x for x in list_files() if part in Path(x).name), "r+b") as file:
        file.write(b"damaged")
    assert f"{part} in local/web-one" in vm("rollback web one", 1)
    assert (state("web"), read("web")) == ("paused", 2)
    vm("rollback web one --disks-only")
    assert read("web") == 1


@pytest.mark.parametrize("step", ["suspend", "snapshot-create"])
def test_a_failed_snapshot_leaves_nothing_and_resumes_the_vm(vm, step):
    disk = make(start=True)
    run(["virsh", "resume", "web"])
    with failing_virsh(step, works=True):
        vm("snapshot web one --memory", 1)
    assert (state("web"), list_files(), list_internal(disk)) == ("running", [str(disk)], "")
    assert vm("snapshot web --json") == []


def test_a_vm_does_not_start_after_half_a_rollback(vm):
    make()
    vm("snapshot web one")
    write("web", 2)
    assert slipway(["vm", "rollback", "web", "one"], Accident(2, "cut before")).cut
    assert "rollback of web was interrupted" in run(["virsh", "start", "web"], check=False).stderr
    assert "slipway vm rollback web one" in vm("clone web web2", 1)
    vm("rollback web one --start")
    assert read("web") == 1


def test_snapshots_name_what_prevents_them(vm):
    make(form="raw")
    assert "because it is a raw file" in vm("snapshot web one", 1)
    make("db")
    vm("snapshot db one")
    run(["virsh", "snapshot-create-as", "db", "cockpit", "--disk-only"])
    assert "it has the snapshot cockpit" in vm("rollback db one", 1)
    run(["virsh", "snapshot-delete", "db", "cockpit", "--metadata"])
    assert "has become the backing file" in vm("rollback db one", 1)


def test_a_restored_backup_does_not_claim_the_snapshots(vm):
    make()
    vm("snapshot web one")
    restored, _ = make_restored_definition(
        read_vm("web", ClusterSnapshot()).stored, "web", "", {}, {}
    )
    assert read_volume_record(restored).snapshots == ()


@BOTH
def test_a_full_clone_is_independent(vm, start):
    make(start=start, devices="<interface type='user'/>")
    vm("disk add web 1M --bus scsi")
    write("web", 5, "sda")
    vm("snapshot web one")
    if start:
        run(["virsh", "resume", "web"])
    vm("clone web web2 --storage nas")
    write("web", 2)
    assert (read("web"), read("web2"), read("web2", "sda")) == (2, 1, 5)
    assert state("web") == ("running" if start else "shut off")
    old, new = read_vm("web", ClusterSnapshot()).stored, read_vm("web2", ClusterSnapshot()).stored
    assert old.uuid != new.uuid and old.parts[-1].name != new.parts[-1].name
    assert vm("snapshot web2 --json") == []
    run_plan(plan_delete_volumes(read_vm("web", ClusterSnapshot())))
    assert list_files() == [str(NAS / "web2-sda.qcow2"), str(NAS / "web2-vda.qcow2")]


def test_a_template_cannot_change_while_it_has_linked_clones(vm):
    disk = make()
    vm("template web")
    assert "web is a template" in run(["virsh", "start", "web"], check=False).stderr
    vm("clone web web2 --linked")
    assert str(disk) in run(["qemu-img", "info", disk.with_name("web2-vda.qcow2")]).stdout
    vm("disk detach web2 vda")
    for words in ("template web --undo", "disk resize web vda 1G", "disk move web vda nas"):
        assert "other guests depend on local/web.qcow2: vm web2" in vm(words, 1)
    with pytest.raises(SlipwayError, match="vm web2"):
        plan_delete_volumes(read_vm("web", ClusterSnapshot()))
    vm("disk attach web2 local/web2-vda.qcow2")
    run(["virsh", "start", "--paused", "web2"])
    vm("disk move web2 vda local")
    vm("template web --undo")
    write("web", 2)
    assert read("web2") == 1


@pytest.fixture
def managed(vm, monkeypatch, tmp_path):
    """`web` as HA runs it: a transient domain, which the resource agent starts from its copy."""
    make(folder=NAS)
    copy = definition_copy_path("vm-web")
    write_copy(copy, read_vm("web", ClusterSnapshot()).stored.xml)
    run(["virsh", "undefine", "web"])
    standard = tmp_path / "resource.d/heartbeat/VirtualDomain"
    standard.parent.mkdir(parents=True)
    standard.write_text(f"#!/bin/sh\nvirsh domid web || virsh create --paused {copy}\n")
    standard.chmod(0o755)

    def set_role(_resource, *, started):
        agent = ["sh", TEMPLATES / "package/usr/lib/slipway/guest-agent", "VirtualDomain", "start"]
        settings = {"OCF_ROOT": str(tmp_path), "OCF_RESKEY_config": str(copy)}
        return plan_call(lambda: started and run(agent, env=settings, check=False))

    monkeypatch.setattr(
        definition, "find_resource", lambda _kind, name, _: "vm-web" * (name == "web")
    )
    monkeypatch.setattr(definition.owner, "read_active_nodes", lambda *_: {})
    monkeypatch.setattr(power, "plan_target_role", set_role)
    monkeypatch.setattr(rollback, "plan_retry", lambda *_: ())
    monkeypatch.setattr(power, "plan_pcs_cib_write", lambda *_words: plan_call(lambda: None))
    monkeypatch.setattr(power, "read_placement", lambda *_: HaPlacement("node1", "started"))
    for module in (checks, power):
        monkeypatch.setattr(module, "is_stopped_by_ha", lambda _vm: not state("web"))
    run_plan([set_role("vm-web", started=True)])
    yield copy
    copy.unlink()


def test_an_ha_managed_vm_keeps_everything_on_shared_storage(vm, managed):
    assert "not on shared storage" in vm("disk add web 1M --storage local", 1)
    assert "no hot-plugging" in vm("disk add web 1M --bus sata", 1)
    remember("web", 7)
    run(["virsh", "resume", "web"])
    vm("disk move web vda nas")
    assert state("web") == "running" and "web-vda.qcow2" in managed.read_text()
    vm("snapshot web one --memory")
    write("web", 2)
    vm("disk add web 1M --bus scsi")
    vm("disk add web 1M --bus scsi")
    vm("disk detach web sdb")
    assert all(name.startswith(str(NAS)) for name in list_files())
    vm("rollback web one")
    run(["virsh", "suspend", "web"])
    assert (remember("web"), read("web")) == (7, 1)
    assert [x["state"] for x in vm("disk list web --json")] == ["attached", "detached", "detached"]
    assert "web" not in hypervisor.list_persistent_vms()


def test_a_snapshot_that_cannot_be_published_is_discarded(vm, managed, monkeypatch):
    def publish():
        raise SlipwayError("no quorum")

    with monkeypatch.context() as patch:
        patch.setattr(
            definition, "plan_publish", lambda *_, **__: replace(plan_call(publish), final=True)
        )
        assert "no quorum" in vm("snapshot web one", 1)
    vm("snapshot web one")


def test_a_rollback_clears_failed_starts_before_ha_starts_the_vm(vm, managed, monkeypatch):
    seen = []
    retry = plan_call(lambda: seen.append((read("web"), state("web"))))
    monkeypatch.setattr(rollback, "plan_retry", lambda *_: (retry,))
    vm("snapshot web one")
    write("web", 2)
    vm("rollback web one --start")
    assert seen == [(1, "")]


def test_a_rollback_reaches_the_replicas_before_ha_starts_the_vm(vm, managed, monkeypatch):
    seen = []

    def replicate(key, _cluster):
        seen.append((key, read("web"), state("web")))

    monkeypatch.setattr(registry, "load", dict)
    monkeypatch.setattr(rollback, "run_final_replication", replicate)
    vm("snapshot web one")
    write("web", 2)
    vm("rollback web one --start")
    assert seen == [("vm-web", 1, "")] and state("web") == "paused"
