"""A restore puts back what was there, and a replacement loses nothing that the backup lacks."""

import os
import shutil
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup.replacement import containers, vms
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import listening
from agent.guest_model.disks import list_disks
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.nics import list_nics
from agent.guest_model.volume_record import read_volume_record
from agent.guests.container.definition import read_container
from agent.guests.vm.definition import read_vm
from agent.guests.vm.disks.orphans import delete_orphan
from agent.node import hypervisor
from agent.node.storage import MOUNTS, Directory
from agent.ownership.unfinished import list_notes
from agent.storage.images import POOL_PATH
from tests.root.agent.guests.container.real_node import make_name
from tests.root.agent.guests.settings.guests import back_up, call, create, delete, read_identity

pytestmark = pytest.mark.usefixtures("node")
WEB, COPY = make_name("web"), make_name("copy")
MIB = 1 << 20


@pytest.fixture
def said():
    lines = []
    with listening(lambda message: lines.append(message.text)):
        yield lines


@pytest.fixture
def fast(tmp_path):
    """A second storage."""
    hypervisor.register_pool("fast", Directory(path=tmp_path))
    yield tmp_path
    run(["virsh", "pool-destroy", "fast"], check=False)
    run(["virsh", "pool-undefine", "fast"], check=False)


def list_paths(name=WEB):
    return {
        x.target: Path(x.source.path) for x in list_disks(read_vm(name, ClusterSnapshot()).stored)
    }


def list_folders(name=WEB):
    return [path.parent for path in list_paths(name).values()]


def list_detached():
    return [
        Path(x.path) for x in read_volume_record(read_vm(WEB, ClusterSnapshot()).stored).detached
    ]


def write(path, byte):
    run(["qemu-io", "-c", f"write -P {byte} 0 64k", path])


def has(path, byte):
    return run(["qemu-io", "-r", "-c", f"read -P {byte} 0 64k", path], check=False).status == 0


def add_disk(byte, **values):
    before = list_paths()
    call("vm.disk.add", name=WEB, size_bytes=MIB, **values)
    [(target, path)] = list_paths().items() - before.items()
    write(path, byte)
    return target, path


def replace(**values):
    return call("backup.replace", guest=WEB, target="local", **values)


def test_each_disk_of_a_vm_returns_to_its_storage(fast):
    create("vm", WEB)
    target, _ = add_disk(1, storage="fast")
    back_up(WEB)
    replace()
    assert list_folders() == [POOL_PATH, fast]
    delete("vm", WEB)
    call("backup.restore", guest=WEB, target="local")
    assert list_folders() == [POOL_PATH, fast] and has(list_paths()[target], 1)
    call("backup.restore", guest=WEB, target="local", name=COPY, storage="local")
    assert list_folders(COPY) == [POOL_PATH, POOL_PATH]
    call("vm.disk.move", name=WEB, disk=target, storage="local")
    replace()
    assert list_folders() == [POOL_PATH, POOL_PATH] and not list_detached()


def test_only_a_missing_local_storage_is_replaced_unasked(fast, said):
    create("vm", WEB)
    add_disk(1, storage="fast")
    back_up(WEB)
    delete("vm", WEB)
    run(["virsh", "pool-destroy", "fast"])
    with pytest.raises(SlipwayError, match="cannot return to its storage: .* fast is not active"):
        call("backup.restore", guest=WEB, target="local")
    run(["virsh", "pool-undefine", "fast"])
    call("backup.restore", guest=WEB, target="local")
    assert list_folders() == [POOL_PATH, POOL_PATH]
    assert any("is restored to the node's own storage" in line for line in said)
    delete("vm", WEB)
    [backup] = POOL_PATH.glob(f"backup/vm/{WEB}/*")
    (backup / "checksums.json").unlink()
    for path in backup.glob("*.xml"):
        path.write_text(path.read_text().replace(str(fast), str(MOUNTS / "gone")))
    with pytest.raises(SlipwayError, match="shared storage that this node lacks: 'gone'"):
        call("backup.restore", guest=WEB, target="local")
    call("backup.restore", guest=WEB, target="local", storage="local")


def test_a_vm_keeps_the_disks_that_the_backup_lacks(said):
    create("vm", WEB)
    [(root, old)] = list_paths().items()
    write(old, 1)
    target, excluded = add_disk(2)
    call("vm.disk.set", name=WEB, disk=target, backup=False)
    swapped, detached = add_disk(3)
    back_up(WEB)
    write(old, 4)
    call("vm.disk.detach", name=WEB, disk=swapped)
    target, successor = add_disk(5)
    assert target == swapped
    _, added = add_disk(6)
    call("vm.snapshot.create", name=WEB, snapshot="later")
    plan = "\n".join(replace(dry_run=True).commands)
    assert f"Deleting the volume local/{old.name}" in plan and has(old, 4)
    replace()
    kept = {excluded: 2, detached: 3, successor: 5, added: 6}
    assert set(list_detached()) == kept.keys() and all(has(*each) for each in kept.items())
    assert has(list_paths()[root], 1) and has(list_paths()[swapped], 3)
    assert {*POOL_PATH.glob(f"{WEB}*")} == {*kept, *list_paths().values()}
    assert {f"Deleting the volume local/{old.name}", "Deleting the snapshot later"} <= set(said)
    assert sum(line.startswith("Keeping") for line in said) == len(kept)
    assert f"{successor.name} (was {swapped}), which is not the saved one" in plan


