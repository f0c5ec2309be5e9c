"""What an operator does to Ceph over the years, while a VM numbers its writes to the pool.

The tests share one cluster, and each leaves it healthy.
"""

from __future__ import annotations

import json

import pytest

from agent.storage.ceph.model import POOL
from tests.cluster import ceph
from tests.cluster.ceph import find_osd, refuse, wait_for_problem
from tests.cluster.ceph_steps import recover, sh, start_writer, wait
from tests.cluster.forms import has, lacks, submit_in_new_session, use
from tests.cluster.members import read_json

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# The host's kernel has no CephFS, so this uses the storage's account with Ceph's library.
CEPHFS = """import cephfs, sys
settings = {"key": sys.stdin.read(), "mon_host": "slipway-ceph-1"}
files = cephfs.LibCephFS(settings, auth_id="slipway-files")
files.mount(filesystem_name="slipway-files")
"""


@pytest.fixture(scope="module")
def rack():
    with ceph.open_rack("care") as made:
        yield made


@pytest.fixture(scope="module")
def writer(rack):
    nodes = [rack.boot(number) for number in (1, 2, 3)]
    rack.lab.form(nodes, rack.lab.kit((1, 2, 3), ha=True))
    disks = {f"disks__{node.name}": rack.plug_disk(node) for node in nodes}
    submit(rack, use("ceph-init", has("virsh pool-list", "cluster"), **disks))
    for node in nodes:
        ceph.wait_for_storage(node)
    return start_writer(rack, "standard")


def submit(rack, *uses):
    submit_in_new_session(rack.lab, rack[1], "storage/ceph", *uses)


def name_unit(osd):
    return f"ceph-{osd.replace('.', '@')}"


def test_the_operator_owns_the_tunables(rack, writer):
    first = rack[1]
    osd = find_osd(read_json(first, "ceph", "status"), first)
    assert sh(first, f"ceph osd pool get {POOL} bulk") == "bulk: true"
    for line, name, value in (
        ("true", "osd_op_queue", "wpq"),
        ("true", "osd_memory_target", 4 << 30),
        ("true", "osd_heartbeat_grace", 20),
        ("slipway ceph set --profile fast", "osd_heartbeat_grace", 5),
        ("slipway ceph set --profile standard", "osd_heartbeat_grace", 20),
        (
            "ceph config set osd osd_max_backfills 3; slipway reconcile run ceph",
            "osd_max_backfills",
            3,
        ),
        ("ceph config set osd osd_memory_target 1G", "osd_memory_target", 1 << 30),
    ):
        sh(first, line)
        wait(first, f"""ceph daemon {osd} config get {name} | grep '"{value}"'""")
    assert "at least 2 GiB" in wait_for_problem(first, "OSD_MEMORY/node1")["what"]
    sh(first, "ceph config rm osd osd_memory_target; ceph mgr module enable prometheus")
    wait(first, "curl -sf $(ceph mgr services | grep -o 'http[^\"]*')metrics | grep ceph_osd_up")
    sh(first, "ceph mgr module disable prometheus")
    recover(rack, writer)


def test_a_stopped_osd_stays_stopped(rack, writer):
    first, third = rack[1], rack[3]
    status = read_json(first, "ceph", "status")
    osd, other = find_osd(status, third), find_osd(status, first)
    assert "only 2 nodes" in refuse(first, "ceph", "osd", "out", osd)
    sh(first, f"slipway ceph osd stop {osd}")
    # A reboot empties the directory.
    sh(third, "rm -r /run/slipway/ceph/started; slipway reconcile run ceph")
    assert third.run(["systemctl", "is-enabled", name_unit(osd)], check=False).status
    assert "slipway ceph osd start" in wait_for_problem(first, "OSD_DOWN")["todo"]
    wait(first, f"slipway ceph osd stop {other} --dry-run 2>&1 | grep 'must not stop'")
    writer.check_writes()
    sh(first, f"slipway ceph osd start {osd}")
    assert all(each["latency_ms"] is not None for each in recover(rack, writer)["disks"])


