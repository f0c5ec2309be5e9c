"""The requests of Home Assistant's integration proxmoxve at 0a617caf, with aioproxmox 0.2.1."""

from pathlib import Path

import pytest

from agent.core.caller import Caller, Role
from agent.core.process import run
from agent.storage.images import POOL_PATH
from image.tryout.wait import wait_until
from tests.root.agent.api.qemu.real_node import QEMU
from tests.unit.agent.guests.vm.volumes import vms
from tests.unit.agent.own_node import stand_in

NODE = "/nodes/node1"
# The library rejects a row that lacks one of these fields.
REQUIRED = {
    "node": "id node status",
    "qemu": "id vmid name node status template maxcpu maxmem maxdisk",
    "storage": "id storage node status plugintype shared content",
    f"{NODE}/qemu": "vmid name status cpus",
    f"{NODE}/storage": "storage type enabled shared active",
    f"{NODE}/tasks": "id node pid pstart starttime type upid user",
    f"{NODE}/apt/update": "Package Title Description Version Arch Priority Section",
}
# This boot sector enables ACPI's power button (port 0x602), polls it, and then powers off.
GUEST = bytes.fromhex("ba0206 b80001 ef  fb f4 ba0006 ed f6c401 74f5  ba0406 b80020 ef ebfe")


@pytest.fixture(autouse=True)
def power_log(client):
    """The calls of all programs that could reboot or power off this machine. None is real."""
    log = Path("/var/tmp/power.log")
    log.write_text("")
    for name in ("systemctl", "systemd-run", "reboot", "poweroff", "shutdown"):
        stand_in(name, f'echo {name} "$@" >>{log}')
    yield log
    for name in run(["virsh", "list", "--all", "--name"]).stdout.split():
        run(["virsh", "destroy", name], check=False)
        run(["virsh", "undefine", "--managed-save", "--snapshots-metadata", name])


def create(api, vmid, **values):
    sector = GUEST.ljust(510, b"\0") + b"\x55\xaa"
    (POOL_PATH / "cloud-images/guest.raw").write_bytes(sector.ljust(1 << 20, b"\0"))
    disk = "local:0,import-from=local:import/guest.raw"
    api.finish(api.post(QEMU, values, vmid=vmid, memory=64, kvm=0, virtio0=disk))
    if values.get("start"):
        wait_for_boot(vmid)


def wait_for_boot(vmid):
    def has_booted():
        return "0x0100" in vms.monitor(f"vm-{vmid}", "i /h 0x602") or None

    wait_until(has_booted, 60, "the guest to boot", where=f"VM {vmid}", interval=0.2)


def read_rows(api, path, **values):
    rows = api.get(path, **values).data
    for row in rows:
        assert set(REQUIRED.get(path, REQUIRED.get(row.get("type"), "")).split()) <= row.keys()
    return rows


def read_states(api):
    return {row["vmid"]: row["status"] for row in read_rows(api, f"{NODE}/qemu")}


def press(api, path, **values):
    return api.send("POST", path, json=values or None)


def test_the_coordinator_reads_nodes_guests_storages_and_the_last_backup(api):
    create(api, 7100)
    rows = {row["id"]: row for row in read_rows(api, "/cluster/resources")}
    assert rows["node/node1"]["status"] == "online" and rows["node/node1"]["maxmem"] > 0
    assert rows["qemu/7100"]["maxmem"] == 64 << 20
    assert read_states(api) == {7100: "stopped"} and api.get(f"{NODE}/lxc").data == []
    assert all(0 <= row["used_fraction"] <= 1 for row in read_rows(api, f"{NODE}/storage"))
    api.finish(api.post(f"{NODE}/vzdump", vmid=7100, storage="local"))
    (backup,) = read_rows(api, f"{NODE}/tasks", typefilter="vzdump", limit=1)
    assert backup["status"] == "OK" and backup["endtime"] >= backup["starttime"]


def test_the_coordinator_reads_the_version_and_the_pending_updates(api):
    assert {"release", "repoid", "version"} <= api.get(f"{NODE}/version").data.keys()
    assert "Sys.Modify" in api.get("/access/permissions").data["/nodes"]
    assert isinstance(read_rows(api, f"{NODE}/apt/update"), list)


def test_an_administrator_has_the_privileges_of_all_buttons(api):
    """The library looks at a path and its direct parent, but not at the root."""
    privileges = api.get("/access/permissions").data
    assert privileges["/nodes"]["Sys.PowerMgmt"] == 1
    assert privileges["/vms"]["VM.PowerMgmt"] == privileges["/vms"]["VM.Snapshot"] == 1


def test_the_buttons_of_a_vm_change_its_state(api):
    create(api, 7100)
    steps = [("start", "running"), ("suspend", "paused"), ("resume", "running")]
    steps += [("reset", "running"), ("shutdown", "shut off"), ("start", "running")]
    for action, state in (*steps, ("reboot", "running"), ("stop", "shut off")):
        api.finish(press(api, f"{QEMU}/7100/status/{action}"))
        assert read_states(api) == {7100: "stopped" if state == "shut off" else "running"}
        if action != "reboot":
            assert vms.state("vm-7100") == state
        if action in ("start", "reset"):
            wait_for_boot(7100)
    name = "homeassistant_snapshot_20260801120000"
    api.finish(press(api, f"{QEMU}/7100/snapshot", snapname=name, vmstate=0))
    assert name in [row["name"] for row in api.get(f"{QEMU}/7100/snapshot").data]


@pytest.mark.parametrize(
    ("path", "values"), [("qemu/7100/status/suspend", {"todisk": 1}), ("suspendall", {})]
)
def test_a_hibernated_vm_keeps_its_memory_until_it_is_started(api, path, values):
    create(api, 7100, start=1)
    vms.remember("vm-7100", 42)
    api.finish(press(api, f"{NODE}/{path}", **values))
    assert read_states(api) == {7100: "stopped"}
    api.finish(press(api, f"{QEMU}/7100/status/start"))
    assert vms.state("vm-7100") == "running" and vms.remember("vm-7100") == 42


def test_start_all_starts_only_the_guests_that_start_at_boot(api):
    create(api, 7100, onboot=1)
    create(api, 7101)
    for _ in range(2):
        api.finish(press(api, f"{NODE}/startall"))
        assert read_states(api) == {7100: "running", 7101: "stopped"}


def test_stop_all_shuts_down_every_running_guest(api):
    create(api, 7100, start=1)
    create(api, 7101)
    for _ in range(2):
        api.finish(press(api, f"{NODE}/stopall"))
        assert read_states(api) == {7100: "stopped", 7101: "stopped"}
    assert "destroyed" not in run(["virsh", "domstate", "--reason", "vm-7100"]).stdout


@pytest.mark.parametrize(("command", "verb"), [("reboot", "reboot"), ("shutdown", "poweroff")])
def test_only_an_administrator_reboots_or_shuts_down_the_node(api, power_log, command, verb):
    def list_verbs():
        return [word for word in power_log.read_text().split() if word in ("reboot", "poweroff")]

    operator = api.as_caller(Caller("olga", Role.OPERATOR))
    assert press(operator, f"{NODE}/status", command=command).status == 403
    assert list_verbs() == []
    assert press(api, f"{NODE}/status", command=command).status == 200
    assert list_verbs() == [verb]
