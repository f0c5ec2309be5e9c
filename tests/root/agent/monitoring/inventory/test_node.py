"""A standalone node's inventory, with real libvirt, QEMU and LXC."""

import os
import threading
from pathlib import Path

import pytest

from agent.core.operation import Request
from agent.core.process import run
from agent.monitoring.inventory import runtime, settings
from agent.monitoring.inventory.model import GuestSettings
from agent.monitoring.inventory.node import containers, cpu, usage, vms
from agent.monitoring.inventory.node.operations import (
    GuestRequest,
    list_interfaces,
    read_guest_usage,
)
from agent.monitoring.inventory.operations import read_inventory
from agent.node import hypervisor
from agent.node.storage import Directory
from tests.root.agent.guests.container import real_node
from tests.unit.agent import own_node

POOL = Path("/var/lib/libvirt/images")
DISK = """<disk type='volume' device='disk'><driver name='qemu' type='{format}'/>
<source pool='local' volume='{name}'/><target dev='vda' bus='virtio'/></disk>"""
MAIL = real_node.make_name("mail")


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """It has the running VM web, the stopped VM spare, and a running container."""
    folders = map(tmp_path_factory.mktemp, ("node", "nas"))
    with pytest.MonkeyPatch.context() as patched, real_node.real_node(*folders), own_node.libvirt():
        real_node.omit_host_features(patched)
        patched.setattr(usage, "STORAGE_SECONDS", 60)
        patched.setattr("agent.monitoring.inventory.collection.COLLECTION_SECONDS", 60)
        if (unified := containers.CGROUPS / "unified").exists():
            patched.setattr(containers, "CGROUPS", unified)
        POOL.mkdir(exist_ok=True)
        for name, kind, size in (("web", "qcow2", "8M"), ("spare", "raw", "3M")):
            run(["qemu-img", "create", "-f", kind, POOL / name, size])
            own_node.define(name, DISK.format(format=kind, name=name))
        hypervisor.register_pool("local", Directory(path=POOL))
        run(["virsh", "start", "web"])
        try:
            real_node.container(f"create {MAIL} --template tiny --disk 64M --tags b,a --start")
            yield
        finally:
            run(["virsh", "destroy", "web"])
            run(["lxc-stop", "--kill", "--name", MAIL], check=False)


def test_the_guests_of_a_standalone_node(node):
    inventory = read_inventory(Request())
    mail, spare, web = inventory.guests
    assert [(x.guest.number, x.state, x.disk_bytes >> 20) for x in inventory.guests] == [
        (100, "running", 64),
        (101, "stopped", 3),
        (102, "running", 8),
    ]
    assert mail.settings.tags == ("a", "b")
    assert (spare.settings.cores, spare.settings.memory_bytes) == (1, 64 << 20)
    assert 0 < web.usage.memory_used_bytes <= web.usage.memory_limit_bytes == 64 << 20
    assert b"guest=web" in Path(f"/proc/{web.usage.process}/cmdline").read_bytes()
    assert mail.usage.process == int(run(["lxc-info", "-n", MAIL, "-pH"]).stdout)
    assert containers.read_cpu_seconds(mail.usage.process) > 0
    (own,) = inventory.nodes
    assert (own.name, own.online, inventory.cluster, inventory.quorate) == ("node1", True, "", True)
    assert 0 < own.usage.host.memory.used < own.usage.host.memory.total
    assert next(x for x in own.usage.storages if x.name == "local").space.total > 0


def test_a_containers_traffic_is_counted_from_its_side(node):
    def read():
        reading = read_guest_usage(GuestRequest(kind="container", name=MAIL))
        (found,) = reading.node.active.values()
        return found

    before = read()
    send = "import socket; s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)\n"
    send += "for _ in range(100): s.sendto(bytes(1000), ('eth0', 0))"
    run(["nsenter", f"--net=/proc/{before.process}/ns/net", "python3", "-c", send])
    after = read()
    assert after.sent_bytes - before.sent_bytes >= 100_000 > after.received_bytes


def test_a_paused_vm(node):
    run(["virsh", "suspend", "web"])
    active = read_guest_usage(GuestRequest(kind="vm", name="web")).node.active
    run(["virsh", "resume", "web"])
    assert {key: each.paused for key, each in active.items()} == {"vm-web": True}


def test_a_change_of_state_is_seen_although_the_counters_are_cached(node):
    assert not usage.read_node_usage().active["vm-web"].paused
    run(["virsh", "suspend", "web"])
    active = usage.read_node_usage().active
    run(["virsh", "resume", "web"])
    assert active["vm-web"].paused


