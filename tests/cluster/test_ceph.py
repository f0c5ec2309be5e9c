"""Ceph under libvirt and Pacemaker, while an HA-managed VM numbers its writes to the pool.

The tests share one cluster, and each leaves it healthy.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.core.process import run
from agent.storage.ceph.model import POOL
from image.tryout.wait import wait_until
from tests.cluster import api, ceph
from tests.cluster.ceph import Writer, find_osd, refuse, wait_for_problem
from tests.cluster.ceph_steps import recover, start_cluster, upgrade
from tests.cluster.cockpit import browsing
from tests.cluster.forms import has, submit_in_new_session, use
from tests.cluster.laboratory import record
from tests.cluster.members import read_json, running, wait_for_ha, wait_for_owner, wait_running
from tests.cluster.person import add_account, cable, open_page
from tests.cluster.upgrades import wait_for_steps
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

PLAIN_VM = ("--no-kvm", "--no-start", "--firmware=bios", "--display=none", "--node=node1")
CLUSTER_DAEMONS = "corosync|sbd|pacemaker.*"


@pytest.fixture(scope="module")
def rack():
    with ceph.open_rack("ceph") as made:
        yield made


@pytest.fixture(scope="module")
def writer(rack):
    return start_cluster(rack)


def find_host(rack, writer):
    """Return the writer's node, and the other running nodes."""
    nodes = [node for node in rack.lab.nodes.values() if node.life]

    def look():
        return next((node for node in nodes if writer.name in running(node)), None)

    host = wait_until(look, ceph.SECONDS, "the writer to run", where="the cluster")
    return host, [node for node in nodes if node is not host]


def test_the_pool_forms_from_the_installers_files(rack, writer):
    status = read_json(rack[2], "ceph", "status")
    assert (status["health"], status["copies"]) == ("ok", 3)
    assert sorted(each["name"] for each in status["monitors"]) == ["node1", "node2", "node3"]
    assert sorted(each["node"] for each in status["disks"]) == ["node1", "node2", "node3"]
    assert "set up already" in refuse(rack[1], "ceph", "init", "node1:/dev/null")
    assert "only 2 nodes" in refuse(rack[1], "ceph", "remove-disk", "osd.0")
    assert "is osd." in refuse(rack[1], "ceph", "add-disk", rack.disks[1][0], "--wipe", "--yes")
    assert "still has disks" in refuse(rack[1], "cluster", "remove", "node2")


def test_keys_stay_out_of_logs_and_records(rack, writer):
    first = rack[1]
    keys = [first.run(["ceph", "auth", "get-key", x]).stdout for x in ("mon.", "client.admin")]
    keys.append((first.root / "etc/slipway/storages/cluster.secret").read_text().strip())
    commands = "journalctl; cibadmin -Q; ps axww; slipway config export; slipway ceph status --json"
    commands += "; cat /var/log/ceph/*.log; grep -rs . /var/lib/slipway/tasks /var/log/slipway; :"
    for node in rack.lab.nodes.values():
        seen = node.run(["sh", "-c", commands]).stdout
        assert "osd.0" in seen and [len(key) for key in keys if key in seen] == []


@pytest.mark.parametrize(
    "damage", ["rm $each", "echo damaged >$each"], ids=["deleted", "corrupted"]
)
def test_damaged_files_keys_and_rules_are_repaired(rack, writer, damage):
    node = rack[2]
    patterns = (
        "/etc/ceph/ceph.conf /etc/ceph/*.admin.keyring /etc/slipway/ceph.nft "
        "/var/lib/slipway/ceph/*.keyring /var/lib/ceph/mgr/*/keyring /var/lib/ceph/osd/*/keyring "
        "/etc/udev/rules.d/90-slipway-ceph.rules"
    )
    files = " ".join(node.run(["sh", "-c", f"ls {patterns}"]).stdout.split())
    query = f"sha256sum {files}; stat -c '%U %a' {files}; sort /etc/hosts"
    query += "; nft --stateless list table inet slipway_ceph"
    before = node.run(["sh", "-ec", query]).stdout
    script = "nft flush table inet slipway_ceph; sed -i /slipway-ceph/d /etc/hosts"
    node.run(["sh", "-ec", f"{script}; for each in {files}; do {damage}; done"])

    def is_repaired():
        return node.run(["sh", "-c", query], check=False).stdout == before or None

    wait_until(is_repaired, ceph.SECONDS, "the repair", where=node.name)
    recover(rack, writer)


