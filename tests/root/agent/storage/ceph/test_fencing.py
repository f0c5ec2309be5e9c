"""Fenced members are blocked and admitted again, in a real Ceph on loopback."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from agent.cluster.local_store import LocalRecordStore
from agent.cluster.store.registry import CEPH_ADMISSIONS
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from agent.core.process import run
from agent.core.template import render
from agent.storage.ceph import admission, availability, blocklist, client, keys
from agent.storage.ceph import member_operations as servers
from agent.storage.ceph import query
from agent.storage.ceph.model import CLUSTER, NODES, CephCluster, CephNode, Members
from tests.lab import storage_servers
from tests.unit.agent.own_node import own_network

# The tests' own clients come from 127.0.0.1, and so are those of node1.
LINKS = {"node1": ("127.0.0.1",), "node2": ("192.0.2.2", "2001:db8::2"), "node3": ("192.0.2.3",)}
EVENT = '<fence_event action="{}" target="{}" status="{}" completed="{}"/>'


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ceph")
    with own_network():
        run(["ip", "link", "set", "lo", "up"])
        with storage_servers.ceph(folder, "127.0.0.1"):
            yield folder


class Cluster:
    """Pacemaker's side: the records, and the fencing history."""

    def __init__(self, folder):
        self.store, self.events, self.own, self.calls = LocalRecordStore(folder), [], "node3", 0
        self.online = set(LINKS)
        CLUSTER.write(self.store, CephCluster(fsid="", founder="", monitors={}, copies=3))
        for name in LINKS:
            NODES[name].write(self.store, CephNode(address=f"198.51.100.{name[-1]}"))

    def fence(self, node, status="success", action="reboot", ahead=0):
        time = datetime.fromtimestamp(datetime.now(UTC).timestamp() + ahead, UTC)
        self.events.append(EVENT.format(action, node, status, f"{time:%Y-%m-%d %H:%M:%S.%fZ}"))

    def read_xml(self, *_argv):
        nodes = "".join(f'<node name="{name}" online="true"/>' for name in self.online)
        history = "".join(self.events)
        return f"<result><nodes>{nodes}</nodes><fence_history>{history}</fence_history></result>"

    def admit(self, node):
        if node != self.own:
            admission.ADMITTED.unlink(missing_ok=True)
        self.own = node
        admission.admit_this_node()

    def call_server(self, operation, request, _members):
        self.calls += 1
        return operation(request)


@pytest.fixture
def cluster(server, tmp_path, monkeypatch):
    made = Cluster(tmp_path / "cib")
    monkeypatch.setattr(client, "CONFIG", server / "ceph.conf")
    monkeypatch.setattr(client, "ADMIN_KEYRING", server / "keyring")
    monkeypatch.setattr(blocklist, "run_query", made.read_xml)
    monkeypatch.setattr(admission, "call_server", made.call_server)
    monkeypatch.setattr(admission, "local_node_name", lambda: made.own)
    monkeypatch.setattr(
        query, "read_members", lambda: Members(made.own, LINKS, {*LINKS}, made.store.texts())
    )
    for module in (admission, blocklist):
        monkeypatch.setattr(module, "Cib", lambda: made.store)
    for name in ("ADMITTED", "LOCK", "RUNNING_VMS", "MAPPED_IMAGES"):
        monkeypatch.setattr(admission, name, tmp_path / name)
    yield made
    run(["ceph", "--conf", server / "ceph.conf", "osd", "blocklist", "clear"])


def list_blocked():
    with client.connect() as ceph:
        return query.read_blocked_addresses(ceph)


def can_write(server):
    argv = ["rados", "--conf", server / "ceph.conf", "--pool", storage_servers.SHARE]
    return run([*argv, "put", "probe", server / "ceph.conf"], check=False, timeout=120).status == 0


def test_only_a_completed_fencing_blocks_a_node_with_all_its_addresses(cluster):
    cluster.fence("node2", "pending")
    cluster.fence("node2", "failed")
    cluster.fence("node2", action="on")
    cluster.admit("node3")
    assert list_blocked() == set()
    cluster.fence("node2")
    cluster.admit("node3")
    assert list_blocked() == {"192.0.2.2", "2001:db8::2", "198.51.100.2"}
    calls = cluster.calls
    cluster.admit("node3")
    assert cluster.calls == calls


def test_a_fenced_node_cannot_write_until_it_is_admitted(cluster, server):
    assert can_write(server)
    cluster.fence("node1", ahead=3600)
    cluster.admit("node3")
    assert not can_write(server)
    cluster.admit("node1")
    cluster.admit("node3")
    assert list_blocked() == set() and can_write(server)