def test_a_dead_storage_server_hides_only_sizes(node, monkeypatch):
    ended = threading.Event()
    monkeypatch.setattr(usage, "STORAGE_SECONDS", 0.1)
    monkeypatch.setattr(usage, "read_storages", ended.wait)
    monkeypatch.setattr(vms, "read_disk_size", lambda *_: ended.wait())
    found = usage.read_node_usage()
    ended.set()
    assert len(found.active) == 2
    assert {x.name: x.space for x in found.storages}["local"] is None


def test_the_interfaces_are_listed_without_the_ports_of_guests(node):
    run(["ip", "address", "add", "192.0.2.5/24", "dev", "vmbr0"])
    run(["ip", "link", "add", "eth0", "master", "vmbr0", "type", "veth", "peer", "veth9"])
    run(["ip", "route", "add", "default", "via", "192.0.2.1"])
    found = {each.name: each for each in list_interfaces(Request())}
    assert {"eth0", "vmbr0", "vmbr1"} <= found.keys() and not {"lo", "veth9"} & found.keys()
    bridge = found["vmbr0"]
    assert (bridge.kind, bridge.ports) == ("bridge", ("eth0",))
    assert (bridge.addresses, bridge.gateways) == (("192.0.2.5/24",), ("192.0.2.1",))


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(runtime, "FOLDER", tmp_path)


def test_a_node_without_a_hypervisor_reports_only_itself(folder, monkeypatch):
    monkeypatch.setattr(usage, "find_missing_role", lambda _: "hypervisor")
    monkeypatch.setattr(hypervisor, "connect", None)
    found = usage.read_node_usage()
    assert found.host.threads and not found.active and not found.storages


def test_a_rate_covers_the_time_since_the_previous_reading(folder, monkeypatch):
    now = {"uptime": 1000.0, "seconds": 500.0}

    def advance(seconds, rate=0.5):
        now.update(uptime=now["uptime"] + seconds, seconds=now["seconds"] + seconds * rate)

    def measure():
        rates = cpu.measure_rates({"a": lambda: now["seconds"], "gone": lambda: os.stat("")})
        return {name: round(rate, 6) for name, rate in rates.items()}

    monkeypatch.setattr(cpu, "read_uptime", lambda: now["uptime"])
    monkeypatch.setattr(cpu.time, "sleep", advance)
    assert measure() == {"a": 0.5}
    for seconds, rate, expected in ((10, 2, 2), (0.1, 0, 2), (3600, 3, 0.5)):
        advance(seconds, rate)
        assert measure() == {"a": expected}


def test_a_containers_memory_and_disk_counters(tmp_path, monkeypatch):
    files = {
        "7/cgroup": "0::/lxc.payload.mail/init.scope\n",
        "lxc.payload.mail/memory.current": "5000\n",
        "lxc.payload.mail/memory.stat": "anon 3000\ninactive_file 1000\n",
        "lxc.payload.mail/io.stat": "254:3 rbytes=70 wbytes=90 rios=1\n8:0 rbytes=70 wbytes=90\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(containers, "PROC", tmp_path)
    monkeypatch.setattr(containers, "CGROUPS", tmp_path)
    expected = {"memory_used_bytes": 4000, "read_bytes": 70, "written_bytes": 90}
    assert containers.read_container_counters(7, ()) == expected


def test_a_vms_counters_are_summed_and_its_own_memory_figure_is_preferred():
    values = {"balloon.maximum": 8, "balloon.rss": 9, "net.count": 2, "net.1.rx.bytes": 5}
    found = vms.parse_statistics(values | {"net.0.rx.bytes": 2})
    assert (found["memory_used_bytes"], found["received_bytes"]) == (8 << 10, 7)
    found = vms.parse_statistics(values | {"balloon.available": 7, "balloon.usable": 4})
    assert found["memory_used_bytes"] == 3 << 10


def test_a_definition_is_parsed_once_and_a_damaged_one_affects_no_other(folder, monkeypatch):
    texts = {"vm-a": "<domain", "container-b": "lxc.cgroup2.memory.max = 1M\n# slipway-guest: {"}
    expected = {"vm-a": GuestSettings(), "container-b": GuestSettings(memory_bytes=1 << 20)}
    assert settings.summarize_local(texts) == expected
    monkeypatch.setattr(settings, "summarize_definition", None)
    assert settings.summarize_local(texts) == expected
