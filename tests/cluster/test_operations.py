"""Commands work from a node that does not own their object, with roles, as tasks, and at once."""

from __future__ import annotations

import json
import os
import pty
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from agent.core.caller import Role
from agent.core.operation import load_operations
from agent.ownership.keys import definition_copy_path
from image.tryout.wait import wait_until
from tests.cluster import replicas
from tests.cluster.busy import busy_members
from tests.cluster.guests import IMAGES, Shell
from tests.cluster.members import owner, read_json, running, wait_for_ha, wait_for_owner
from tests.lab import writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

USERS = {
    "anyone": (Role.ANYONE, "users"),
    "viewer": (Role.VIEWER, "slipway-viewers"),
    "operator1": (Role.OPERATOR, "slipway-operators"),
    "admin": (Role.ADMINISTRATOR, "sudo"),
}
# Calls each operation for a node that does not exist, so a permitted call changes nothing.
CALL_ALL = """
import json, sys
sys.path.insert(0, "/usr/lib/slipway")
from agent.core.errors import SlipwayError
from agent.runtime.dispatch import client, protocol
codes = {}
for name in sys.argv[1:]:
    try:
        client.send_call(client.connect_locally(), name, protocol.Call(node="absent"))
    except SlipwayError as error:
        codes[name] = error.code
print(json.dumps(codes))
"""
BACKUPS = "/srv/backups"


@pytest.fixture(scope="module")
def members(lab):
    """All guests are on the first member, and only the second has the users."""
    with busy_members(lab) as made:
        for name, (_, group) in USERS.items():
            made[1].run(["useradd", "--groups", group, name])
        for node in made:
            node.run(["mkdir", BACKUPS])
        yield made


def slipway(node, line, *, user="root", check=True):
    argv = ["runuser", "-u", user, "--", "slipway", *line.split()]
    return node.run(argv, check=check, timeout=600)


def wait_for(condition, what):
    return wait_until(lambda: condition() or None, 300, what, where="node1", interval=0.3)


def read_log(node, task_id):
    done = slipway(node, f"task log {task_id}")
    return done.stdout + done.stderr


def list_files(node, folder):
    return sorted(node.run(["find", folder, "-type", "f"]).stdout.split())


def test_each_operation_with_each_role(members):
    operations = {x: y for x, y in load_operations().items() if not x.startswith("sample.")}
    for user, (role, _) in USERS.items():
        argv = ["runuser", "-u", user, "--", "python3", "-I", "-c", CALL_ALL, *operations]
        codes = json.loads(members[1].run(argv, timeout=600).stdout)
        assert codes.keys() == operations.keys()
        assert set(codes.values()) <= {"forbidden", "invalid", "not-found"}
        forbidden = {name for name, code in codes.items() if code == "forbidden"}
        assert forbidden == {name for name, each in operations.items() if each.role > role}


def test_a_role_applies_to_the_guests_of_other_nodes(members):
    first, second, _ = members
    for user, line in (("viewer", "guest stop mail"), ("operator1", "container delete mail")):
        refused = slipway(second, line, user=user, check=False)
        assert refused.status == 1 and "may not run" in refused.stderr, refused
    slipway(second, "guest stop mail", user="operator1")
    assert "mail" not in running(first)
    slipway(second, "guest start mail", user="operator1")
    assert "mail" in running(first)
    event = read_json(first, "events", "--here")[-1]
    assert event["who"] == "operator1" and "from node2" in event["what"]
    assert "mail" in slipway(second, "guest list --node node1", user="viewer").stdout
    refused = slipway(second, "guest list --node node1", user="anyone", check=False)
    assert not refused.stdout and "You have no role" in refused.stderr, refused


def test_guest_and_container_commands(members):
    first, second, third = members
    slipway(second, "container create shop --template writer/1/amd64 --node node1", user="admin")
    slipway(third, "container snapshot shop before")
    assert slipway(second, "container snapshot shop").stdout == "before\n"
    slipway(second, "container rollback shop before")
    slipway(second, "container snapshot shop before --remove")
    slipway(second, "container clone shop shop2")
    assert "shop2" in slipway(third, "container list --node node1").stdout
    assert "writer" in slipway(third, "template list --node node1").stdout
    assert slipway(third, "container delete shop2 --dry-run").stdout
    for name in ("shop2", "shop"):
        slipway(third, f"container delete {name}")
    assert [row["name"] for row in read_json(first, "container", "list")] == ["mail"]
    slipway(second, "container stop mail")
    assert "mail" not in running(first)
    slipway(third, "container start mail")
    slipway(second, "guest stop --force card")
    assert running(first) == ["db", "mail", "web"]
    slipway(third, "guest start card")
    assert "card" in running(first)


