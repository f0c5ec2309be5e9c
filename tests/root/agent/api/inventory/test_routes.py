"""The inventory's routes on node1 of three members, whose own readings are given."""

import threading
from types import SimpleNamespace
from xml.etree.ElementTree import fromstring

import pytest

from agent.access.model import AccessConfig, format_grantee
from agent.access.rights import Rights
from agent.api import guests
from agent.api.inventory import announce_change, view
from agent.backup import job_operations as backups
from agent.backup.job_model import BackupJob
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Caller, Role
from agent.core.errors import CommandFailed, TransientError
from agent.guests.numbers import table
from agent.ha.replication import jobs
from agent.monitoring.inventory import collection, settings
from agent.monitoring.inventory.model import (
    Capacity,
    GuestSettings,
    GuestUsage,
    NetworkInterface,
    NodeUsage,
    StorageSummary,
)
from agent.monitoring.inventory.node.host import read_host
from agent.monitoring.inventory.node.operations import GuestReading
from agent.ownership.keys import definition_copy_path
from agent.runtime.dispatch import router
from tests.unit.agent.guests.numbers.conftest import NODES, cluster  # noqa: F401

WEB = "<domain><name>web</name><memory unit='MiB'>64</memory><vcpu>2</vcpu></domain>"
MAIL = 'lxc.cgroup2.cpu.max = 50000 100000\n# slipway-guest: {"tags": ["a", "b"]}\n'
RESOURCES = f"""<resources><primitive id="r" type="VirtualDomain"><instance_attributes>
<nvpair name="config" value="{definition_copy_path("vm-web")}"/>
</instance_attributes></primitive></resources>"""
CONF = corosync_conf.CorosyncConf(
    cluster_name="lab",
    nodes=[
        {"name": name, "nodeid": n, "addrs": [{"addr": f"192.0.2.{n}", "link": 0}]}
        for n, name in enumerate(NODES, 1)
    ],
)
INTERFACES = (
    NetworkInterface(name="eno1", kind="", up=False, mtu=1500),
    NetworkInterface(
        name="vmbr0",
        kind="bridge",
        up=True,
        mtu=9000,
        addresses=("2001:db8::2/64", "192.0.2.2/24"),
        dynamic=("192.0.2.2/24",),
        gateways=("192.0.2.254",),
        ports=("eno1",),
    ),
)
TEAM = Caller(
    "tina", Role.ANYONE, scoped_role=Role.VIEWER, grantees=(format_grantee("tina", None),)
)


@pytest.fixture
def lab(cluster, monkeypatch):  # noqa: F811
    """The container mail (100) is stopped on node1, and the VM web (101) runs on node2."""
    cluster.define("container-mail")
    cluster.define("vm-web", "node2")
    storage = StorageSummary(name="nas", kind="nfs", active=True, space=Capacity(total=9, used=4))
    cluster.active = {"node2": {"vm-web": GuestUsage(busy_cores=0.5, sent_bytes=7, process=42)}}
    cluster.jobs = {}
    cluster.silent, cluster.told, ended, call = set(), [], threading.Event(), router.call

    def call_member(operation, request, node=""):
        if not node:
            return call(operation, request)
        assert node in cluster.online
        if node in cluster.silent:
            ended.wait()
            raise TransientError("it does not respond")
        if operation.name == "node.network.list":
            raise TransientError("the member does not respond")
        cluster.told.append((operation.name, node))
        usage = NodeUsage(host=read_host(), active=cluster.active.get(node, {}), storages=[storage])
        return {
            "inventory.node": usage,
            "inventory.node.guest": GuestReading(settings=GuestSettings(cores=2), node=usage),
            "inventory.network": INTERFACES,
        }.get(operation.name)

    def run_quorumtool(*_, **__):
        rows = (f"   {NODES.index(node) + 1}   1 {node}" for node in cluster.online)
        return SimpleNamespace(status=0, stdout="\n".join(("Nodes: 3", *rows)))

    def summarize(claims):
        texts = {key: WEB if key.startswith("vm-") else MAIL for key in claims}
        return settings.summarize_local(texts)

    members = {"pools": {"team": {"guests": ["vm/web"]}}}
    grants = {"grants": [{"user": "tina", "role": "viewer", "pool": "team"}]}
    rights = Rights(AccessConfig.model_validate(members | grants))
    for module, name, value in (
        (router, "call", call_member),
        (corosync_conf, "read_corosync_conf", lambda: CONF),
        (ClusterSnapshot, "status", fromstring('<resource id="r" active="true" role="Started"/>')),
        (
            ClusterSnapshot,
            "configuration",
            fromstring(f"<cib><configuration>{RESOURCES}</configuration></cib>"),
        ),
        (collection, "local_node_name", lambda: "node1"),
        (collection, "run", run_quorumtool),
        (collection, "COLLECTION_SECONDS", 30),
        (settings, "summarize_claimed", summarize),
        (backups, "read_jobs", lambda: cluster.jobs),
        (view, "read_rights", lambda: rights),
        (guests, "read_rights", lambda: rights),
    ):
        monkeypatch.setattr(module, name, value)
    monkeypatch.setattr("agent.api.network_routes.call", call_member)
    yield cluster
    ended.set()


