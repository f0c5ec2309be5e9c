"""`slipway vm` with real libvirt, virt-install and QEMU, on a node with two bridges."""

from __future__ import annotations

import fcntl
import json
import os
import re
import subprocess
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from agent.__main__ import main
from agent.access.rights import read_rights
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Caller, Role
from agent.core.errors import SlipwayError
from agent.core.process import export_variable, run
from agent.guest_model import firmware
from agent.guest_model.document import serialize
from agent.guest_model.metadata import GuestMetadata, read_metadata, with_metadata
from agent.guest_model.new_vm import get_recommended_bus
from agent.guest_model.vm import Vm, get_seed_path
from agent.guests import shutdown
from agent.guests.vm import definition, osinfo
from agent.guests.vm.seed import write_seed
from agent.guests.vm.snapshots import needs
from agent.network.guest_networks.needs import NodeNetworks
from agent.node import guest_lock, hypervisor
from agent.ownership import sync
from agent.ownership.keys import definition_copy_path
from agent.ownership.plan import UndefineVm
from tests.places import TOP
from tests.root.agent.guests.vm.real_node import POOL, SMALL, list_files, node, vm
from tests.unit.agent import own_node
from tests.unit.agent.access.calls import call as call_as
from tests.unit.agent.access.conftest import create_pool, grant
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.guests.vm.volumes.vms import failing_virsh

__all__ = ["node", "vm"]

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG7VjzJ0mBq0kq1Zt3Xb5m3a9uWl0Yb8o7x3v0c1d2e3 ann@pc"


@pytest.fixture
def image(tmp_path):
    (tmp_path / "raw").write_bytes(b"system".ljust(2 << 20, b"\0"))
    run(["qemu-img", "convert", "-O", "qcow2", tmp_path / "raw", tmp_path / "cloud.qcow2"])
    return tmp_path / "cloud.qcow2"


def make_iso(path, label="DATA"):
    run(
        [
            "xorrisofs",
            "-quiet",
            "-volid",
            label,
            "-publisher",
            "MICROSOFT CORPORATION",
            "-output",
            path,
            TOP / "README.md",
        ]
    )
    return path


def read_seed(uuid, name):
    with TemporaryDirectory() as folder:
        run(["osirrox", "-indev", get_seed_path(uuid), "-extract", f"/{name}", f"{folder}/file"])
        return Path(folder, "file").read_text()


def define_with_virsh(name, devices="", boot=""):
    nic = "<interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface>"
    ports = "<controller type='pci' model='pcie-root-port'/>" * 7
    ports = "<controller type='pci' index='0' model='pcie-root'/>" + ports
    own_node.define(name, nic + ports + devices, boot)
    run(["virsh", "metadata", name, "urn:example", "--key", "other", "--set", "<note>kept</note>"])


def read_running(name):
    return Vm(hypervisor.read_definition(name))


