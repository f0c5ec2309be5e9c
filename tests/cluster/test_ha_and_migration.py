"""Guests across nodes: HA with groups, migration, and SSH for replication. Real Pacemaker, libvirt
and sshd on three members.

Guests are machines that QEMU emulates, without a system in them. What a namespace lacks is made up
for: sbd runs without a watchdog (in test_fencing.py it has one), and a power cut takes the place of
its reset. There is no ZFS, so syncoid is not run.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest

from image.tryout.wait import wait_until
from tests.cluster.guests import start_bridge
from tests.cluster.laboratory import Laboratory, record
from tests.cluster.members import (
    ENABLE_SECONDS,
    MOVED_SECONDS,
    Members,
    define,
    domain,
    read_json,
    three_hosts,
    wait_for_ha,
    wait_for_owner,
)
from tests.cluster.node import Node

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

FILE = "<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>{}</disk>".format(
    "<source file='/var/lib/libvirt/images/mail.qcow2'/><target dev='vda' bus='virtio'/>"
)
VOLUME = "<disk type='block' device='disk'>{}</disk>".format(
    "<source dev='/dev/zvol/tank/db'/><target dev='vda' bus='virtio'/>"
)
# A node that sbd would reset is counted as reset after so long.
FENCING_SECONDS = 30
# curl's exit status.
CURL_TIMED_OUT = 28


def refused(node: Node, *argv: str) -> str:
    """Why a command is refused."""
    done = node.run(["slipway", *argv], check=False)
    assert done.status == 1, done.stdout
    return done.stderr


def running(node: Node) -> list[str]:
    return node.run(["virsh", "list", "--name"], check=False).stdout.split()


def defined(node: Node) -> list[str]:
    return node.run(["virsh", "list", "--name", "--persistent", "--all"]).stdout.split()


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    """Three members, and a machine that runs on the first one."""
    made = three_hosts(lab)
    first = made[0]
    define(first, domain("web"))
    wait_for_owner(made[2], "web", "node1")
    first.run(["virsh", "start", "web"])
    yield made


def test_no_ha_without_fencing(members: Members) -> None:
    first = members[0]
    listed = read_json(first, "ha", "list")
    assert listed["enabled"] is False and "fencing is off" in listed["why_off"]
    assert "HA is off: fencing is off" in refused(first, "ha", "add", "web")
    first.run(["slipway", "ha", "enable"], timeout=ENABLE_SECONDS)
    assert read_json(first, "ha", "list")["enabled"] is True


def test_libvirt_of_members_answers_members_alone(lab: Laboratory, members: Members) -> None:
    first, second, _ = members
    assert first.run(["virsh", "--connect", "qemu+tls://node2/system", "list"]).status == 0
    stranger = lab.machine(9)
    place = f"https://{second.addresses[0]}:16514"
    reach = ["curl", "--silent", "--insecure", "--connect-timeout", "10", place]
    assert stranger.run(reach, check=False).status == CURL_TIMED_OUT
    # It does not know the member either, without a certificate.
    assert first.run(reach, check=False).status not in (0, CURL_TIMED_OUT)
    stranger.remove()
    del lab.nodes[9]


def test_a_guest_goes_where_its_group_prefers(members: Members) -> None:
    first, second, third = members
    first.run(["slipway", "ha", "group", "create", "prod", "node2=200", "node1=100"])
    assert "not a member" in refused(first, "ha", "group", "create", "other", "node9=1")
    plan = second.run(["slipway", "ha", "add", "web", "--group", "prod", "--explain"]).stdout
    assert "pcs resource" not in plan and '<primitive class="ocf" id="vm-web"' in plan
    assert read_json(first, "ha", "list")["guests"] == []
    begin = time.monotonic()
    first.run(["slipway", "ha", "add", "web", "--group", "prod", "--failback"])
    wait_for_ha(third, "web", "node2")
    record(test="guest under HA moved to the preferred node", seconds=time.monotonic() - begin)
    wait_for_owner(third, "web", "node2")
    assert [running(node) for node in members] == [[], ["web"], []]
    assert "live migration from node1 succeeded" in journal(second)
    # Its definition is the copy, and nowhere is another that could be started by hand.
    assert [defined(node) for node in members] == [[], [], []]
    assert read_json(third, "ha", "list") == {
        "enabled": True,
        "why_off": "",
        "guests": [
            {
                "name": "web",
                "kind": "machine",
                "group": "prod",
                "state": "started",
                "node": "node2",
                "wanted": "started",
                "failback": True,
            }
        ],
        "groups": [{"name": "prod", "nodes": {"node1": 100, "node2": 200}, "restricted": False}],
    }


def test_other_priorities_move_it_alive(members: Members) -> None:
    first, _, third = members
    why = refused(first, "migrate", "web", "node3")
    assert "would fail back at once: its group prod prefers node2, node1" in why
    group = ["slipway", "ha", "group", "create", "prod", "node3=300", "node2=200"]
    first.run(group)
    wait_for_ha(first, "web", "node3")
    wait_for_owner(first, "web", "node3")
    assert "live migration from node2 succeeded" in journal(third)


def test_power_lost_and_back(members: Members) -> None:
    first, second, third = members
    begin = time.monotonic()
    third.power_off()
    wait_for_ha(first, "web", "node2")
    record(
        test="guest restarted after power loss",
        seconds=time.monotonic() - begin,
        fencing=FENCING_SECONDS,
    )
    assert running(second) == ["web"]
    wait_for_owner(first, "web", "node2")
    third.boot()
    wait_for_ha(first, "web", "node3")
    assert "live migration from node2 succeeded" in journal(third)


def test_a_guest_leaves_ha_and_runs_on(members: Members) -> None:
    first, _, third = members
    before = third.run(["virsh", "domid", "web"]).stdout
    first.run(["slipway", "ha", "remove", "web"])
    assert read_json(first, "ha", "list")["guests"] == []
    assert third.run(["virsh", "domid", "web"]).stdout == before
    assert defined(third) == ["web"]
    assert "web" not in first.run(["pcs", "status", "--full"]).stdout
    wait_for_owner(first, "web", "node3")


def test_a_guest_without_ha_moves_with_its_disk(members: Members) -> None:
    first, second, third = members
    image = "/var/lib/libvirt/images/mail.qcow2"
    first.run(["virsh", "vol-create-as", "local", "mail.qcow2", "8M", "--format", "qcow2"])
    first.run(["qemu-io", "-c", "write -P 0x5a 1M 64k", image])
    define(first, domain("mail", FILE))
    wait_for_owner(second, "mail", "node1")
    assert "vol-upload" in first.run(["slipway", "migrate", "mail", "node2", "--dry-run"]).stdout
    first.run(["virsh", "start", "mail"])
    second.run(["pcs", "node", "standby", "node3"])
    assert "node3 is in standby" in refused(first, "migrate", "mail", "node3")
    second.run(["pcs", "node", "unstandby", "node3"])
    begin = time.monotonic()
    third.run(["slipway", "migrate", "mail", "node2"])
    record(test="migrated with a disk of 8 MiB", seconds=time.monotonic() - begin)
    assert running(first) == [] and "mail" not in defined(first)
    assert running(second) == ["mail"] and "mail" in defined(second)
    assert not (first.root / image.lstrip("/")).exists()
    wait_for_owner(third, "mail", "node2")
    second.run(["virsh", "destroy", "mail"])
    read = second.run(["qemu-io", "-r", "-c", "read -P 0x5a 1M 64k", image]).stdout
    assert "read 65536/65536 bytes" in read and "failed" not in read


def test_disks_of_one_node_keep_a_guest_out_of_ha(members: Members) -> None:
    second = members[1]
    why = refused(second, "ha", "add", "mail")
    assert f"no replica on node1, node3: vda ({'/var/lib/libvirt/images/mail.qcow2'})" in why
    assert "not on ZFS: vda" in refused(second, "replicate", "create", "mail", "node1")


def test_replication_has_keys_and_a_timer_where_the_guest_is(members: Members) -> None:
    first, second, _ = members
    for node in members:
        node.run(["ssh-keygen", "-A"])
        node.run(["systemctl", "start", "ssh.service"])
    define(first, domain("db", VOLUME))
    wait_for_owner(first, "db", "node1")
    first.run(["slipway", "replicate", "create", "db", "node2", "--every", "5m"])
    timers = first.run(["systemctl", "list-timers", "--all", "--no-pager"]).stdout
    assert "slipway-replicate-vm-db.timer" in timers
    trusted = "/etc/slipway/replication/authorized_keys"

    def trusts() -> bool | None:
        path = second.root / trusted.lstrip("/")
        known = first.root / "etc/slipway/replication/known_hosts"
        there = path.exists() and "slipway-node1" in path.read_text()
        return (there and "node2 " in known.read_text()) or None

    wait_until(trusts, 300, "keys at both members", where=second.name)
    ssh = ["ssh", "-i", "/etc/slipway/replication/id_ed25519", "-o", "BatchMode=yes"]
    ssh += ["-o", "UserKnownHostsFile=/etc/slipway/replication/known_hosts", "root@node2"]
    assert first.run([*ssh, "echo -n"]).status == 0
    done = first.run([*ssh, "reboot"], check=False)
    assert done.status == 126 and "this key is for replication" in done.stderr
    # Here is no ZFS.
    assert "db: not replicated to node2" in refused(first, "replicate", "run", "db")
    (row,) = read_json(second, "replicate", "list")["jobs"]
    assert row.pop("error")
    assert row == {
        "guest": "db",
        "source": "node1",
        "target": "node2",
        "every": 300,
        "last": None,
        "age": None,
        "bytes": None,
    }
    first.run(["slipway", "replicate", "delete", "db"])
    assert read_json(second, "replicate", "list") == {"jobs": [], "newer": []}
    timers = first.run(["systemctl", "list-timers", "--all", "--no-pager"]).stdout
    assert "slipway-replicate" not in timers


def read_id(node: Node, name: str) -> int:
    return int(node.run(["virsh", "domid", name]).stdout)


def start_with_equal_ids(nodes: dict[str, Node]) -> int:
    """Start a VM of each name on its node, and return the ID that they all have."""
    for name, node in nodes.items():
        define(node, domain(name))
        node.run(["virsh", "start", name])
    highest = max(read_id(node, name) for name, node in nodes.items())
    for name, node in nodes.items():
        while read_id(node, name) < highest:
            node.run(["virsh", "destroy", name])
            node.run(["virsh", "start", name])
    return highest


def test_a_vm_that_is_named_like_the_id_of_another_is_not_taken_for_it(members: Members) -> None:
    first, second, _ = members
    others = {"other1": first, "other2": second}
    name = str(number := start_with_equal_ids(others))

    def run_and_check(*argv: str, runs_on: Node | None) -> None:
        first.run(["slipway", *argv], timeout=MOVED_SECONDS)
        assert [node for node in members if name in running(node)] == [runs_on] * bool(runs_on)
        for other, node in others.items():
            assert read_id(node, other) == number and other in defined(node)
            assert node.run(["virsh", "domstate", other]).stdout.strip() == "running"
            assert other not in node.run(["virsh", "list", "--name", "--autostart"]).stdout

    small = ("--no-kvm", "--memory", "64M", "--disk", "8M", "--boot", "disk")
    start_bridge(first)
    run_and_check("vm", "create", name, *small, "--node", "node1", "--start-at-boot", runs_on=None)
    # These nodes cannot create tap devices.
    run_and_check("vm", "nic", "remove", name, "net0", runs_on=None)
    run_and_check("vm", "start", name, runs_on=first)
    run_and_check("backup", "run", name, "--to", "/var/backups", runs_on=first)
    run_and_check("migrate", name, "node2", runs_on=second)
    run_and_check("vm", "stop", name, "--force", runs_on=None)
    run_and_check("migrate", name, "node1", runs_on=None)
    run_and_check("vm", "delete", name, "--yes", runs_on=None)
    run_and_check("backup", "restore", name, "--from", "/var/backups", runs_on=None)
    assert name in first.run(["virsh", "list", "--name", "--all", "--autostart"]).stdout.split()
    run_and_check("vm", "delete", name, "--yes", runs_on=None)

    define(first, domain(name))
    wait_for_owner(second, name, "node1")
    run_and_check("vm", "start", name, runs_on=first)
    run_and_check("ha", "add", name, runs_on=first)
    wait_for_ha(first, name, "node1")
    run_and_check("migrate", name, "node2", runs_on=second)
    assert f"{name}: live migration from node1 succeeded" in journal(second)
    run_and_check("ha", "remove", name, runs_on=second)
    assert name in defined(second)


def journal(node: Node) -> str:
    """What Pacemaker's agents said."""
    log = node.root / "var/log/pacemaker/pacemaker.log"
    return node.run(["journalctl", "--no-pager"]).stdout + (log.read_text() if log.exists() else "")