def test_an_osd_that_keeps_crashing_is_taken_out_and_reported(rack, writer):
    first, third = rack[1], rack[3]
    osd = find_osd(read_json(first, "ceph", "status"), third)
    unit, tuned = name_unit(osd), "mon mon_osd_down_out_interval"
    sh(first, f"ceph config set {tuned} 5")
    crash = f"ceph daemon {osd} status | grep active && systemctl kill --signal=ABRT {unit}"
    wait(third, f"systemctl is-failed {unit} || ! {{ {crash} || :; }}")
    assert "start" in wait_for_problem(first, f"OSD_OUT/{osd}")["todo"]
    wait_for_problem(first, "RECENT_CRASH")
    sh(third, f"slipway reconcile run ceph; systemctl is-failed {unit}")
    assert {x["entity_name"] for x in json.loads(sh(first, "ceph crash ls -f json"))} == {osd}
    writer.check_writes()
    sh(first, f"ceph config rm {tuned}; ceph crash archive-all; slipway ceph osd start {osd}")
    recover(rack, writer)


def test_a_damaged_monitor_is_rebuilt(rack, writer):
    first, second = rack[1], rack[2]
    store = "/var/lib/ceph/mon/ceph-node2/store.db"
    sh(second, f"systemctl stop ceph-mon@node2; echo damaged >{store}/CURRENT")
    sh(second, "systemctl start ceph-mon@node2")
    assert "rebuild-monitor" in wait_for_problem(first, "MON_DOWN")["todo"]
    assert "must not stop" in refuse(first, "ceph", "rebuild-monitor")
    submit(rack, use("ceph-monitor-node2 rebuild", lacks("ceph health detail", "MON_DOWN")))
    assert all(each["in_quorum"] for each in read_json(first, "ceph", "status")["monitors"])
    sh(second, "slipway reconcile run ceph; ceph crash archive-all")
    recover(rack, writer)


def test_a_file_on_cephfs_is_written_on_one_node_and_read_on_another(rack, writer):
    osd = find_osd(read_json(rack[1], "ceph", "status"), rack[3])
    row, states = f"ceph-disk-{osd[4:]}", "ceph osd tree"
    submit(
        rack,
        use(f"{row} stop", has(states, "down")),
        use(f"{row} out", has(states, "down +0 ")),
        use(f"{row} in", lacks(states, "down +0 ")),
        use(f"{row} start", lacks(states, "down")),
        use("ceph-edit", has("ceph config dump", "heartbeat_grace"), profile="fast"),
        use("ceph-edit", lacks("ceph config dump", "heartbeat_grace"), profile="standard"),
        use("ceph-add-cephfs", has("ceph fs ls", "slipway-files")),
    )
    key = sh(rack[1], "ceph auth get-key client.slipway-files")
    write = 'file = files.open("a", "w", 0o644); files.write(file, b"shared", 0); files.sync_fs()'
    read = 'print(files.read(files.open("a", "r"), 0, 99).decode())'
    rack[1].run(["python3", "-c", CEPHFS + write], input=key)
    assert rack[2].run(["python3", "-c", CEPHFS + read], input=key).stdout == "shared\n"
    recover(rack, writer)


def test_the_keys_are_rotated(rack, writer):
    def read_keys():
        rows = json.loads(sh(rack[3], "ceph auth ls -f json"))["auth_dump"]
        found = {each["entity"]: each["key"] for each in rows}
        return found | {"mon.": sh(rack[3], "cat /var/lib/ceph/mon/ceph-node3/keyring")}

    before = read_keys()
    # An earlier rotation was interrupted.
    sh(
        rack[1],
        "ceph auth get-or-create-pending client.admin; slipway reconcile run ceph; ceph status",
    )
    sh(rack[1], "cp /var/lib/slipway/ceph/*.keyring /root/old")
    assert "Stop them" in refuse(rack[2], "ceph", "rotate-keys", "--guest-key")
    sh(rack[2], "slipway ceph rotate-keys")
    after = read_keys()
    kept = {name for name in before if before[name] == after[name]}
    assert kept - {"client.slipway-files"} == {"client.slipway-guests"}
    old = ["ceph", "--name=mon.", "--keyring=/root/old", "--connect-timeout=20", "status"]
    assert rack[1].run(old, check=False).status
    recover(rack, writer)