def list_by_id(api, **values):
    return {row["id"]: row for row in api.get("/cluster/resources", **values).data}


def test_the_resources_have_the_fields_and_types_that_clients_need(api, lab):
    found = list_by_id(api)
    assert found["qemu/101"] == {
        **{"id": "qemu/101", "type": "qemu", "vmid": 101, "name": "web", "node": "node2"},
        **{"status": "running", "template": 0, "hastate": "started", "pool": "team"},
        **{"maxcpu": 2, "maxmem": 64 << 20, "maxdisk": 0, "cpu": 0.25, "mem": 0, "disk": 0},
        **{"uptime": 0, "netin": 0, "netout": 7, "diskread": 0, "diskwrite": 0},
    }
    mail, node, nas = found["lxc/100"], found["node/node1"], found["storage/node3/nas"]
    assert (mail["status"], mail["tags"], mail["maxmem"]) == ("stopped", "a;b", node["maxmem"])
    assert repr((mail["maxcpu"], mail["template"])) == "(1, 0)"
    wanted = {"status": "available", "plugintype": "nfs", "shared": 1, "disk": 4, "maxdisk": 9}
    assert wanted.items() <= nas.items() and "images" in nas["content"]
    assert list(list_by_id(api, type="vm")) == ["lxc/100", "qemu/101"]
    assert api.get("/nodes").data == list(list_by_id(api, type="node").values())
    assert "type" in api.get("/cluster/resources", type="pony").errors
    assert len(lab.told) == 3


def test_a_node_lists_its_own_guests(api, lab):
    (web,) = api.get("/nodes/node2/qemu", full=1).data
    assert (web["vmid"], web["name"], web["cpus"], web["status"]) == (101, "web", 2, "running")
    assert api.get("/nodes/node2/lxc").data == api.get("/nodes/node1/qemu").data == []
    assert api.get("/nodes/node9/lxc").message == "node node9 does not exist"


def test_an_announced_change_reaches_every_member_and_the_next_answer(api, lab):
    assert "lxc/100" in list_by_id(api)
    lab.undefine("container-mail")
    lab.online.remove("node3")
    announce_change()
    assert lab.told[3:] == [("inventory.invalidate", "node2")]
    assert "lxc/100" not in list_by_id(api)


@pytest.mark.parametrize("status", ["offline", "unknown"])
def test_the_guests_of_a_dead_node_are_unknown(api, lab, monkeypatch, status):
    if status == "offline":
        lab.online.remove("node2")
    else:
        lab.silent.add("node2")
        monkeypatch.setattr(collection, "COLLECTION_SECONDS", 0.2)
    found = list_by_id(api)
    assert (found["node/node2"]["status"], found["qemu/101"]["status"]) == (status, "unknown")
    assert found["qemu/101"]["maxmem"] == 64 << 20 and "cpu" not in found["qemu/101"]
    for path in ("/nodes/node2/qemu/101/status/current", "/nodes/node2/status"):
        answer = api.get(path)
        assert answer.status == 500 and "does not exist" not in answer.message


def test_without_pacemaker_the_guests_are_not_reported_as_deleted(api, lab, monkeypatch):
    def fail(_cluster):
        raise CommandFailed(["cibadmin"], 102, "not connected")

    monkeypatch.setattr(table, "read_snapshot", fail)
    assert api.get("/cluster/resources").status == api.get("/nodes/node1/lxc").status == 500
    assert len(api.get("/nodes").data) == 3