def test_the_backup_is_named_and_an_excluded_disk_is_explained(said):
    create("vm", WEB)
    target, path = add_disk(1)
    back_up(WEB)
    [backup] = POOL_PATH.glob(f"backup/vm/{WEB}/*")
    call("vm.disk.set", name=WEB, disk=target, backup=False)
    plan = "\n".join(replace(dry_run=True).commands)
    assert f"{path.name} (was {target}), which is now excluded from backups" in plan
    with pytest.raises(SlipwayError) as caught:
        call("backup.restore", guest=WEB, target="local", dry_run=True)
    assert "--as" in caught.value.hint and "slipway backup replace" in caught.value.hint
    assert said.count(f"Using the backup {backup.name} of {WEB} (manual)") == 2


def test_a_vm_whose_disk_is_lost_is_replaced():
    create("vm", WEB)
    [(root, old)] = list_paths().items()
    write(old, 1)
    back_up(WEB)
    old.unlink()
    replace()
    assert has(list_paths()[root], 1) and not list_detached()


def test_a_vm_stays_as_it_is_if_libvirt_rejects_the_saved_definition():
    create("vm", WEB)
    back_up(WEB)
    before, [saved] = read_vm(WEB, ClusterSnapshot()), POOL_PATH.glob(
        f"backup/vm/{WEB}/*/definition.xml"
    )
    saved.with_name("checksums.json").unlink()
    saved.write_text(
        saved.read_text().replace("<devices>", "<devices><video><model/></video><rng/>")
    )
    with pytest.raises(SlipwayError):
        replace()
    assert read_vm(WEB, ClusterSnapshot()) == before and {*POOL_PATH.glob(f"{WEB}*")} == {
        *list_paths().values()
    }


@pytest.mark.parametrize("has_switched", [False, True])
def test_a_killed_replacement_leaves_one_whole_vm(monkeypatch, has_switched):
    create("vm", WEB)
    [(root, old)] = list_paths().items()
    write(old, 1)
    back_up(WEB)
    write(old, 2)
    if not (child := os.fork()):
        kill = vms.plan_described_call(lambda: os._exit(0), "power cut")
        if has_switched:
            monkeypatch.setattr(vms, "plan_autostart", lambda *_: kill)
        else:
            monkeypatch.setattr(vms, "plan_restore_non_disk_data", lambda *_: [kill])
        try:
            replace()
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    for note in list_notes():
        delete_orphan(note)
        note.forget()
    assert has(list_paths()[root], 1 if has_switched else 2)
    assert {*POOL_PATH.glob(f"{WEB}*")} == {list_paths()[root]}


def read_files():
    """Return the text in each disk of the container, by its name."""
    files = {
        str(each.disk): each.path / "text" for each in read_container(WEB, ClusterSnapshot()).disks
    }
    return {name: path.read_text() for name, path in files.items() if path.exists()}


def write_files(text):
    for each in read_container(WEB, ClusterSnapshot()).disks:
        (each.path / "text").write_text(f"{text} {each.disk}")
        shutil.chown(each.path / "text", *[each.path.stat().st_uid] * 2)


def test_a_container_keeps_the_disks_that_the_backup_lacks(said):
    create("container", WEB)
    for path in ("/srv", "/cache"):
        call("container.disk.add", name=WEB, path=path, size="64M")
    call("container.disk.set", name=WEB, disk="/cache", backup=False)
    write_files("old")
    back_up(WEB)
    call("container.disk.add", name=WEB, path="/new", size="64M")
    write_files("new")
    identity, replaced = (
        read_identity("container", WEB),
        read_container(WEB, ClusterSnapshot()).disks[:2],
    )
    replace()
    expected = {"rootfs": "old rootfs", "/srv": "old /srv"}
    assert read_files() == expected | {"disk2": "new /cache", "disk3": "new /new"}
    assert not any(each.volume.exists() for each in replaced)
    assert {f"Deleting the volume {each.volume.location}" for each in replaced} <= set(said)
    assert "Keeping disk3 (was /new), which the backup lacks, detached" in said
    assert read_identity("container", WEB) == identity
    call("container.start", name=WEB)


def test_a_container_stays_as_it_is_if_the_switch_fails(monkeypatch):
    create("container", WEB)
    back_up(WEB)
    write_files("new")
    before, fail = read_container(WEB, ClusterSnapshot()), containers.Command(("false",))
    monkeypatch.setattr(containers, "plan_announce", lambda _container: fail)
    with pytest.raises(SlipwayError):
        replace()
    assert read_container(WEB, ClusterSnapshot()) == before and read_files() == {
        "rootfs": "new rootfs"
    }
    assert not list(before.disks[0].path.parent.glob(f"*{WEB}_*"))


def list_connected(kind, name):
    if kind == "vm":
        return [nic.connected for nic in list_nics(read_vm(name, ClusterSnapshot()).stored)]
    return [
        bool(nic.bridge)
        for nic in parse_nics(read_container(name, ClusterSnapshot()).config).values()
    ]


@pytest.mark.parametrize("kind", ["vm", "container"])
def test_a_copy_is_disconnected_until_it_is_connected(kind, said):
    create(kind, WEB)
    if not list_connected(kind, WEB):
        call("vm.nic.add", name=WEB)
    back_up(WEB)
    call("backup.restore", guest=WEB, target="local", name=COPY)
    assert list_connected(kind, COPY) == [False]
    [advice] = (line.split() for line in said if line.startswith("  slipway"))
    assert main(advice[1:]) == 0
    assert list_connected(kind, COPY) == [True]
    call("backup.replace", guest=COPY, source=WEB, target="local")
    assert list_connected(kind, COPY) == [False]
    delete(kind, COPY)
    call("backup.restore", guest=WEB, target="local", name=COPY, connect=True)
    replace()
    assert list_connected(kind, COPY) == list_connected(kind, WEB) == [True]
