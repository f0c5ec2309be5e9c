"""Shared LVM and ZFS over iSCSI: their settings, plans, and the activation of volumes."""

from __future__ import annotations

import io
import shlex
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from pydantic import ValidationError

from agent.__main__ import main
from agent.core.caller import Role
from agent.core.command_plan import command, format_plan, run_plan
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.operation import Operation, Request
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.guest_model.disk_locations import is_shared
from agent.guest_model.disks import list_disks, with_new_disk
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import SavedFile
from agent.guests.vm.disks.activation import activate_for_vm
from agent.guests.vm.snapshots.files import plan_fetch
from agent.node import hypervisor
from agent.storage import activation, connection, luns, registry, states, zfs_server
from agent.storage.model import Lvm, SharedLvm, ZfsIscsi, parse_storage
from agent.storage.plan import PoolState, plan_connect, plan_disconnect
from agent.storage.volumes.model import MIB, VolumeInfo
from agent.storage.volumes.query import read_storages
from agent.storage.volumes.zfs_iscsi import ZfsIscsiVolume

WWID, TARGET = "36001405a1b2c3d4e5f60718293a4b5c6", "iqn.2026-01.org.example:guests"
PASSWORD = "Zq7 'secret\""
SAN = SharedLvm(
    volume_group="san",
    wwids=(WWID,),
    portals=("192.0.2.5", "2001:db8::5"),
    target=TARGET,
    username="node",
)
TANK = ZfsIscsi(
    server="192.0.2.6", host_key="ssh-ed25519 AAAA root@nas", dataset="tank/my vms", target=TARGET
)
EMPTY_VM = Vm("<domain><name>web</name><devices/></domain>")


@pytest.fixture(autouse=True)
def node(tmp_path, monkeypatch):
    """Give a node without libvirt pools both storages, and connect them."""
    monkeypatch.setattr(registry, "load", lambda: {"san": SAN, "tank": TANK})
    monkeypatch.setattr(registry, "secret_path", lambda _name: tmp_path / "secret")
    monkeypatch.setattr(hypervisor, "list_pools", lambda: ())
    monkeypatch.setattr(hypervisor, "read_pool_states", dict)
    monkeypatch.setattr(states, "CONNECTED", tmp_path / "connected")
    (tmp_path / "secret").write_text(PASSWORD)
    run_plan(states.plan_mark_connected(name, x.kind) for name, x in registry.load().items())


@pytest.mark.parametrize(
    ("storage", "change"),
    [
        (SAN, {"wwids": []}),
        (SAN, {"wwids": [f"{WWID}\n}}"]}),
        (SAN, {"target": None}),
        (SAN, {"portals": []}),
        (SAN, {"target": "iqn.2026-01.org.example/../x"}),
        (SAN, {"volume_group": "zvol"}),
        (TANK, {"host_key": "ssh-ed25519 AAAA\nUser other"}),
        (TANK, {"target": "iqn.2026-01.org.example:Guests"}),
    ],
)
def test_invalid_settings_are_rejected(storage, change):
    with pytest.raises(ValidationError):
        parse_storage(storage.model_dump() | change)


def test_a_storage_without_a_pool_is_active_only_while_it_is_connected():
    assert connection.list_inactive_storages() == ()
    run_plan([states.plan_mark_disconnected("san")])
    assert connection.list_inactive_storages() == ("san",)
    with pytest.raises(SlipwayError, match="not active"):
        read_storages().get_volume("san", "web-vda")


def test_a_shared_group_cannot_also_be_a_local_storage():
    with pytest.raises(SlipwayError, match="the storage san uses the same volume group"):
        connection.connect_storage("thick", Lvm(volume_group="san"), dry_run=True)


@pytest.mark.parametrize("name", ["san", "tank"])
def test_a_disk_in_a_definition_leads_back_to_its_shared_volume(name):
    volume = read_storages().get_volume(name, "web-vda")
    (disk,) = list_disks(with_new_disk(EMPTY_VM, volume.source))
    assert read_storages().find_volume(disk.source) == volume and volume.shared
    assert is_shared(disk.source, registry.load())


