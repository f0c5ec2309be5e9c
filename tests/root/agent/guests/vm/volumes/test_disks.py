"""`slipway vm disk`, with real libvirt and QEMU."""

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import command, run_plan
from agent.core.process import run
from agent.guests.vm.definition import read_vm
from agent.guests.vm.disks import live, move
from agent.guests.vm.disks.ownership import plan_delete_volumes
from agent.ownership.copies import write_copy
from agent.ownership.keys import definition_copy_path
from agent.storage.images import POOL_PATH
from agent.storage.volumes.query import NodeStorages
from tests.unit.agent.guests.vm.volumes.vms import (
    NAS,
    failing_virsh,
    list_files,
    make,
    read,
    state,
    write,
)
from tests.unit.agent.own_node import define

MIB = 1 << 20
BOTH = pytest.mark.parametrize("start", [False, True], ids=["stopped", "running"])


def rows(vm):
    found = vm("disk list web --json")
    return [(x["target"], x["state"], x["volume"], (x["size_bytes"] or 0) // MIB) for x in found]


@BOTH
def test_a_disk_goes_through_its_whole_life(vm, start):
    first = make(start=start)
    vm("disk add web 2M --bus scsi")
    write("web", 2, "sda")
    vm("disk resize web sda +1M")
    vm("disk resize web vda 8M")
    assert "would erase data" in vm("disk resize web vda 4M", 1)
    vm("disk move web sda nas")
    assert rows(vm) == [
        ("vda", "attached", "local/web.qcow2", 8),
        ("sda", "attached", "nas/web-sda.qcow2", 3),
    ]
    assert list_files() == [str(first), str(NAS / "web-sda.qcow2")]
    assert "no detached disk" in vm("disk delete web nas/web-sda.qcow2", 1)
    vm("disk detach web sda")
    assert rows(vm)[1] == ("", "detached", "nas/web-sda.qcow2", 3)
    vm("disk attach web nas/web-sda.qcow2 --bus scsi")
    assert read("web", "sda") == 2
    vm("disk detach web sda")
    vm("disk delete web nas/web-sda.qcow2")
    assert (
        list_files() == [str(first)]
        and "urn:slipway" not in read_vm("web", ClusterSnapshot()).stored.xml
    )


@BOTH
def test_a_raw_disk_moves_with_its_settings(vm, start):
    make(form="raw", start=start)
    vm("disk move web vda nas --keep-source")
    write("web", 3)
    assert [row[:3] for row in rows(vm)] == [
        ("vda", "attached", "nas/web-vda.qcow2"),
        ("", "detached", "local/web.raw"),
    ]
    assert (
        read("web") == 3
        and "<serial>first</serial>" in read_vm("web", ClusterSnapshot()).stored.xml
    )
    run_plan(plan_delete_volumes(read_vm("web", ClusterSnapshot())))
    assert list_files() == []


@pytest.mark.parametrize(
    "step, works, storage",
    [
        ("blockcopy", True, "local"),
        ("--pivot", False, "local"),
        ("--pivot", True, "nas"),
        ("define", False, "nas"),
    ],
)
def test_a_running_vm_keeps_its_data_if_a_move_fails(vm, step, works, storage):
    make(start=True)
    with failing_virsh(step, works=works):
        vm("disk move web vda nas", 1)
    write("web", 2)
    assert "<mirror" not in read_vm("web", ClusterSnapshot()).running.xml and read("web") == 2
    assert rows(vm)[0][1] == "attached" and rows(vm)[0][2].startswith(storage)
    assert len(list_files()) == (1 if storage == "local" else 2)


def test_a_vm_that_starts_after_the_copy_keeps_its_volume(vm, monkeypatch):
    disk, apply = make(), move.apply_with_new_volumes

    def start_after_copy(names, volumes, create, *rest, **options):
        start = command("virsh", "start", "--paused", "web")
        return apply(names, volumes, (*create, start), *rest, **options)

    monkeypatch.setattr(move, "apply_with_new_volumes", start_after_copy)
    assert "has started during the move" in vm("disk move web vda nas", 1)
    assert list_files() == [str(disk)] and len(rows(vm)) == 1


def test_a_new_disk_avoids_the_name_that_a_vm_has_on_another_node(vm):
    make()
    renamed = read_vm("web", ClusterSnapshot()).stored.xml.replace("web.qcow2", "web-vdb.qcow2")
    write_copy(copy := definition_copy_path("vm-old"), renamed.replace(">web<", ">old<"))
    try:
        vm("disk add web 1M")
        vm("disk resize web vdb 2M")
    finally:
        copy.unlink()


def test_a_disk_that_the_guest_does_not_release_stays(vm, monkeypatch):
    make(start=True)
    monkeypatch.setattr(live, "UNPLUG_SECONDS", 0)
    vm("disk add web 1M")
    assert "has not released vdb" in vm("disk detach web vdb", 1)
    assert rows(vm)[1][:2] == ("vdb", "attached") and len(rows(vm)) == 2


def test_a_sata_disk_waits_for_the_next_start(vm):
    make(start=True)
    assert "next start" in vm("disk add web 1M --bus sata")
    assert rows(vm)[1][:2] == ("sda", "attaching") and state("web") == "paused"


def test_a_disk_of_another_guest_is_neither_taken_nor_deleted(vm):
    disk, _ = make(), make("db")
    assert "other guests depend on local/db.qcow2: vm db" in vm("disk attach web local/db.qcow2", 1)
    assert "already uses" in vm("disk attach web local/web.qcow2", 1)
    define("twin", f"<disk type='file'><source file='{disk}'/><target dev='vda'/></disk>")
    assert "vm twin" in vm("disk move web vda nas", 1)
    vm("disk detach web vda")
    assert "is kept" in vm("disk delete web local/web.qcow2") and disk.exists()


def test_a_copied_record_owns_nothing(vm):
    make()
    vm("disk detach web vda")
    stored = read_vm("web", ClusterSnapshot()).stored
    copy = stored.as_clone("copy", "0a1b2c3d-1111-4222-8333-444444444444")
    run(["virsh", "define", "/dev/stdin"], input=copy.xml)
    assert (
        vm("disk list copy --json") == []
        and plan_delete_volumes(read_vm("copy", ClusterSnapshot())) == ()
    )


@pytest.mark.parametrize(
    "words, reason",
    [
        ("disk add web 1M --storage none", "no storage none"),
        ("disk add web 1K", "too small"),
        ("disk resize web vdz 1G", "no disk vdz"),
        ("disk attach web local/../web.qcow2", "not the name of a volume"),
        ("disk attach web local/none", "does not exist"),
        ("snapshot web a/b", "pattern"),
        ("rollback web none", "no snapshot none"),
        ("clone web web", "already exists"),
        ("clone web web2 --linked", "needs a template"),
    ],
)
def test_bad_input_changes_nothing(vm, words, reason):
    disk = make()
    assert reason in vm(words, 1) and list_files() == [str(disk)]


@BOTH
def test_a_dry_run_changes_nothing(vm, start):
    make(start=start)
    vm("snapshot web one --memory")
    vm("disk add web 1M")
    before = list_files(), read_vm("web", ClusterSnapshot()), vm("disk list web --json")
    for words in (
        "disk add web 1M",
        "disk resize web vda 1G",
        "disk move web vdb nas",
        "disk detach web vdb",
        "snapshot web two --memory",
        "snapshot web one --remove",
        "rollback web one",
        "clone web web2",
    ):
        assert "qemu-img" in (said := vm(f"{words} --dry-run")) or "virsh" in said
    assert (list_files(), read_vm("web", ClusterSnapshot()), vm("disk list web --json")) == before
    assert not list(POOL_PATH.glob(".*"))


def test_a_copy_is_raw_where_qcow2_is_impossible(vm, monkeypatch):
    make(start=False)
    name = NodeStorages.name_volume
    monkeypatch.setattr(NodeStorages, "name_volume", lambda *x, **y: name(*x, **y | {"raw": True}))
    vm("clone web copy --format=qcow2")
    vm("disk move web vda nas --format=qcow2")
    assert [path[-4:] for path in list_files()] == [".raw", ".raw"]