def test_traffic_is_encrypted_and_the_ports_are_closed_to_others(rack, writer):
    first = rack[1]
    crc = ["--ms-mon-client-mode=crc", "--connect-timeout=5"]
    assert first.run(["ceph", *crc, "status"], check=False).status
    assert first.run(["ceph", "--ms-mon-client-mode=secure", "status"]).stdout
    listening = first.run(["ss", "-Hltnp"]).stdout.splitlines()
    ports = {int(line.split()[3].rpartition(":")[2]) for line in listening if '"ceph-' in line}
    assert 3300 in ports and len(ports) > 3
    namespace = f"{rack.lab.name}n9"
    rack.lab.switch.plug(namespace, 9)
    try:
        for port in ports:
            probe = ["timeout", "1", "bash", "-c", f"</dev/tcp/{first.addresses[0]}/{port}"]
            assert run(["ip", "netns", "exec", namespace, *probe], check=False).status == 124
            rack[2].run(probe)
    finally:
        run(["ip", "netns", "del", namespace])


@api.CLIENT_WARNINGS
def test_the_api_and_the_web_ui_show_a_stopped_disk_with_its_remedy(rack, writer):
    first, third = rack[1], rack[3]
    osd, own = (find_osd(read_json(first, "ceph", "status"), node) for node in (third, first))
    unit = f"ceph-{osd.replace('.', '@')}"
    open_page(first)
    add_account(first, "admin", "sudo")
    api.slipway(first, "api enable")
    with cable(rack.lab.switch), browsing(first.addresses[0], TOP / "out/ceph") as page:
        wait_until(lambda: api.is_serving(first) or None, 300, "the API", where=first.name)
        status = api.connect(first, **api.create_token(first, "ceph")).cluster.ceph.status
        assert status.get()["health"]["status"] == "HEALTH_OK"
        page.sign_in("admin")
        page.go("storage/ceph")
        page.shows("ceph-status", "healthy")
        third.run(["systemctl", "stop", unit])
        try:
            assert "must not stop" in refuse(first, "ceph", "osd", "stop", own[4:], "--dry-run")
            assert f"{osd} is down" in refuse(first, "ceph", "rotate-keys")
            wait_for_problem(first, "OSD_DOWN")
            found = status.get()
            assert (found["osdmap"]["num_osds"], found["osdmap"]["num_up_osds"]) == (3, 2)
            assert "slipway disk replace" in str(found["health"]["checks"]["OSD_DOWN"]["detail"])
            page.shows("ceph-disks", "down")
            page.shows("view-storage", f"{osd} on node3")
            page.screenshot("stopped-disk")
        finally:
            third.run(["systemctl", "start", unit])
        assert page.complaints() == []
    recover(rack, writer)


@pytest.mark.parametrize("victim", ["leader", "follower"])
@pytest.mark.parametrize("is_silent", [True, False])
def test_another_node_dies_and_returns(rack, writer, victim, is_silent):
    """The lowest address leads the monitors. Without silence, the peers' connections are reset."""
    dead = rack[1 if victim == "leader" else 3]
    if writer.name in running(dead):
        rack[2].run(["slipway", "migrate", writer.name, "node2"])
        wait_for_ha(rack[2], writer.name, "node2")
    with writer.timing() as pause:
        if is_silent:
            rack.cut_power(dead)
        else:
            dead.power_off()
        assert "slipway disk replace" in wait_for_problem(rack[2], "OSD_DOWN")["todo"]
    record(test="ceph", dead=victim, is_silent=is_silent, seconds_without_write=pause[0])
    ceph.wait_for_status(rack[2], "the blocklist", lambda x: x["blocked"] == [dead.name])
    assert "must not stop" in refuse(rack[2], "maintenance", "on", "node2")
    with writer.timing() as pause:
        rack.restore_power(dead)
        recover(rack, writer)
    record(test="ceph", returned=victim, seconds_without_write=pause[0])