@pytest.mark.parametrize("is_history_lost", [False, True])
@pytest.mark.parametrize("guest", ["vm", "container"])
def test_a_node_that_still_runs_its_guests_stays_blocked(cluster, guest, is_history_lost):
    cluster.fence("node2")
    cluster.admit("node3")
    if is_history_lost:
        cluster.events.clear()
    files = {
        "vm": {"a.pid": "1", "a.xml": "<host name='slipway-ceph-1'/>"},
        "container": {"0/pool": "slipway-cluster\n"},
    }[guest]
    folder = admission.RUNNING_VMS if guest == "vm" else admission.MAPPED_IMAGES
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    with pytest.raises(OperatorRequiredError, match="node2 was fenced"):
        cluster.admit("node2")
    assert "192.0.2.2" in list_blocked()


def test_a_node_that_learns_of_its_fencing_late_does_not_block_itself(cluster):
    cluster.fence("node2")
    cluster.admit("node3")
    history, cluster.events = cluster.events, []
    cluster.admit("node2")
    cluster.events = history
    cluster.admit("node3")
    assert list_blocked() == set()


def test_an_admission_in_the_future_does_not_hide_a_fencing(cluster):
    CEPH_ADMISSIONS["node2"].write(cluster.store, 2**32)
    cluster.online.remove("node2")
    cluster.fence("node2")
    cluster.admit("node3")
    assert "192.0.2.2" in list_blocked()


def test_a_block_that_arrives_after_the_admission_is_undone(cluster, monkeypatch):
    answers = iter([{"node2": 1}, {}])
    monkeypatch.setattr(blocklist, "read_fenced", lambda: next(answers))
    with client.connect() as ceph:
        assert blocklist.update_blocklist(ceph) == ()


def test_an_unreadable_history_does_not_count_as_empty():
    with pytest.raises(TransientError, match="history"):
        blocklist.parse_view('<result><fence_history status="102"/></result>')


def test_monitors_that_are_down_cause_an_error_in_time(cluster, tmp_path, monkeypatch):
    (tmp_path / "ceph.conf").write_text("[global]\nmon host = 127.0.0.9\n")
    monkeypatch.setattr(client, "CONFIG", tmp_path / "ceph.conf")
    with pytest.raises(client.CephUnavailableError, match="no quorum"), client.connect(seconds=1):
        pass


def test_ceph_reads_a_generated_key(tmp_path):
    key = keys.generate_key()
    (tmp_path / "keyring").write_text(keys.format_monitor_keyring(key))
    assert run(["ceph-authtool", tmp_path / "keyring", "-p", "-n", "mon."]).stdout.strip() == key


def test_pacemaker_accepts_the_alert_twice(tmp_path):
    (tmp_path / "cib").write_text(run(["cibadmin", "--empty"]).stdout)
    argv = ["cibadmin", "--modify", "--allow-create", "--scope=configuration", "-X"]
    for _ in range(2):
        run([*argv, render("agent/ceph/alert.xml")], env={"CIB_file": str(tmp_path / "cib")})
    assert (tmp_path / "cib").read_text().count("<select_fencing") == 1


@pytest.mark.parametrize("off", [False, True])
def test_an_offline_server_is_not_removed_while_the_datas_state_is_unknown(
    cluster, monkeypatch, off
):
    """This Ceph has no manager."""
    with client.connect() as ceph:
        (lost,) = (each.node for each in query.read_osds(ceph))
    links = {"node3": LINKS["node3"], lost: LINKS["node2"], "client": LINKS["node1"]}
    ready = CephCluster(fsid="", founder="", monitors={}, copies=3, is_ready=True)
    CLUSTER.write(cluster.store, ready)
    for name in links:
        NODES[name].write(cluster.store, CephNode(address="192.0.2.9", is_server=name != "client"))
    members = Members("node3", links, {"node3"}, cluster.store.texts())
    monkeypatch.setattr(query, "read_members", lambda: members)
    monkeypatch.setattr(availability, "is_set_up", lambda: True)
    monkeypatch.setattr(servers, "_explain_unsafe_stop", lambda *_: "")
    assert availability.explain_unsafe_loss() == "no manager of Ceph knows the state of the data"
    with pytest.raises(SlipwayError, match="(?s)Ceph may need .*--accept-data-loss"):
        availability.check_node_may_be_removed(lost, off=off)
    availability.check_node_may_be_removed(lost, off=off, accept_data_loss=True)
    availability.check_node_may_be_removed("client", off=off)
