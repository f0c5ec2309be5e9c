"""Power, snapshots and migration of a real VM, as Ansible and fence_pve request them."""

import pytest

from agent.__main__ import main
from agent.api.guests import list_guests
from agent.api.lifecycle import guest, migration_routes
from agent.guests import power
from agent.node import hypervisor
from tests.root.agent.guests.vm.real_node import SMALL, node  # noqa: F401

pytestmark = pytest.mark.usefixtures("node")


@pytest.fixture
def path(api):
    if not list_guests():
        assert main(["vm", "create", "web", *SMALL]) == 0
    (found,) = list_guests()
    yield f"/nodes/{found.node}/qemu/{found.vmid}"
    assert main(["vm", "stop", "web", "--force"]) == 0


def test_power(api, path):
    vmid = path.rpartition("/")[2]
    assert api.post(f"{path}/status/reset").message == f"VM {vmid} is not running"
    api.finish(api.post(f"{path}/status/stop", skiplock=1))
    started = api.post(f"{path}/status/start", skiplock=1)
    api.finish(started)
    assert f":qmstart:{vmid}:" in started.data
    assert "already running" in api.post(f"{path}/status/start").message
    for action, runs in (("suspend", False), ("resume", True), ("reset", True), ("reboot", True)):
        api.finish(api.post(f"{path}/status/{action}"))
        assert hypervisor.list_active_vms() == {"web": runs}
    api.finish(api.post(f"{path}/status/shutdown", forceStop=1, timeout=1))
    assert not hypervisor.list_active_vms()


def test_snapshots_of_a_running_vm(api, path):
    api.finish(api.post(f"{path}/status/start"))
    assert api.post(f"{path}/snapshot", snapname="current").status == 400
    api.finish(api.post(f"{path}/snapshot", snapname="first", description="new", vmstate=0))
    first, current = api.get(f"{path}/snapshot").data
    assert (first["description"], first["vmstate"], current["name"]) == ("new", 0, "current")
    api.finish(api.post(f"{path}/snapshot/first/rollback", start=1))
    api.finish(api.delete(f"{path}/snapshot/first", force=0))
    assert len(api.get(f"{path}/snapshot").data) == 1 and hypervisor.list_active_vms()


def test_a_running_vm_migrates_only_online(api, path, monkeypatch):
    api.finish(api.post(f"{path}/status/start"))
    assert "online=1" in api.post(f"{path}/migrate", target="node2").message
    tasks = []
    monkeypatch.setattr(migration_routes, "start_task", lambda *task: tasks.append(task))
    _, _, own, _, vmid = path.split("/")
    values = {"vmid": vmid, "node": own, "target": "node2", "online": 1, "with-local-disks": 1}
    assert api.post(f"{path}/migrate", values).status == 200
    ((kind, _, where, ((operation, request),)),) = tasks
    assert (kind, where, operation.name) == ("qmigrate", own, "migrate")
    assert (request.guest, request.node) == ("web", "node2")


def test_an_ha_managed_vm_is_disabled_before_it_loses_power(api, path, monkeypatch):
    api.finish(api.post(f"{path}/status/start"))
    plans = []

    def plan(_kind, _vmid, _node, steps):
        ((operation, request),) = steps
        plans.append(operation(request.model_copy(update={"dry_run": True})).commands)

    with monkeypatch.context() as patched:
        patched.setattr(power, "find_resource", lambda *_: "vm-web")
        patched.setattr(guest, "start_task", plan)
        assert api.post(f"{path}/status/stop", skiplock=1).status == 200
        assert api.post(f"{path}/status/shutdown", forceStop=1).status == 200
    for (disable, *_, middle, _), verb in zip(plans, ("destroy", "is off"), strict=True):
        assert "--resource vm-web" in disable and disable.endswith(" Stopped") and verb in middle