def test_a_dead_disk_is_replaced(rack, writer):
    third = rack[3]
    before = read_json(third, "ceph", "status")
    rack.pull_disk(third, find_osd(before, third))
    wait_for_problem(third, "OSD_DOWN")
    new = rack.plug_disk(third)
    third.run(["mkfs.ext4", "-q", new])
    assert "contains data" in refuse(third, "disk", "replace", "missing", new)
    third.run(["slipway", "disk", "replace", "missing", new, "--wipe", "--yes"], timeout=900)
    after = recover(rack, writer)
    assert len({x["uuid"] for x in before["disks"]} & {x["uuid"] for x in after["disks"]}) == 2


def test_the_writers_node_dies(rack, writer):
    host, others = find_host(rack, writer)
    with writer.timing() as pause:
        rack.cut_power(host)
        find_host(rack, writer)
    record(test="ceph", dead="writer", seconds_without_write=pause[0])
    assert read_json(others[0], "ceph", "status")["blocked"] == [host.name]
    rack.restore_power(host)
    recover(rack, writer)


def test_a_node_whose_watchdog_fails_cannot_write(rack, writer):
    """Its cluster daemons hang, while its VM runs on and still reaches all OSDs."""
    host, others = find_host(rack, writer)
    host.run(["pkill", "-STOP", "--exact", CLUSTER_DAEMONS])

    def has_failed_over():
        return any(writer.name in running(node) for node in others) or None

    wait_until(has_failed_over, ceph.SECONDS, "the failover", where=host.name)
    writer.check_writes()
    assert "I/O error" in host.run(["virsh", "domstate", "--reason", writer.name]).stdout
    # Unlike the old client, which lost its lock, a new one is kept out only by the node's address.
    assert host.run(
        ["timeout", "--foreground", "-sKILL", "20", "rbd", "info", f"{POOL}/{writer.name}"],
        check=False,
    ).status
    rack.cut_power(host)
    rack.restore_power(host)
    recover(rack, writer)


def test_two_of_three_nodes_die(rack, writer):
    """Only Ceph's daemons die, because Pacemaker would stop the VM without its own quorum."""
    _, others = find_host(rack, writer)
    for node in others:
        node.run(["systemctl", "kill", "--signal=STOP", "ceph-mon@*", "ceph-osd@*"])
    assert wait_for_problem(others[0], "UNREACHABLE")["level"] == "critical"
    stalled = writer.list_numbers()
    wait_for_problem(others[0], "UNREACHABLE")
    assert writer.list_numbers() == stalled
    for node in others:
        node.run(["systemctl", "kill", "--signal=KILL", "ceph-mon@*", "ceph-osd@*"])
        writer.check_writes()
    recover(rack, writer)


def test_all_nodes_lose_power(rack, writer):
    local = Writer(rack, "autostart")
    local.start_on(rack[3])
    rack[3].run(["virsh", "autostart", local.name])
    wait_for_owner(rack[1], local.name, "node3")
    for node in rack.lab.nodes.values():
        rack.cut_power(node)
    for node in rack.lab.nodes.values():
        rack.restore_power(node)
    recover(rack, writer)
    local.check_writes()
    rack[3].run(["virsh", "destroy", local.name])
    rack[3].run(["slipway", "vm", "delete", local.name, "--yes"])