def test_a_vm_from_a_cloud_image_starts_with_its_seed_and_leaves_nothing(vm, image, tmp_path):
    (tmp_path / "key.pub").write_text(f"# Ann\r\n{KEY}\r\n", encoding="utf-16", newline="")
    (tmp_path / "password").write_text("correct horse\n")
    words = ("create", "web", *SMALL, "--image", image, "--ssh-key", tmp_path / "key.pub")
    words += ("--password-file", tmp_path / "password", "--user", "ann", "--tags", "b,a")
    words += ("--ip", "192.0.2.7/24", "--gateway", "192.0.2.1", "--start-at-boot")
    plan = vm(*words, "--dry-run")
    assert "qemu-img convert" in plan and "$6$" not in plan and "horse" not in plan
    assert not list_files() and not hypervisor.list_vms()

    vm(*words)
    shown = vm.show("web")
    assert (shown["state"], shown["start_at_boot"], shown["pending"]) == ("running", True, [])
    assert shown["metadata"]["tags"] == ["a", "b"] and "$6$" not in json.dumps(shown)
    run(["qemu-img", "compare", "-U", image, shown["disks"]["vda"]])
    running = read_running("web")
    assert "discard='unmap'" in running.xml and "org.qemu.guest_agent.0" in running.xml
    assert str(get_seed_path(shown["uuid"])) in run(["virsh", "domblklist", "web"]).stdout
    user = json.loads(read_seed(shown["uuid"], "user-data").removeprefix("#cloud-config"))
    assert (user["ssh_authorized_keys"], user["password"][:3]) == ([KEY], "$6$")
    nic = json.loads(read_seed(shown["uuid"], "network-config"))["config"][0]
    assert nic["mac_address"] == shown["nics"][0]["mac"]
    assert nic["subnets"] == [{"type": "static", "address": "192.0.2.7/24", "gateway": "192.0.2.1"}]
    first = sha256(get_seed_path(shown["uuid"]).read_bytes()).hexdigest()
    write_seed(running)
    assert sha256(get_seed_path(shown["uuid"]).read_bytes()).hexdigest() == first

    assert "cloud-init" in vm("set", "web", "--ip", "dhcp")
    assert "net0: dhcp\n" in vm("show", "web")
    assert "already exists" in vm(*words, status=1)
    assert "is running" in vm("delete", "web", status=1)
    vm("stop", "web", "--force")
    assert not get_seed_path(shown["uuid"]).exists()
    vm("set", "web", "--protected")
    assert "protected" in vm("delete", "web", status=1)
    vm("set", "web", "--no-protected")
    vm("delete", "web")
    assert not list_files() and not hypervisor.list_vms()


@pytest.fixture
def isos():
    """A directory that QEMU's user may enter."""
    with TemporaryDirectory() as name:
        Path(name).chmod(0o711)
        yield Path(name)


def test_an_iso_in_a_private_directory_is_refused(vm, tmp_path):
    said = vm("create", "office", *SMALL, "--iso", make_iso(tmp_path / "private.iso"), status=1)
    assert "slipway image upload" in said
    assert not list_files() and not hypervisor.list_vms()


@pytest.mark.usefixtures("node")
@pytest.mark.parametrize(("system", "bus"), [("debian13", "virtio"), ("fedora9", "ide")])
def test_the_recommendation_reads_no_volume(tmp_path, monkeypatch, system, bus):
    """Volumes can be on a dead share. fedora9 has a virtio driver for NICs, but not disks."""
    monkeypatch.setattr(osinfo, "CACHE_DIR", tmp_path)
    log = tmp_path / "calls"
    with (
        export_variable("LIBVIRT_LOG_FILTERS", "1:libvirt."),
        export_variable("LIBVIRT_LOG_OUTPUTS", f"1:file:{log}"),
    ):
        recommended = osinfo.generate_definition("web", system, "qemu", "vmbr0")
    assert get_recommended_bus(recommended) == bus
    calls = set(re.findall(r"debug : (vir\w+):", log.read_text()))
    assert "virConnectGetCapabilities" in calls
    assert not calls & {"virStoragePoolListAllVolumes", "virStoragePoolRefresh"}