def test_every_portal_is_used_and_only_root_can_read_the_password(tmp_path, monkeypatch):
    monkeypatch.setattr(luns, "ISCSI_RECORDS", tmp_path / "nodes")
    plan = list(plan_connect("san", SAN, PoolState(), "2001:db8::5"))
    text = format_plan(plan)
    assert "--portal 192.0.2.5:3260 --login -W" in text
    assert "--portal '[2001:db8::5]:3260' --login ||" in text
    assert text.index(f"multipath -a {WWID}") < text.index("--login")
    assert text.index("modprobe dm-multipath") < text.index("multipath -a")
    assert "Zq7" not in text and "virsh" not in text
    run_plan(step for step in plan if step.call and not step.writes)
    records = list((tmp_path / "nodes" / TARGET).iterdir())
    assert [each.stat().st_mode & 0o777 for each in records] == [0o600, 0o600]
    assert all(f"password = {PASSWORD}\n" in each.read_text() for each in records)


@pytest.mark.parametrize("shared", [False, True])
def test_the_sessions_of_another_storage_are_kept(shared):
    plan = plan_disconnect("san", SAN, PoolState(active=True, shares_target=shared))
    assert ("--logout" in format_plan(plan)) is not shared


def test_new_extents_are_zeroed():
    volume = read_storages().get_volume("san", "web-vda")
    for step, offset in (
        (volume.plan_allocate(MIB)[-1], 0),
        (volume.plan_grow(VolumeInfo(4 * MIB, "uuid"), 8 * MIB)[-2], 4 * MIB),
    ):
        assert step.argv[-4:] == ("--zeroout", "--offset", str(offset), "/dev/san/web-vda")


def test_a_volume_is_activated_before_a_snapshot_is_read_from_it(tmp_path):
    volume = read_storages().get_volume("san", "web-state")
    saved = SavedFile(volume=volume.source, size=1, sha256="0" * 64)
    assert [x.argv[0] for x in plan_fetch(saved, volume, tmp_path)] == ["lvchange", "qemu-img"]


def test_a_vm_does_not_get_a_volume_with_unzeroed_space(monkeypatch):
    said = SimpleNamespace(stdout="  8388608 slipway-1a,slipway-unzeroed-4194304\n")
    monkeypatch.setattr(activation, "run", lambda _argv: said)
    vm = with_new_disk(EMPTY_VM, read_storages().get_volume("san", "web-vda").source)
    with pytest.raises(SlipwayError, match="has not finished"):
        activate_for_vm(vm)


@pytest.fixture
def list_active(tmp_path, monkeypatch):
    """Replace device-mapper with a directory, and give a function that lists it."""
    devices = tmp_path / "dev"
    devices.mkdir()

    def run_tool(argv, check=True):
        if argv[0] == "dmsetup":
            Path(argv[-1]).unlink()
        elif "--activate" in argv:
            (devices / argv[-1].removeprefix("san/")).touch()
        return SimpleNamespace(stdout="  4194304\n")

    monkeypatch.setattr(SharedLvm, "device_folder", lambda _self: str(devices))
    monkeypatch.setattr(activation, "run", run_tool)
    monkeypatch.setattr(activation, "CLAIMS", tmp_path / "claims")
    monkeypatch.setattr(activation, "LOCK", tmp_path / "lock")
    return lambda: sorted(path.name for path in devices.iterdir())


def test_a_volume_is_active_only_while_a_vm_or_an_operation_needs_it(list_active):
    disk = f"<disk type='block'><source dev='{SAN.device_folder()}/web-vda'/></disk>"
    vm = Vm(f"<domain><name>web</name><devices>{disk}</devices></domain>")

    def copy(_request):
        run_plan(activation.plan_activate(SAN, name) for name in ("copy", "web-vda"))
        activate_for_vm(vm)
        activation.deactivate_for_vm("other")
        assert list_active() == ["copy", "web-vda"]
        run_plan([command("false")])

    with pytest.raises(CommandFailed):
        Operation("test.copy", copy, Role.ROOT, True, False, None)(Request())
    assert list_active() == ["web-vda"]
    activation.deactivate_for_vm("web")
    assert list_active() == []