def test_snapshots_backups_linked_clones_and_migration(rack, writer):
    first, second = rack[1], rack[2]

    def vm(*argv, node=first):
        return node.run(["slipway", "vm", *argv], timeout=600).stdout

    def io(image, command):
        first.run(["qemu-io", "-f", "raw", "-c", command, f"rbd:{POOL}/{image}"])

    def image_of(name):
        images = first.run(["rbd", "ls", POOL]).stdout.split()
        return next(x for x in images if name in x and not x.endswith("-state"))

    vm("create", "base", "--disk=64M", "--storage=cluster", "--memory=128M", *PLAIN_VM)
    vm("nic", "remove", "base", "net0")
    io(image_of("base"), "write -P 1 1M 64k")
    vm("snapshot", "base", "one")
    io(image_of("base"), "write -P 2 1M 64k")
    vm("rollback", "base", "one", "--yes")
    io(image_of("base"), "read -P 1 1M 64k")
    vm("snapshot", "base", "one", "--remove", "--yes")
    first.run(["slipway", "backup", "repository", "create", "vault", "/srv/vault"], timeout=600)
    first.run(["slipway", "backup", "run", "base", "--to=vault"], timeout=600)
    restore = ["restore", "base", "--from=vault", "--as=restored", "--storage=cluster"]
    first.run(["slipway", "backup", *restore], timeout=600)
    io(image_of("restored"), "read -P 1 1M 64k")
    vm("delete", "restored", "--yes")
    vm("template", "base")
    vm("clone", "base", "linked", "--linked")
    assert "parent:" in first.run(["rbd", "info", f"{POOL}/{image_of('linked')}"]).stdout
    vm("start", "linked")
    first.run(["slipway", "migrate", "linked", second.name], timeout=600)
    assert "linked" in running(second)
    io(image_of("linked"), "read -P 1 1M 64k")
    second.run(["virsh", "destroy", "linked"])
    vm("delete", "linked", "--yes", node=second)
    vm("delete", "base", "--yes")
    assert first.run(["rbd", "ls", POOL]).stdout.split() == [writer.name]


def test_only_one_node_is_in_maintenance(rack, writer):
    first, third = rack[1], rack[3]
    first.run(["slipway", "maintenance", "on", "node3"], timeout=900)
    assert "node2 must not stop" in refuse(first, "maintenance", "on", "node2")
    third.shut_down()
    status = ceph.wait_for_status(first, "the stop", lambda x: "OSD_DOWN" in str(x["problems"]))
    assert status["blocked"] == [] and "in maintenance" in str(status["problems"])
    assert "noout" in str(json.loads(first.run(["ceph", "osd", "dump", "-f", "json"]).stdout))
    writer.check_writes()
    third.boot()
    first.run(["slipway", "maintenance", "off", "node3"])
    recover(rack, writer)


def test_a_full_pool(rack, writer):
    """The limits are lowered, so that the test need not fill the disks."""
    first = rack[1]
    ratios = json.loads(first.run(["ceph", "osd", "dump", "-f", "json"]).stdout)
    assert round(ratios["nearfull_ratio"], 2) == 0.75
    disk = read_json(first, "ceph", "status")["disks"][0]
    used = disk["used_bytes"] / disk["size_bytes"]

    def set_limits(*values):
        for kind, value in zip(("nearfull", "backfillfull", "full"), values, strict=True):
            first.run(["ceph", "osd", f"set-{kind}-ratio", f"{value:.3f}"])

    def fill(name, seconds):
        first.run(["rbd", "create", "--size=2G", f"{POOL}/{name}"])
        write = ["rbd", "bench", "--io-type=write", "--io-size=1M", "--io-total=300M"]
        first.run(
            ["timeout", "--foreground", "-sKILL", seconds, *write, f"{POOL}/{name}"], check=False
        )

    set_limits(used + 0.03, used + 0.08, used + 0.09)
    fill("early", "120")
    assert "add-disk" in wait_for_problem(first, "OSD_NEARFULL")["todo"]
    writer.check_writes()
    fill("late", "30")
    assert wait_for_problem(first, "OSD_FULL")["level"] == "critical"

    def is_alerted():
        return "ceph/OSD_FULL" in first.run(["slipway", "problems", "--json"], check=False).stdout

    wait_until(lambda: is_alerted() or None, ceph.SECONDS, "the alert", where=first.name)
    assert "Ceph is full" in refuse(first, "maintenance", "on", "node1")
    stalled = writer.list_numbers()
    wait_for_problem(first, "OSD_FULL")
    assert writer.list_numbers() == stalled
    # These are the manual's steps.
    first.run(["ceph", "osd", "set-full-ratio", f"{used + 0.2:.3f}"])
    writer.check_writes()
    for name in ("early", "late"):
        first.run(["virsh", "pool-refresh", "cluster"])
        first.run(["virsh", "vol-delete", "--pool", "cluster", name])
    set_limits(0.75, 0.9, 0.95)
    recover(rack, writer)