def test_windows_is_detected_and_gets_uefi_and_a_tpm(vm, isos):
    assert osinfo.detect_os(make_iso(isos / "data.iso")) == ""
    iso = make_iso(isos / "windows.iso", "CCCOMA_X64FRE_EN-US_DV9")
    vm("create", "office", "--no-kvm", "--disk", "8M", "--iso", iso, "--no-start")
    shown = vm.show("office")
    hardware, stored = shown["hardware"], definition.read_vm("office", ClusterSnapshot()).stored
    assert (hardware["firmware"], hardware["tpm"], hardware["isos"]) == ("uefi", True, [str(iso)])
    assert (hardware["memory_bytes"], hardware["sockets"], hardware["cores"]) == (4 << 30, 1, 2)
    assert list(shown["disks"]) == ["sda"] and shown["nics"][0]["model"] == "e1000e"
    assert "OVMF_VARS_4M.ms.fd" in stored.xml and shown["cloud_init"] is None
    firmware.write_state(stored, {firmware.VARIABLES: b"keys", firmware.TPM_FILES[0]: b"seal"})
    vm("delete", "office")
    assert firmware.read_state(stored) == {} and iso.exists() and not list_files()


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("--bridge", "vmbr9"), "not a bridge"),
        (("--bridge", "vmbr9", "--vlan", "20"), "not a bridge"),
        (("--storage", "nas"), "no storage nas"),
        (("--os", "plan9x"), "no operating system plan9x"),
        (("--ssh-key", "-----BEGIN OPENSSH PRIVATE KEY-----\nsecret"), "not an SSH public key"),
        (("--cores", "3", "--sockets", "2"), "divided equally"),
        (("--cpu", "Imaginary"), "cannot provide the CPU model"),
        (("--display", "spice"), "SPICE is not installed"),
        (("--pci", "ffff:ff:1f.7"), "no PCI device"),
        # Only libvirt refuses this, after the disk was created.
        (("--usb", "0000:0000"), "Zero is not permitted"),
    ],
)
def test_a_refused_creation_leaves_nothing(vm, words, reason):
    said = vm("create", "web", *SMALL, *words, status=1)
    assert reason in said and "secret" not in said
    assert not list_files() and not hypervisor.list_vms()


def test_a_call_that_fails_after_its_effect_is_undone(vm):
    define_with_virsh("old")
    with failing_virsh("define", works=True), failing_virsh("new", works=True):
        vm("create", "web", *SMALL, status=1)
        vm("rename", "old", "new", status=1)
    assert not list_files() and [each.name for each in hypervisor.list_vms()] == ["old"]


def test_a_running_vm_of_virsh_changes_live_and_keeps_foreign_xml(vm, isos):
    define_with_virsh("old", "<watchdog model='i6300esb'/>")
    vm("set", "old", "--max-cores", "4", "--iso", make_iso(isos / "one.iso"))
    vm("start", "old")
    assert vm.show("old")["pending"] == []
    two, note = make_iso(isos / "two.iso"), '--first <line> & "more"\nsecond'
    said = vm("set", "old", "--cores", "2", "--iso", two, f"--description={note}", "--tags", "a")
    said += vm("nic", "add", "old", "--bridge", "vmbr1")
    said += vm("nic", "set", "old", "net0", "--bridge", "vmbr1", "--no-connected")
    assert said == ""
    shown, xml = vm.show("old"), read_running("old").xml
    assert shown["pending"] == [] and shown["metadata"]["description"] == note
    assert "two.iso" in xml and xml.count("bridge='vmbr1'") == 2 and '"tags": ["a"]' in xml

    assert "wait for a restart: memory_bytes" in vm("set", "old", "--memory", "96M")
    pending = [(x["setting"], x["current"], x["next"]) for x in vm.show("old")["pending"]]
    assert pending == [("memory_bytes", str(64 << 20), str(96 << 20))]
    assert "virsh --connect qemu:///system start" in vm("reboot", "old", "--dry-run")
    vm("suspend", "old")
    assert vm.show("old")["state"] == "paused" and "suspended" in vm("stop", "old", status=1)
    vm("resume", "old")
    assert "keeps running" in vm("stop", "old", "--timeout", "1", status=1)
    assert "reset --domain old" in vm("reboot", "old", "--force", "--dry-run")
    assert "powering it off" in vm("stop", "old", "--timeout", "1", "--force-after-timeout")
    vm("nic", "remove", "old", "net0")
    assert [nic["name"] for nic in vm.show("old")["nics"]] == ["net1"]
    stored = definition.read_vm("old", ClusterSnapshot()).stored.xml
    assert ">kept</other:note>" in stored and "i6300esb" in stored