def test_the_commands_of_the_hook_activate_and_deactivate(list_active, monkeypatch):
    disk = f"<disk type='block'><source dev='{SAN.device_folder()}/web-vda'/></disk>"
    xml = f"<domain><name>web</name><devices>{disk}</devices></domain>"
    for verb, active in (("activate", ["web-vda"]), ("deactivate", [])):
        monkeypatch.setattr(sys, "stdin", io.StringIO(xml))
        assert main(["guest", f"{verb}-disks"]) == 0
        assert list_active() == active


@pytest.mark.parametrize(
    ("stage", "source", "calls", "status"),
    [
        ("prepare", "/dev/san/web-vda", "guest activate-disks\n", 1),
        ("release", "/dev/san/web-vda", "guest deactivate-disks\n", 0),
        ("prepare", "/srv/web.qcow2", "", 0),
    ],
)
def test_a_vm_does_not_start_if_its_activation_fails(tmp_path, stage, source, calls, status):
    hook = (TEMPLATES / "package/etc/libvirt/hooks/qemu.d/slipway").read_text()
    hook = hook.replace("/run/slipway/connected-storages", str(states.CONNECTED))
    hook = hook.replace("/usr/bin/slipway", "fail").replace("/etc/", f"{tmp_path}/")
    script = f'fail() {{ echo "$@"; return 1; }}\n{hook}'
    argv = ["sh", "-c", script, "hook", "web", stage]
    done = run(argv, input=f"<source dev='{source}'/>", check=False)
    assert (done.stdout, done.status) == (calls, status)


def test_the_claims_of_a_killed_process_do_not_count(list_active):
    (volume := Path(SAN.device_folder(), "left")).touch()
    activation.CLAIMS.mkdir()
    (activation.CLAIMS / "process-99999999").write_text(f"{volume}\n")
    activation.deactivate_unused()
    assert list_active() == []


def test_a_volume_gets_a_name_that_iscsi_allows(monkeypatch):
    monkeypatch.setattr(ZfsIscsiVolume, "inspect", lambda _self: None)
    assert read_storages().name_volume("tank", "_My VM-vda").source.name == f"{TARGET}:my-vm-vda/0"
    with pytest.raises(SlipwayError, match="only lowercase"):
        read_storages().get_volume("tank", "My_VM")


def test_every_zfs_command_and_its_proof_run_on_the_server():
    volume, seen = read_storages().get_volume("tank", "web-vda"), VolumeInfo(MIB, "42", ("one",))
    delete = volume.plan_delete(seen)
    others = (volume.plan_allocate(MIB), volume.plan_grow(seen, 2 * MIB))
    for step in (*delete, *others[0], *others[1], *volume.plan_rollback(seen, "one")):
        preconditions = (*step.preconditions, *filter(None, [step.mine]))
        for argv in filter(
            None, (step.argv, step.undo, *(precondition.argv for precondition in preconditions))
        ):
            assert (argv[0], argv[3]) == ("ssh", TANK.server)
    assert "unexport" in delete[0].argv[-1] and delete[0].preconditions[0].contains == "42"
    assert shlex.split(delete[-1].argv[-1]) == ["zfs", "destroy", "-r", "tank/my vms/web-vda"]


def test_the_chap_password_reaches_the_server_only_on_standard_input(monkeypatch):
    calls = []
    monkeypatch.setattr(zfs_server, "run", lambda argv, input, **_: calls.append((argv, input)))
    volume = read_storages().get_volume("tank", "web-vda")
    run_plan(volume.plan_open())
    ((argv, program),) = calls
    assert "Zq7" not in f"{argv} {format_plan(volume.plan_allocate(MIB))} {volume.image}"
    values = {}
    exec(next(line for line in program.splitlines() if line.startswith("USERNAME")), values)
    assert (values["USERNAME"], values["PASSWORD"]) == ("slipway", PASSWORD)