def test_the_cluster_and_its_nodes(api, lab):
    lab.online.remove("node3")
    first, own, _, dead = api.get("/cluster/status").data
    assert (first["type"], first["name"], first["quorate"], first["nodes"]) == (
        "cluster",
        "lab",
        1,
        3,
    )
    assert own == {
        **{"type": "node", "id": "node/node1", "name": "node1", "nodeid": 1},
        **{"online": 1, "local": 1, "level": "", "ip": "192.0.2.1"},
    }
    assert (dead["online"], dead["local"]) == (0, 0)
    status = api.get("/nodes/node2/status").data
    assert status["memory"]["total"] == status["memory"]["used"] + status["memory"]["free"]
    assert status["cpuinfo"]["cpus"] >= status["cpuinfo"]["cores"] >= 1
    assert api.get("/nodes/node1/subscription").data == {"status": "notfound"}
    assert api.get("/cluster/config/qdevice").data == {}


def test_the_current_status_is_read_from_the_guests_node(api, lab):
    lab.active["node2"]["vm-web"] = GuestUsage(paused=True, process=42)
    found = api.get("/nodes/node2/qemu/101/status/current").data
    assert (found["status"], found["qmpstatus"], found["pid"]) == ("running", "paused", 42)
    assert found["ha"] == {"managed": 1, "state": "started"}
    lab.active.clear()
    assert api.get("/nodes/node2/qemu/101/status/current").data["status"] == "stopped"
    assert api.get("/nodes/node1/qemu/101/status/current").message.endswith(" does not exist")


def test_the_interfaces_of_a_node(api, lab):
    nic, bridge = api.get("/nodes/node2/network").data
    assert (nic["type"], nic["method"], "active" in nic) == ("eth", "manual", False)
    wanted = {"address": "192.0.2.2", "gateway": "192.0.2.254", "method": "dhcp", "active": 1}
    wanted |= {"cidr6": "2001:db8::2/64", "bridge_ports": "eno1", "mtu": "9000"}
    assert wanted.items() <= bridge.items()
    assert api.get("/nodes/node2/network", type="any_bridge").data == [bridge]
    assert api.get("/nodes/node2/network", type="OVSBond").data == []
    assert api.get("/nodes/node2/network/vmbr0").data == bridge


def test_the_next_vmid(api, lab):
    assert api.get("/cluster/nextid").data == "102"
    assert api.get("/cluster/nextid", vmid=900).data == "900"
    taken = api.get("/cluster/nextid", vmid=101)
    assert taken.status == 400 and "VM 101 already exists" in taken.reason
    lab.numbers()
    lab.undefine("container-mail")
    assert api.get("/cluster/nextid").data == "100"


def test_replication_jobs(api, lab, monkeypatch):
    done = {"guest": "web", "source": "node2", "every": 60, "age": 5, "bytes": 1}
    replicas = (
        jobs.ReplicaStatus(**done, target="node1", last="1970-01-01T00:10:00+00:00", error=""),
        jobs.ReplicaStatus(**done, target="node3", last=None, error="it is full"),
    )
    monkeypatch.setattr(jobs, "read_replication_status", lambda _: SimpleNamespace(jobs=replicas))
    good, bad = api.get("/nodes/node2/replication").data
    assert (good["id"], good["vmtype"], good["next_sync"]) == ("101-0", "qemu", 660)
    assert (bad["target"], bad["fail_count"], bad["last_sync"]) == ("node3", 1, 0)
    assert api.get("/nodes/node2/replication/101-1/status").data == bad
    assert api.get("/nodes/node1/replication").data == []


def test_guests_without_a_backup_schedule(api, lab):
    lab.jobs["nightly"] = BackupJob(on="daily", to="/srv", guests=("web",))
    found = api.get("/cluster/backup-info/not-backed-up").data
    assert found == [{"vmid": 100, "type": "lxc", "name": "mail"}]
    lab.jobs["elsewhere"] = BackupJob(on="weekly", to="/srv", nodes=("node9",))
    assert api.get("/cluster/backup-info/not-backed-up").data == found
    lab.jobs["all"] = BackupJob(on="weekly", to="/srv")
    assert api.get("/cluster/backup-info/not-backed-up").data == []


def test_a_user_of_one_pool_sees_only_its_guests(api, lab):
    everything, team = list_by_id(api), api.as_caller(TEAM)
    found = list_by_id(team)
    assert list(found) == ["qemu/101", *(f"node/{node}" for node in NODES)]
    assert "maxmem" not in found["node/node1"] and list_by_id(api) == everything
    assert team.get("/nodes/node1/lxc").data == []
    assert [x["vmid"] for x in team.get("/cluster/backup-info/not-backed-up").data] == [101]
    assert team.get("/nodes/node2/qemu/101/status/current").status == 200
    assert team.get("/nodes/node1/lxc/100/status/current").status == 403
    assert team.get("/nodes/node1/status").status == 403
    assert team.get("/cluster/nextid").data == "102"
