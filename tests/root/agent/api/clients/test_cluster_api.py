"""The requests of cluster-api-provider-proxmox 38e3ded (after 0.9.0), with go-proxmox 0.8.0."""

import re

import pytest

from agent.storage.images import POOL_PATH
from tests.root.agent.api.clients import guest_agent
from tests.root.agent.api.clients.go_client import NODE, configure, decode, read_vm
from tests.root.agent.api.qemu.real_node import QEMU

ISO_TAG, IP_TAG = "go-proxmox+cloud-init", "ip_net0_192.0.2.10"
# Like most templates, this one has neither tags nor an explicit boot order.
TEMPLATE = {"vmid": 7100, "name": "node-image", "memory": 64, "kvm": 0, "agent": 1}
TEMPLATE |= {"scsihw": "virtio-scsi-pci", "scsi0": "local:0.004", "net0": "virtio,bridge=vmbr0"}


def find_iso(api, path):
    """Return the storage that the provider uses, and the ID of the machine's ISO."""
    rows = [decode(x, enabled=int, active=int, shared=int) for x in api.get(f"{NODE}/storage").data]
    name = next(x["storage"] for x in rows if x["enabled"] and "iso" in x["content"])
    return f"{NODE}/storage/{name}", f"{name}:iso/user-data-{path.rpartition('/')[2]}.iso"


def delete_iso(api, path):
    storage, iso = find_iso(api, path)
    decode(api.get(f"{storage}/content/{iso}").data, ctime=int, format=str, path=str)
    api.finish(api.delete(f"{storage}/content/{iso}"))
    assert api.get(f"{storage}/content/{iso}").status != 200


def delete_machine(api, path):
    vmid = path.rpartition("/")[2]
    assert f"VM {vmid} already exists" in str(api.get("/cluster/nextid", vmid=vmid).errors)
    api.finish(api.post(f"{path}/status/stop"))
    if ISO_TAG in read_vm(api, path)[1]["tags"].split(";"):
        delete_iso(api, path)
    api.finish(api.delete(path))
    assert api.get("/cluster/nextid", vmid=vmid).status == 200
    assert "does not exist" in api.get(f"{path}/status/current").reason
    assert api.get(f"{NODE}/storage/local/content", vmid=vmid).data == []


def read_cloud_init_status(api, path):
    assert api.get(f"{path}/agent/get-osinfo").data["result"]["id"] == "debian"
    command = {"command": ["cloud-init", "status"], "input-data": ""}
    pid = decode(api.send("POST", f"{path}/agent/exec", json=command).data, pid=int)["pid"]
    assert guest_agent.read_program() == command["command"]
    types = {"exited": int, "exitcode": int, "out-data": str, "err-truncated": bool, "signal": bool}
    polls = [api.get(f"{path}/agent/exec-status", pid=pid).data for _ in range(2)]
    first, last = (decode(each, **types) for each in polls)
    assert (first["exited"], last["exited"]) == (0, 1)
    return last["out-data"], last["exitcode"]


@pytest.fixture
def machine(client, api):
    """The path of a machine that the provider has cloned, configured and started."""
    api.finish(api.post(QEMU, TEMPLATE))
    api.finish(api.post(f"{QEMU}/7100/template"))
    decode(api.get("/version").data, release=str)
    assert decode(api.get(f"{NODE}/status").data, idle=int, uptime=int)["memory"]["total"] > 0
    assert [x["template"] for x in api.get(QEMU).data] == [1] and api.get(f"{NODE}/lxc").data == []
    template = read_vm(api, f"{QEMU}/7100")[1]
    assert api.get("/cluster/status").status == 200
    vmid = int(api.get("/cluster/nextid").data)
    clone = {"newid": vmid, "format": "qcow2", "full": 1, "name": "worker-x7k2p", "target": "node1"}
    api.finish(api.send("POST", f"{QEMU}/7100/clone", json=clone))

    path = f"{QEMU}/{vmid}"
    configure(api, path, sockets=2, cores=1, memory=96, net0="virtio,bridge=vmbr0,mtu=1400")
    api.finish(api.send("PUT", f"{path}/resize", json={"disk": "scsi0", "size": "5G"}))
    # The library splits the empty list of tags into one empty tag.
    configure(api, path, tags=f";{IP_TAG}")
    status, config = read_vm(api, path)
    assert (status["name"], status["status"]) == (clone["name"], "stopped")
    assert (config["sockets"], config["cores"], int(config["memory"])) == (2, 1, 96)
    assert re.fullmatch("virtio=[0-9A-Fa-f:]{17},bridge=vmbr0,mtu=1400", config["net0"])
    assert config["scsi0"].endswith(",size=5G") and config["tags"] == IP_TAG
    assert re.search("(^|,)uuid=[0-9a-f-]{36}", config["smbios1"])
    assert config["smbios1"] != template["smbios1"]

    storage, iso = find_iso(api, path)
    data = (POOL_PATH / "a.iso").read_bytes()
    file = {"filename": (iso.rpartition("/")[2], data, "application/octet-stream")}
    api.finish(api.send("POST", f"{storage}/upload", data={"content": "iso"}, files=file))
    configure(api, path, tags=f"{IP_TAG};{ISO_TAG}")
    configure(api, path, ide0=f"{iso},media=cdrom", boot=f"{config.get('boot', '')};ide0")
    api.finish(api.post(f"{path}/status/start"))
    status, config = read_vm(api, path)
    assert (status["status"], status.get("qmpstatus", "running")) == ("running", "running")
    assert config["ide0"].startswith(f"{iso},media=cdrom")
    assert re.fullmatch("order=scsi0;(.*;)?ide0", config["boot"])
    assert set(config["tags"].split(";")) == {IP_TAG, ISO_TAG}
    return path


def test_a_machine_is_ready_when_cloud_init_has_finished(api, machine):
    answer = api.get(f"{machine}/agent/get-osinfo")
    assert f"{answer.status} {answer.reason}" == "500 QEMU guest agent is not running"
    with guest_agent.running():
        for result in (("status: running\n", 0), ("status: error\n", 1), ("status: done\n", 0)):
            guest_agent.set_result(*result)
            assert read_cloud_init_status(api, machine) == result


def test_the_iso_is_unmounted_after_the_machine_has_joined(api, machine):
    configure(api, machine, ide0="none,media=cdrom")
    delete_iso(api, machine)
    configure(api, machine, tags=IP_TAG)
    status, config = read_vm(api, machine)
    assert (config["ide0"], config["tags"]) == ("none,media=cdrom", IP_TAG)
    assert status["status"] == "running"
    delete_machine(api, machine)


def test_a_machine_that_never_joined_is_deleted_after_its_iso(api, machine):
    storage, iso = find_iso(api, machine)
    assert "in use" in api.delete(f"{storage}/content/{iso}").message
    delete_machine(api, machine)
