"""All nodes of a cluster are lost, and new ones get everything back from the share.

What is done then is read from docs/backup.md. The share is a folder of this host in each node, and
the storage with a secret is a real Ceph.
"""

from __future__ import annotations

import re
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cluster.backup_guests import (
    PAGE,
    PASSPHRASE,
    SHARE,
    STEP_SECONDS,
    blocks,
    make_machine,
    new_cluster,
    pattern,
    type_in,
)
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, record
from tests.cluster.members import ENABLE_SECONDS, read_json, wait_for_ha, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.person import cable
from tests.lab import storage_servers as servers
from tests.lab.conftest import empty_folder
from tests.lab.containers import Containers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

DAY = PAGE.partition("\n## Disaster recovery\n")[2]


def inline(text: str, command: str) -> str:
    """The command of the page that begins so."""
    (found,) = set(re.findall(rf"`({command}[^`\n]+)`", text))
    return str(found)


def settings_of(node: Node) -> dict[str, object]:
    """What the cluster is told, which no node has in its answer file."""
    listed = read_json(node, "ha", "list")
    rows = read_json(node, "guest", "list", "--cluster")["guests"]
    schedules = read_json(node, "backup", "status")["guests"]
    return {
        "groups": listed["groups"],
        "ha": [(row["name"], row["group"], row["node"]) for row in listed["guests"]],
        "guests": sorted((row["kind"], row["name"], row["node"]) for row in rows),
        "schedules": [(row["guest"], row["schedules"]) for row in schedules],
        "storages": [
            (row["name"], row["kind"], row["in_use"])
            for row in read_json(node, "storage", "list")["storages"]
        ],
    }


@pytest.fixture(scope="module")
def ceph(lab: Laboratory) -> Iterator[str]:
    """The key of an account; the servers outlive the nodes."""
    with cable(lab.switch):
        with servers.ceph(empty_folder("worst-day-ceph"), lab.switch.address(254, 0)) as secret:
            yield secret


def use_storages(lab: Laboratory, node: Node, secret: str) -> None:
    add = ["slipway", "storage", "create"]
    node.run([*add, "directory", "nas", "--path", SHARE])
    account = ["--username", servers.ACCOUNT, "--secret-file", "-"]
    place = ["--monitor", lab.switch.address(254, 0), "--pool", servers.SHARE]
    node.run([*add, "rbd", "ceph", *place, *account], input=secret)


def fill(lab: Laboratory, nodes: list[Node], secret: str) -> None:
    """Guests of every kind, a group, a schedule, storages."""
    first, last = nodes[0], nodes[-1]
    for node in nodes:
        use_storages(lab, node, secret)
    first.run(["slipway", "ha", "enable"], timeout=ENABLE_SECONDS)
    Containers(Shell(first)).create("mail")
    Containers(Shell(first)).slipway("start", "mail")
    type_in(first, "lxc-attach --name mail -- tee /root/letter", "dear")
    make_machine(first, "web", "qcow2")
    make_machine(last, "db", "raw")
    for name, node in (("mail", first), ("web", first), ("db", last)):
        wait_for_owner(last, name, node.name)
    first.run(["slipway", "ha", "group", "create", "front", "node1=200", "--restricted"])
    first.run(["slipway", "ha", "add", "web", "--group", "front"])
    wait_for_ha(first, "web", "node1")
    schedule = ["slipway", "backup", "job", "create", "nightly", "--to", "nas", "--on", "02:00"]
    first.run(schedule)


def back_up(nodes: list[Node]) -> dict[str, bytes]:
    """Back everything up; gives the files that the administrator keeps."""
    first, *others = nodes
    (new_key,) = blocks(PAGE.partition("\n## Back up the settings\n")[2].partition("\n## ")[0])
    type_in(first, new_key, f"{PASSPHRASE}\n" * 2)
    type_in(first, inline(DAY, "slipway backup key"))
    for node in nodes:
        node.run(["slipway", "guest", "sync"])
        node.run(["slipway", "backup", "run", "--all", "--to", "nas"], timeout=STEP_SECONDS)
    type_in(first, inline(PAGE, "slipway backup run --cluster"))
    return {
        name: (first.root / "root" / name).read_bytes() for name in ("backup.key", "backup.crt")
    }


def recover(nodes: dict[str, Node], key: dict[str, bytes], place: Path) -> None:
    """What the page says, step by step. place: of the backups."""
    first, *others = nodes.values()
    for name, data in key.items():
        (first.root / "root" / name).write_bytes(data)
    newest = max((place / "cluster/node1").glob("*.cms"))
    shutil.copy(newest, first.root / "root")
    (decrypt,) = blocks(DAY)
    type_in(first, decrypt.replace("TIME.cms", newest.name), f"{PASSPHRASE}\n")
    for node in others:
        shutil.copytree(first.root / "root/found", node.root / "root/found")
    where = {f"# on {name}": [node] for name, node in nodes.items()}
    where |= {"# on every node": [*nodes.values()], "# on one node": [first]}
    at: list[Node] = []
    for line in type_in(first, inline(DAY, "slipway backup recover")).splitlines():
        at = where.get(line, at)
        for node in at:
            type_in(node, line)
    type_in(first, inline(DAY, "slipway backup key"))


@pytest.mark.parametrize("count", [1, 3])
def test_a_new_cluster_has_everything_from_the_share(
    lab: Laboratory, ceph: str, count: int
) -> None:
    share = empty_folder("worst-day")
    old = new_cluster(lab, share, count)
    fill(lab, old, ceph)
    key = back_up(old)
    before = [settings_of(node) for node in old]
    for node in old:
        node.remove()

    begin = time.monotonic()
    nodes = {node.name: node for node in new_cluster(lab, share, count)}
    recover(nodes, key, share / "backup")
    record(test="everything came back from the share", seconds=time.monotonic() - begin)

    first = nodes["node1"]
    wait_for_ha(first, "web", "node1")
    assert [settings_of(node) for node in nodes.values()] == before
    for node, name in ((first, "web"), (nodes[f"node{count}"], "db")):
        content = pattern(node, name)
        assert "read 65536/65536" in content and "failed" not in content
    Containers(Shell(first)).slipway("start", "mail")
    assert type_in(first, "lxc-attach --name mail -- cat /root/letter") == "dear"
    for node in nodes.values():
        node.remove()