def test_libvirt_accepts_every_hardware_option(vm):
    define_with_virsh("old", "<graphics type='vnc' passwd='hunter2'/>")
    words = (
        "set",
        "old",
        "--memory",
        "256M",
        "--balloon",
        "128M",
        "--cores",
        "4",
        "--sockets",
        "2",
    )
    words += ("--numa", "--pin", "0", "--numa-nodes", "0", "--hugepages", "2M", "--cpu", "Nehalem")
    words += ("--usb", "046D:c52b", "--rate", "12", "--mtu", "1400", "--no-nested", "--cloud-init")
    words += ("--chipset", "i440fx", "--cpu-limit", "1.5", "--watchdog", "pause", "--queues", "2")
    assert "hunter2" not in vm(*words, "--dry-run")
    vm(*words)
    vm("set", "old", "--memory", "512M", "--cores", "6")
    shown = vm.show("old")
    expected = {"memory_bytes": 512 << 20, "cores": 6, "sockets": 2, "numa": True, "cpu": "Nehalem"}
    expected |= {"pinning": "0", "hugepages": True, "usb": ["046d:c52b"], "nested": False}
    assert expected.items() <= shown["hardware"].items()
    expected = {"chipset": "i440fx", "cpu_limit": 1.5, "watchdog_action": "pause"}
    assert expected.items() <= shown["devices"].items() and "2 queues" in vm("show", "old")
    assert (shown["nics"][0]["rate"], shown["nics"][0]["mtu"]) == (12, 1400)
    assert "hunter2" in definition.read_vm("old", ClusterSnapshot()).stored.xml
    words = ("--no-numa", "--pin", "none", "--numa-nodes", "none", "--hugepages", "none")
    words += ("--usb", "none", "--balloon", "none", "--display", "none", "--no-cloud-init")
    vm(
        "set",
        "old",
        *words,
        "--rate",
        "0",
        "--cpu",
        "cluster",
        "--cpu-limit",
        "0",
        "--watchdog",
        "none",
    )
    vm("start", "old")
    assert vm.show("old")["pending"] == [] and "cdrom" not in read_running("old").xml


@pytest.fixture
def copy(vm, monkeypatch):
    """The copy of "ha", a VM that libvirt does not know, as under Pacemaker."""
    define_with_virsh("ha")
    path = definition_copy_path("vm-ha")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(hypervisor.read_definition("ha", stored=True))
    run(["virsh", "undefine", "ha"])
    monkeypatch.setattr(definition, "find_resource", lambda _kind, name, _: f"vm-{name}")
    monkeypatch.setattr(definition.owner, "read_active_nodes", lambda *_: {})
    yield path
    path.unlink()


def test_an_ha_managed_vm_changes_in_its_copy(vm, copy):
    vm("set", "ha", "--memory", "80M", "--tags", "db")
    assert vm.show("ha")["state"] == "stopped" and not hypervisor.list_vms()
    run(["virsh", "create", copy])
    assert vm("nic", "add", "ha", "--bridge", "vmbr1") == ""
    vm("set", "ha", "--cores", "2")
    assert {each["setting"] for each in vm.show("ha")["pending"]} == {"cores", "max_cores"}
    before = copy.read_text()
    assert "could no longer fail over" in vm("set", "ha", "--hugepages", "2M", status=1)
    assert "Pacemaker decides" in vm("set", "ha", "--start-at-boot", status=1)
    broken = definition.plan_definition_change(
        definition.read_vm("ha", ClusterSnapshot()),
        lambda each: Vm(each.xml.replace("q35", "imaginary")),
    )
    with pytest.raises(SlipwayError, match="libvirt rejects the change"):
        broken[0].call()
    assert copy.read_text() == before and not hypervisor.list_persistent_vms()
    run(["virsh", "destroy", "ha"])
    run(["virsh", "create", copy])
    shown = vm.show("ha")
    assert (shown["pending"], len(shown["nics"]), shown["hardware"]["cores"]) == ([], 2, 2)


