"""Three members share one backup repository: one is killed, a pack is damaged, and all are lost.

The commands come from docs/backup-repositories.md. The storage is a directory of this host.
"""

from __future__ import annotations

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from image.tryout.wait import wait_until
from tests.cluster import backup_guests as recovery
from tests.cluster.backup_guests import PASSPHRASE, STEP_SECONDS, blocks, type_in
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import define, domain, read_json, wait_for_owner
from tests.cluster.node import Node
from tests.lab.conftest import empty_folder
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

ADD, VERIFY, _, RECOVER, UNSEAL = blocks((TOP / "docs/backup-repositories.md").read_text())
GUESTS = {"node1": "web", "node2": "db", "node3": "mail"}
REPOSITORY = ("slipway", "backup", "repository")


def start_cluster(lab: Laboratory, share: Path) -> list[Node]:
    nodes = recovery.new_cluster(lab, share, 3)
    for node in nodes:
        node.run(["slipway", "storage", "create", "directory", "nas", "--path", recovery.SHARE])
        node.run(["systemctl", "start", "slipway-api.socket"])
    return nodes


def get_disk(node: Node) -> Path:
    xml = node.run(["virsh", "dumpxml", GUESTS[node.name]]).stdout
    return node.root / re.findall(r"<source file='/([^']+)'", xml)[0]


def list_backups(node: Node) -> list[str]:
    lines = type_in(node, "slipway backup list --from vault").splitlines()
    return [line.split()[2] for line in lines]


def list_alerts(node: Node) -> list[tuple[str, str]]:
    found = json.loads(node.run(["slipway", "problems", "--json"], check=False).stdout)
    return [(x["level"], x["name"]) for x in found if x["name"].startswith("repository/")]


def set_up_backups(nodes: list[Node]) -> None:
    first = nodes[0]
    for node in nodes:
        path = f"{recovery.IMAGES}/{GUESTS[node.name]}.img"
        (node.root / path[1:]).write_bytes(os.urandom(4 << 20))
        define(node, domain(GUESTS[node.name], recovery.DISK.format("raw", path)))
        wait_for_owner(first, GUESTS[node.name], node.name)
    (new_key,) = blocks(recovery.PAGE.split("\n## Back up the settings\n")[1].split("\n## ")[0])
    type_in(first, f"{new_key}\nslipway backup key backup.crt", f"{PASSPHRASE}\n" * 2)
    type_in(first, ADD)
    for node in nodes:
        node.run(["slipway", "guest", "sync"])
        node.run(["systemctl", "start", "slipway-backup-nightly"], timeout=STEP_SECONDS)
    assert list_backups(nodes[2]) == ["db", "mail", "web"]


def damage_and_heal(nodes: list[Node], vault: Path) -> None:
    first, second, _ = nodes
    pack = max(vault.glob("data/*/*"), key=lambda path: path.stat().st_size)
    with pack.open("r+b") as file:
        os.pwrite(file.fileno(), b"damage", 1 << 20)
    failed = first.run(VERIFY.split(), check=False, timeout=STEP_SECONDS)
    assert failed.status == 1 and pack.name in failed.stderr
    assert list_alerts(second) == [("danger", "repository/vault/damage")]
    repair = second.run([*REPOSITORY, "repair", "vault"], check=False, timeout=STEP_SECONDS)
    (guest,) = re.findall(r"damaged: vm (\w+)", repair.stdout + repair.stderr)
    type_in(first, f"slipway backup run {guest} --to vault\n{VERIFY}")
    assert list_alerts(second) == []
    type_in(second, "slipway backup repository maintain vault")
    assert list_backups(first) == ["db", "mail", "web"]


def kill_one_of_three(nodes: list[Node], vault: Path) -> dict[str, bytes]:
    """Return each node's disk as its last complete backup has it."""
    first, second, third = nodes
    disks = {first.name: get_disk(first).read_bytes()}
    type_in(first, "slipway backup repository set vault --bandwidth-mib 1")
    for node in nodes:
        get_disk(node).write_bytes(data := os.urandom(48 << 20))
        disks.setdefault(node.name, data)
    start = ["systemctl", "start", "slipway-backup-nightly"]
    jobs = [node.start(start, node.folder / "backup.log") for node in nodes]

    def are_all_writing() -> bool | None:
        assert all(job.poll() is None for job in jobs)
        locks, uploads = (len(list(vault.glob(each))) for each in ("locks/*", "data/*/*-tmp-*"))
        return locks == 3 and uploads >= 3 or None

    wait_until(are_all_writing, STEP_SECONDS, "three uploads", where="vault", interval=0.2)
    first.power_off()
    assert [job.wait(STEP_SECONDS) == 0 for job in jobs] == [False, True, True]
    wait_online(second, {second.name, third.name})
    assert list_backups(third) == ["db", "db", "mail", "mail", "web"]
    assert len(list(vault.glob("locks/*"))) == 1
    assert [each["node"] for each in read_json(third, "backup", "repository", "list")] == ["node2"]
    type_in(third, f"slipway backup repository set vault --bandwidth-mib 0\n{VERIFY}")
    return disks


def recover(nodes: list[Node], key: bytes) -> None:
    first, *others = nodes
    (first.root / "root/backup.key").write_bytes(key)
    add, print_commands = (type_in(first, x, f"{PASSPHRASE}\n") for x in RECOVER.splitlines())
    assert "Connected" in add
    for node in others:
        shutil.copytree(first.root / "root/found", node.root / "root/found")
    where = {f"# on {node.name}": [node] for node in nodes}
    where |= {"# on every node": nodes, "# on one node": [first]}
    selected: list[Node] = []
    for line in print_commands.splitlines():
        selected = where.get(line, selected)
        for node in selected:
            type_in(node, line)


def test_backups_survive_a_killed_node_damage_and_the_loss_of_all_nodes(lab: Laboratory) -> None:
    share = empty_folder("shared-repository")
    vault, old = share / "backup/vault", start_cluster(lab, share)
    set_up_backups(old)
    key = (old[0].root / "root/backup.key").read_bytes()
    unseal = f"cd {recovery.SHARE}/backup/vault; {UNSEAL.replace('backup.key', '~/backup.key')}"
    password = type_in(old[0], f"{unseal} -passin 'pass:{PASSPHRASE}'")
    old[0].run(["restic", "-r", f"{recovery.SHARE}/backup/vault", "cat", "config"], input=password)
    damage_and_heal(old, vault)
    disks = kill_one_of_three(old, vault)
    assert password not in type_in(old[1], "journalctl; cibadmin --query; slipway events")
    for node in old:
        node.remove()

    new = start_cluster(lab, share)
    recover(new, key)
    for node in new:
        (node.root / "root/expected").write_bytes(disks[node.name])
        disk = f"/{get_disk(node).relative_to(node.root)}"
        node.run(["qemu-img", "compare", "-F", "raw", disk, "/root/expected"])
    assert read_json(new[2], "backup", "repository", "list")[0]["settings"]["keep_daily"] == 7
    assert [x["schedules"] for x in read_json(new[0], "backup", "status")["guests"]] == [
        ["nightly"]
    ]