def test_storage_and_backup_commands(members):
    first, second, third = members
    slipway(second, "storage create directory disks --path /srv --node node1")
    assert "disks" in slipway(third, "storage list --node node1").stdout
    assert "disks" not in slipway(second, "storage list").stdout
    slipway(second, "backup run db mail --to disks")
    listed = slipway(third, "backup list --from disks --node node1").stdout
    assert {line.split()[-1] for line in listed.splitlines()} == {"db", "mail"}
    slipway(third, "backup restore db --from disks --as restored --node node1")
    assert first.run(["virsh", "domstate", "restored"]).stdout.strip() == "shut off"
    slipway(second, f"backup job create rare --on yearly --to {BACKUPS}")
    wait_for(lambda: "rare" in slipway(third, "backup status --node node1").stdout, "a schedule")
    slipway(third, "backup job delete rare")
    slipway(third, "storage delete disks --node node1")
    assert "disks" not in slipway(first, "storage list").stdout


def test_ha_migration_and_replication_commands(members):
    first, second, third = members
    slipway(second, "ha group create rack node1=2 node2=1")
    slipway(second, "ha remove web")
    assert read_json(third, "ha", "list")["guests"] == []
    slipway(third, "ha add web --group rack")
    wait_for_ha(third, "web", "node1")
    slipway(second, "migrate web node3", user="operator1")
    wait_for_ha(second, "web", "node3")
    slipway(second, "migrate db node3", user="operator1")
    assert running(third) == ["db", "web"]
    # The guests are on two nodes now.
    slipway(second, f"backup run db mail --to {BACKUPS}")
    assert "db" in slipway(third, f"backup list --from {BACKUPS}").stdout
    assert "mail" in slipway(first, f"backup list --from {BACKUPS}").stdout
    slipway(second, "migrate db node1")
    assert writers.starts([Shell(node) for node in members], "db", "web") == [1, 1]

    replicas.replicated_machine("spare", first, second)
    slipway(third, "replicate create spare node2 --every 2h")
    replicas.disk("spare", first).write_text("data")
    replicas.replicate("spare", third)
    assert replicas.disk("spare", second).read_text() == "data"
    slipway(third, "replicate delete spare")
    assert read_json(second, "replicate", "list")["jobs"] == []


def test_a_change_that_waits_for_a_migration_is_not_made_on_the_old_node(members):
    third, change = members[2], "vm set web --description moved"
    task_id = slipway(third, "migrate web node2 --no-wait").stdout.strip()
    wait_for(lambda: "pcs resource move" in read_log(third, task_id), "the migration")
    refused = slipway(third, change, check=False)
    assert "waiting for it to finish" in refused.stderr
    assert refused.status == 1 and re.search("web is (now )?on node2", refused.stderr)
    slipway(third, change)
    for node in members:
        assert read_json(node, "vm", "show", "web")["metadata"]["description"] == "moved"


def test_a_change_of_an_ha_managed_vm_is_kept_although_libvirt_stores_the_vm(members):
    first, second, _ = members
    second.run(["virsh", "define", str(definition_copy_path("vm-web"))])
    slipway(first, "vm set web --description defined")
    assert read_json(first, "vm", "show", "web")["metadata"]["description"] == "defined"
    slipway(first, "migrate web node3")
    slipway(first, "vm set web --description away")
    wait_for(lambda: "web" not in second.run(["virsh", "list", "--all"]).stdout, "its deletion")
    slipway(first, "migrate web node2")
    wait_for_owner(first, "web", "node2")
    assert read_json(first, "vm", "show", "web")["metadata"]["description"] == "away"


@pytest.fixture(scope="module")
def large(members):
    """A container whose backup takes several seconds."""
    first, second, _ = members
    writers.create_container(Shell(first), "large")
    rootfs = first.run(["lxc-info", "large", "-Hc", "lxc.rootfs.path"]).stdout.split(":")[-1]
    first.run(["sh", "-c", f"head -c 1500M /dev/urandom >{rootfs.split()[-1]}/data"])
    wait_for_owner(second, "large", "node1")
    return "large"