def test_an_ha_managed_vm_also_changes_in_libvirt_if_it_is_defined_there(vm, copy):
    """An interrupted `ha add` leaves this. The synchronization copies libvirt's definition."""
    run(["virsh", "define", copy])
    run(["virsh", "desc", "ha", "--config", "not copied yet"])
    vm("set", "ha", "--tags", "db")
    for xml in (copy.read_text(), hypervisor.read_definition("ha", stored=True)):
        metadata = read_metadata(Vm(xml))
        assert (metadata.tags, metadata.description) == (("db",), "not copied yet")


def test_an_ha_managed_vm_is_found_while_libvirt_forgets_it(copy, monkeypatch):
    monkeypatch.setattr(hypervisor, "is_persistent", lambda _name: True)
    assert definition.read_vm("ha", ClusterSnapshot()).stored == Vm(copy.read_text())


def test_an_outdated_definition_is_deleted_unless_the_vm_leaves_ha(vm, monkeypatch, tmp_path):
    vm("create", "web", *SMALL, "--firmware", "uefi")
    stored, managed = definition.read_vm("web", ClusterSnapshot()).stored, set()
    firmware.write_state(stored, {firmware.VARIABLES: b"boot entries"})
    run(["virsh", "snapshot-create-as", "web", "--disk-only"])
    monkeypatch.setattr(sync.query, "list_ha_guests", lambda _folder: managed)
    executor = sync.SyncExecutor("node1", Memory(), earlier=tmp_path)
    executor.do(UndefineVm("vm-web"))
    managed.add("vm-web")
    with (guest_lock.FOLDER / "web.lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        executor.do(UndefineVm("vm-web"))
    assert hypervisor.list_persistent_vms() == {"web"}
    executor.do(UndefineVm("vm-web"))
    assert not hypervisor.list_persistent_vms()
    executor.do(UndefineVm("vm-web"))
    assert [Vm(path.read_text()).uuid for path in tmp_path.glob("web.*")] == [stored.uuid]
    assert firmware.read_state(stored) == {firmware.VARIABLES: b"boot entries"}


def test_a_vm_that_is_named_like_the_id_of_another_is_not_taken_for_it(vm):
    define_with_virsh("other")
    vm("start", "other")
    name = run(["virsh", "domid", "other"]).stdout.strip()
    before = hypervisor.read_definition("other")
    vm("create", name, *SMALL, "--start-at-boot")
    vm("start", name)
    vm("set", name, "--tags", "db")
    vm("nic", "add", name, "--bridge", "vmbr1")
    vm("disk", "add", name, "1M")
    vm("suspend", name)
    assert hypervisor.list_active_vms() == {"other": True, name: False}
    vm("stop", name, "--force")
    vm("rename", name, "new")
    assert hypervisor.read_definition("other") == before
    seen = {each.name: (each.state, each.autostart) for each in hypervisor.list_vms()}
    assert seen == {"other": ("running", False), "new": ("stopped", True)}


def test_a_vm_is_not_taken_for_one_whose_name_is_a_part_of_its_own(vm):
    define_with_virsh("17")
    uuid = definition.read_vm("17", ClusterSnapshot()).stored.uuid
    assert not definition.make_identity_check("17", uuid).problem(run)
    assert definition.make_identity_check("7", uuid).problem(run) == "found: <name>17</name>"


def test_a_renamed_vm_keeps_its_uefi_variables_apart_from_its_successor(vm):
    uefi = "<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>"
    define_with_virsh("old", boot=uefi)
    define_with_virsh("taken")
    before = definition.read_vm("old", ClusterSnapshot()).stored
    firmware.write_state(before, {firmware.VARIABLES: b"boot entries"})
    assert "already exists" in vm("rename", "old", "taken", status=1)
    vm("rename", "old", "new")
    after = definition.read_vm("new", ClusterSnapshot()).stored
    assert after.uuid == before.uuid and "no VM old" in vm("show", "old", status=1)
    assert firmware.read_state(after) == {firmware.VARIABLES: b"boot entries"}
    assert not firmware.get_default_nvram_path("old").exists()


def test_delete_keeps_what_another_vm_uses(vm):
    vm("create", "web", *SMALL, "--disk", "8M", "--firmware", "uefi")
    stored, disks = definition.read_vm("web", ClusterSnapshot()).stored, vm.show("web")["disks"]
    firmware.write_state(stored, {firmware.VARIABLES: b"boot entries"})
    twin = stored.xml.replace("<name>web<", "<name>twin<")
    root = Vm(twin.replace(f"<uuid>{stored.uuid}</uuid>", "")).copy_root()
    root.find("devices").remove(root.findall("devices/disk")[1])
    run(["virsh", "define", "/dev/stdin"], input=serialize(root))
    assert "is kept" in vm("delete", "web")
    assert list_files() == [Path(disks["vda"])] and firmware.read_state(stored)


def test_a_template_does_not_start_even_with_virsh(vm):
    define_with_virsh("base")
    template = with_metadata(
        definition.read_vm("base", ClusterSnapshot()).stored, GuestMetadata(template=True)
    )
    run(["virsh", "define", "/dev/stdin"], input=template.xml)
    assert "is a template" in vm("start", "base", status=1)
    assert "is a template" in run(["virsh", "start", "base"], check=False).stderr


def test_the_console_connects(vm):
    define_with_virsh("old", "<console type='pty'/>")
    assert "not running" in vm("console", "old", status=1)
    vm("start", "old")
    # libvirt locks the console with a file in this folder.
    Path("/run/lock").mkdir(exist_ok=True)
    terminal, other_end = os.openpty()
    argv = ["slipway", "vm", "console", "old"]
    with (
        subprocess.Popen(argv, stdin=other_end, stdout=other_end, stderr=other_end) as console,
        open(terminal, "r+b", buffering=0) as screen,
    ):
        os.close(other_end)
        assert b"Connected to domain 'old'" in screen.readline()
        console.terminate()


def test_guests_start_at_boot_in_their_order(vm, tmp_path):
    own_node.stand_in("lxc-ls", "")
    for name in ("a", "b", "c"):
        own_node.define(name)
        vm("set", name, "--start-at-boot")
    shutdown.defer_autostart(tmp_path)
    assert not list(tmp_path.iterdir())
    vm("set", "c", "--start-order", "1")
    vm("set", "b", "--start-order", "2")
    shutdown.defer_autostart(tmp_path)
    assert hypervisor.ORDERED_START.exists()
    shutdown.start_previously_running_guests(tmp_path)
    ids = {name: int(run(["virsh", "domid", name]).stdout) for name in "abc"}
    assert sorted(ids, key=ids.get) == ["c", "b", "a"] and not hypervisor.ORDERED_START.exists()


def test_numbers_are_chosen_kept_and_freed(vm, capsys):
    vm("create", "web", *SMALL, "--number", 205)
    assert "already exists" in vm("clone", "web", "copy", "--number", 205, status=1)
    vm("clone", "web", "copy", "--number", 206)
    vm("rename", "web", "shop")
    run(["virsh", "domrename", "copy", "spare"])
    vm("delete", "shop")
    vm("clone", "spare", "web", "--number", 205)
    assert main(["guest", "numbers"]) == 0
    assert capsys.readouterr().out.split() == "205 vm web node1 206 vm spare node1".split()


def test_a_pools_administrator_manages_a_vm_but_reaches_nothing_else(vm):
    ann = Caller("ann", Role.ANYONE, scoped_role=Role.ADMINISTRATOR, grantees=("user:ann",))
    create_pool("shop")
    grant("administrator", users=["ann"], pool="shop")
    call_as(ann, "vm.create", name="web", pool="shop", kvm=False, disks=[8 << 20])
    run(["qemu-img", "create", "-f", "qcow2", POOL / "other.qcow2", "1M"])
    with pytest.raises(SlipwayError, match="not a detached disk of the VM"):
        call_as(ann, "vm.disk.attach", name="web", volume="local/other.qcow2")
    call_as(ann, "vm.disk.detach", name="web", disk="vda")
    (row,) = call_as(ann, "vm.disk.list", name="web")
    call_as(ann, "vm.disk.attach", name="web", volume=row.volume)
    vm("set", "web", "--pin", "0")
    call_as(ann, "vm.snapshot.create", name="web", snapshot="pinned")
    vm("set", "web", "--pin", "none")
    with pytest.raises(SlipwayError, match="a rollback that restores the CPU or NUMA pinning"):
        call_as(ann, "vm.rollback", name="web", snapshot="pinned")
    call_as(ann, "vm.rename", name="web", new="shop")
    call_as(ann, "vm.clone", name="shop", new_name="copy", pool="shop")
    call_as(ann, "vm.delete", name="shop")
    (member,) = read_rights().config.pools["shop"].guests
    assert member.startswith("vm/copy/")


def test_a_snapshot_keeps_its_iso_and_a_rollback_checks_its_needs_first(vm, tmp_path):
    assert main(["image", "upload", str(make_iso(tmp_path / "setup.iso"))]) == 0
    vm("create", "pc", *SMALL, "--iso", "setup.iso", "--bridge", "vmbr1", "--start")
    vm("snapshot", "pc", "cold")
    vm("snapshot", "pc", "warm", "--memory")
    vm("set", "pc", "--iso", "none")
    assert main(["image", "delete", "local:setup.iso"]) == 1
    next(POOL.rglob("setup.iso")).unlink()
    assert "cannot start without" in vm("rollback", "pc", "warm", status=1)
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(needs, "read_node_networks", lambda _: NodeNetworks(bridges=("vmbr0",)))
        assert "lacks the network vmbr1" in vm("rollback", "pc", "cold", "--start", status=1)
    assert "pc" in hypervisor.list_active_vms()
    assert "is empty, because" in vm("rollback", "pc", "cold", "--start")
    assert "pc" in hypervisor.list_active_vms()


def test_a_deleted_vm_leaves_no_file_of_libvirts_snapshots(vm):
    vm("create", "shop", *SMALL)
    for name in ("first", "second"):
        run(["virsh", "snapshot-create-as", "shop", name, "--disk-only"])
    run(["virsh", "snapshot-revert", "shop", "first"])
    assert len(list_files()) == 3 and "kept" not in vm("delete", "shop")
    assert list_files() == []
    vm("create", "shop", *SMALL)
    run(["virsh", "snapshot-create-as", "shop", "unknown", "--disk-only", "--no-metadata"])
    assert "shop-vda.qcow2 is kept" in vm("delete", "shop")


def test_a_reassigned_disk_is_deleted_with_its_new_vm_only(vm):
    for name in ("old", "new"):
        vm("create", name, *SMALL)
    assert "no detached disk" in vm(
        "disk", "reassign", "old", "local/old-vda.qcow2", "new", status=1
    )
    vm("disk", "detach", "old", "vda")
    vm("start", "old")
    vm("disk", "reassign", "old", "local/old-vda.qcow2", "new")
    vm("disk", "resize", "new", "vdb", "9M")
    vm("stop", "old", "--force")
    assert json.loads(vm("disk", "list", "old", "--json")) == []
    vm("delete", "old")
    rows = json.loads(vm("disk", "list", "new", "--json"))
    assert (rows[1]["volume"], rows[1]["size_bytes"]) == ("local/old-vda.qcow2", 9 << 20)
    vm("delete", "new")
    assert list_files() == []