def test_the_network_moves(rack, writer):
    first = rack[1]
    assert "no address" in refuse(first, "ceph", "set", "--network=198.51.100.0/24")
    for node in rack.lab.nodes.values():
        sh(node, f"ip address add 198.51.100.{node.name[-1]}/32 dev eth1")
    assert "does not answer" in refuse(first, "ceph", "set", "--network=198.51.100.0/24")
    for node in rack.lab.nodes.values():
        sh(node, f"ip address delete 198.51.100.{node.name[-1]}/32 dev eth1")
    sh(rack[2], "slipway ceph set --network 10.99.1.0/24")
    status = recover(rack, writer)
    wanted = {node.addresses[1] for node in rack.lab.nodes.values()}
    assert {x["address"] for x in (*status["monitors"], *status["disks"])} == wanted
    assert "10.99.0." not in sh(first, "ss -Hltnp | grep ceph-; grep slipway-ceph /etc/hosts")
    # The VM that has run since before is still blocked with its node, and can move.
    assert first.addresses[0] in sh(first, "cibadmin -Q | grep ceph-node-node1")
    sh(first, f"slipway migrate {writer.name} node2")
    writer.check_writes()


def test_another_class_gets_its_own_storage_and_a_database_another_disk(rack, writer):
    first = rack[1]
    (own,) = {each["device_class"] for each in read_json(first, "ceph", "status")["disks"]}
    # The new disks take no data before they have their class.
    sh(first, "ceph osd set nobackfill")
    for node in rack.lab.nodes.values():
        disk, fast = rack.plug_disk(node), rack.plug_disk(node)
        osd = sh(node, f"slipway ceph add-disk {disk} --database {fast}").split()[-2]
        about = json.loads(sh(node, f"ceph osd metadata {osd} -f json"))
        assert about["bluefs_db_partition_path"] == f"{fast}p1"
        sh(node, f"slipway ceph osd set {osd} --class bulk")
    sh(first, "ceph osd unset nobackfill")
    wait(rack[3], "virsh pool-list --name | grep cluster-bulk")
    sh(rack[3], "virsh vol-create-as cluster-bulk probe 1M")
    status = recover(rack, writer, 6)
    assert [(x["storage"], x["device_class"]) for x in status["pools"]] == [
        ("cluster", own),
        ("cluster-bulk", "bulk"),
    ]
    for pool in status["pools"]:
        groups = json.loads(sh(first, f"ceph pg ls-by-pool {pool['name']} -f json"))["pg_stats"]
        allowed = {x["id"] for x in status["disks"] if x["device_class"] == pool["device_class"]}
        assert {number for group in groups for number in group["up"]} == allowed


def test_the_guests_key_is_rotated_while_they_are_stopped(rack, writer):
    first, read = rack[1], "cat /etc/slipway/storages/cluster.secret"
    before = sh(rack[3], read)
    sh(first, f"slipway vm stop {writer.name} --force; slipway ceph rotate-keys --guest-key")
    assert sh(rack[3], read) != before
    sh(first, f"slipway vm start {writer.name}")
    recover(rack, writer, 6)


def test_a_class_is_retired_and_its_disks_are_replaced_and_removed(rack, writer):
    first, pool = rack[1], f"{POOL}-bulk"
    sh(first, "ceph config set mon mon_allow_pool_delete true")
    sh(first, f"ceph osd pool rm {pool} {pool} --yes-i-really-really-mean-it")
    sh(first, "slipway storage delete cluster-bulk --all-nodes; slipway reconcile run ceph")
    assert [x["storage"] for x in read_json(first, "ceph", "status")["pools"]] == ["cluster"]
    new, more = rack.plug_disk(first), rack.plug_disk(first)
    submit(
        rack,
        use("ceph-disk-3 replace", has("ceph osd crush class ls-osd bulk", "^456$"), new=new),
        use("ceph-disk-5 remove", lacks("ceph osd ls", "5")),
        use("ceph-add", has("ceph osd ls", "3"), node="node1", disk=more),
    )
    writer.check_writes()