def test_a_task_goes_on_after_its_terminal_is_killed(members, large):
    first, second, third = members
    screen, terminal = pty.openpty()
    argv = ["setsid", "--ctty", "--wait", "slipway", "backup", "run", large, "--to", BACKUPS]
    with subprocess.Popen(second.enter(argv), stdin=terminal, stdout=terminal, stderr=terminal):
        os.close(terminal)
        shown = b""
        while b" left" not in shown:
            shown += os.read(screen, 4096)
        os.close(screen)
    assert b"GiB" in shown and b"[" in shown
    task = read_json(third, "task", "list")["tasks"][-1]
    assert (task["operation"], task["state"]) == ("backup.run", "running")
    first.run(["systemctl", "restart", "slipway-api.service"])
    slipway(third, f"task log {task['id']} --follow")
    assert large in slipway(first, f"backup list --from {BACKUPS}").stdout


@pytest.fixture
def endless_copies(members):
    """A copy on the first member does its work but never ends, however fast the host is."""
    options = {"cp": "--reflink=never", "tar": "--create"}
    wrappers = {members[0].root / "usr/local/bin" / name: x for name, x in options.items()}
    for path, option in wrappers.items():
        hold = f"case $* in *{option}*) exec sleep infinity ;; esac"
        path.write_text(f'#!/bin/sh -e\n/usr/bin/{path.name} "$@"\n{hold}\n')
        path.chmod(0o755)
    yield
    for path in wrappers:
        path.unlink()


@pytest.mark.usefixtures("endless_copies")
def test_a_cancelled_task_leaves_nothing(members, large):
    first, second, third = members

    def read_state():
        subvolumes = first.run(["btrfs", "subvolume", "list", IMAGES]).stdout.splitlines()
        names = sorted(line.split()[-1] for line in subvolumes)
        return list_files(first, BACKUPS), names, first.run(["ls", "-A", "/var/lib/lxc"]).stdout

    before = read_state()
    for line in (f"backup run {large} --to {BACKUPS}", f"container clone {large} copy"):
        task_id = slipway(second, f"{line} --no-wait", user="admin").stdout.strip()
        progress = f"/run/slipway/tasks/{task_id}.progress"
        wait_for(lambda at=progress: first.run(["test", "-e", at], check=False).status == 0, line)
        refused = slipway(second, f"task cancel {task_id}", user="operator1", check=False)
        assert refused.status == 1 and "only its owner" in refused.stderr
        slipway(third, f"task cancel {task_id}")
        assert read_json(second, "task", "show", task_id)["state"] == "cancelled"
        assert read_state() == before


def test_twenty_conflicting_operations_leave_the_guest_consistent(members):
    lines = [f"migrate db node{number}" for number in (1, 2, 3)]
    lines += ["guest start db", f"backup run db --to {BACKUPS}", "ha add db", "guest stop db"]
    calls = [(members[index % 3], lines[index % len(lines)]) for index in range(20)]
    with ThreadPoolExecutor(len(calls)) as pool:
        results = list(pool.map(lambda call: slipway(*call, check=False), calls))
    assert {each.status for each in results} == {0, 1}
    assert not [x.stderr for x in results if "Traceback" in x.stderr or "unexpected" in x.stderr]
    names = ["virsh", "list", "--all", "--name"]
    (home,) = (node for node in members if "db" in node.run(names).stdout.split())
    assert [node for node in members if f"{IMAGES}/db.qcow2" in list_files(node, IMAGES)] == [home]
    assert {owner(node, "db") for node in members} == {home.name}
    assert "running" not in {task["state"] for task in read_json(home, "task", "list")["tasks"]}
    home.run(["qemu-img", "check", "--force-share", f"{IMAGES}/db.qcow2"])
    slipway(members[1], "guest start db", check=False)
    numbers = writers.next_write([Shell(node) for node in members], "db").numbers
    assert numbers == list(range(numbers[0], numbers[-1] + 1))


def test_roots_local_commands_work_without_the_service(members):
    first, second, _ = members
    first.run(["systemctl", "stop", "slipway-api.socket", "slipway-api"])
    slipway(first, f"backup run mail --to {BACKUPS}")
    refused = slipway(second, "container stop mail", check=False)
    assert refused.status == 1 and "the service of node1 does not respond" in refused.stderr
    assert "mail" in running(first)
    assert list(read_json(second, "task", "list")["errors"]) == ["node1"]