def start_in_browser(rack):
    status, source = "slipway upgrade status --json", "/srv/repository"
    open_page(rack[2])
    with cable(rack.lab.switch), browsing(rack[2].addresses[0], TOP / "out/ceph") as page:
        page.sign_in()
        page.go("nodes")
        page.click("upgrade-check")
        page.submit(source=source)
        page.shows("dialog", 'Check "space"', 10)
    values = {"source": source, "pause": True, "accept__space": True}
    start = use("upgrade-start", has(status, 'pause": true'), **values)
    submit_in_new_session(rack.lab, rack[2], "nodes", start)
    wait_for_steps(tuple(rack.lab.nodes.values()), ["done", "waiting", "waiting"])
    resume = use("upgrade-resume", has(status, 'pause": false'))
    submit_in_new_session(rack.lab, rack[2], "nodes", resume)


def test_a_rolling_upgrade(rack, writer, tmp_path):
    upgrade(rack, writer, tmp_path, start_in_browser)


def join(rack, number, *options, has_ceph=True):
    node = rack.boot(number, ceph=has_ceph)
    done = rack.lab.join(node, rack.lab.token(rack[1], "--node", node.name, *options))
    assert done.status == 0, done.stdout + done.stderr
    return node


def lose(rack, writer, number):
    """Destroy a node, and wait until it is fenced."""
    node = rack[number]
    rack.cut_power(node)
    ceph.wait_for_status(rack[1], "the blocklist", lambda x: node.name in x["blocked"])
    writer.keep_console(node)
    rack.destroy(node)


def test_a_node_is_reinstalled_with_its_disk_kept(rack, writer):
    before = read_json(rack[1], "ceph", "status")
    lose(rack, writer, 3)
    third = join(rack, 3, "--replace")
    done = third.run(["slipway", "ceph", "add-disk", rack.disks[3][0]], timeout=900)
    assert "with the data that it has" in done.stdout
    after = recover(rack, writer)
    assert [(x["id"], x["uuid"]) for x in after["disks"]] == [
        (x["id"], x["uuid"]) for x in before["disks"]
    ]
    assert [each["in_quorum"] for each in after["monitors"]] == [True] * 3


def test_a_member_without_ceph_uses_the_pool(rack, writer):
    guest = join(rack, 5, has_ceph=False)
    assert not Path(guest.root, "usr/bin/ceph").exists()
    ceph.wait_for_storage(guest)
    assert read_json(guest, "ceph", "status")["state"] == "ready"
    rack[1].run(["slipway", "migrate", writer.name, guest.name], timeout=600)
    wait_running(guest, writer.name)
    writer.check_writes()
    lose(rack, writer, 5)
    writer.check_writes()
    rack[1].run(["slipway", "cluster", "remove", guest.name], timeout=900)
    recover(rack, writer)


def test_a_fourth_node_takes_over_from_one_that_is_gone(rack, writer):
    first, fourth = rack[1], join(rack, 4)
    ceph.wait_for_storage(fourth)
    remote = ["slipway", "storage", "list", "--node=node4"]
    wait_until(lambda: not first.run(remote, check=False).status or None, 300, "node4", where="")
    first.run(["slipway", "ceph", "add-disk", rack.plug_disk(fourth), "--node=node4"], timeout=900)
    recover(rack, writer, 4)
    usage = json.loads(first.run(["ceph", "osd", "df", "-f", "json"]).stdout)["nodes"]
    assert all(each["pgs"] for each in usage)
    lose(rack, writer, 2)
    first.run(["slipway", "cluster", "remove", "node2"], timeout=900)
    status = recover(rack, writer)
    assert sorted(each["name"] for each in status["monitors"]) == ["node1", "node3", "node4"]
    assert sorted(each["node"] for each in status["disks"]) == ["node1", "node3", "node4"]
    assert f"{fourth.addresses[0]} slipway-ceph-" in (first.root / "etc/hosts").read_text()


def test_a_working_disk_is_drained_and_removed(rack, writer):
    first = rack[1]
    old = find_osd(read_json(first, "ceph", "status"), first)
    first.run(["slipway", "ceph", "add-disk", rack.plug_disk(first)], timeout=900)
    rack[3].run(["slipway", "ceph", "remove-disk", old], timeout=900)
    assert find_osd(recover(rack, writer), first) != old
    assert "contains data" in refuse(first, "ceph", "add-disk", rack.disks[1][0])
