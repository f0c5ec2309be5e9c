"""Storages, template sources, alerts and backup jobs are set on one member and reach all."""

from __future__ import annotations

import tomllib
from functools import partial

import pytest

from image.tryout.wait import wait_until
from tests.cluster.members import define, domain, read_json, start_hosts, wait_for_owner

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

SECONDS = 120.0
DISK = "<disk type='file' device='disk'><source file='/srv/disks/web'/><target dev='vda'/></disk>"
SETTINGS = """
[alerts]
mail = ["ops@example.org"]
heartbeat = "http://127.0.0.1:1/hunter2"

[backup-jobs.rare]
on = "*-02-29"
to = "old"

[template-sources.usb]
kind = "directory"
url = "/srv/templates"
"""


def slipway(node, line, **options):
    return node.run(["slipway", *line.split()], **options)


def export(node):
    return tomllib.loads(slipway(node, "config export").stdout)


def find_paths(members, name):
    """Return the directory of each member's active libvirt pool of this name."""
    found = []
    for node in members:
        active = name in node.run(["virsh", "pool-list", "--name"]).stdout.split()
        xml = node.run(["virsh", "pool-dumpxml", name], check=False).stdout if active else ""
        found.append(xml.partition("<path>")[2].partition("<")[0] or None)
    return found


def wait_for(condition, what):
    wait_until(lambda: condition() or None, SECONDS, what, where="the cluster")


def wait_for_paths(members, name, paths):
    wait_for(lambda: find_paths(members, name) == paths, f"{name} to be {paths}")


@pytest.fixture(scope="module")
def members(lab):
    """Three members that had the storage `old` before, one of them in another directory."""
    for number, path in enumerate(("/srv/old", "/srv/other", "/srv/old"), start=1):
        node = lab.blank(number)
        (node.root / "etc/slipway/storages").mkdir()
        text = f'kind = "directory"\npath = "{path}"\n'
        (node.root / "etc/slipway/storages/old.toml").write_text(text)
        node.boot()
    nodes = list(lab.nodes.values())
    lab.form(nodes, lab.kit(lab.nodes))
    start_hosts(nodes)
    return nodes


def test_existing_storages_are_taken_over(members):
    def read_limits():
        return {x["path"]: x.get("nodes") for x in export(members[0])["storages"].values()}

    wanted = {"/srv/old": ["node1", "node3"], "/srv/other": ["node2"]}
    wait_for(lambda: read_limits() == wanted, "the take-over")


def test_a_storage_is_added_and_removed_on_one_member(members):
    first, second, third = members
    slipway(first, "storage create directory disks --path /srv/disks")
    wait_for_paths(members, "disks", ["/srv/disks"] * 3)
    second.run(["virsh", "vol-create-as", "disks", "web", "1M"])
    define(second, domain("web", DISK))
    wait_for_owner(first, "web", "node2")
    wait_for(lambda: any(first.root.glob("var/lib/slipway/definitions/*web*")), "the VM's copy")
    refused = slipway(first, "storage delete disks --all-nodes", check=False)
    assert refused.status == 1 and "web" in refused.stderr
    second.run(["virsh", "undefine", "web"])
    wait_for(lambda: not any(first.root.glob("var/lib/slipway/definitions/*web*")), "no copy")
    slipway(first, "storage delete disks --all-nodes")
    wait_for_paths(members, "disks", [None] * 3)
    assert (second.root / "srv/disks/web").exists()
    slipway(first, "storage create directory some --path /srv/some --nodes node2,node3")
    wait_for_paths(members, "some", [None, "/srv/some", "/srv/some"])
    assert export(third)["storages"]["some"]["nodes"] == ["node2", "node3"]


def test_a_script_that_runs_on_each_node_keeps_working(members):
    paths = ["/srv/a", "/srv/b", "/srv/a"]
    for node, path in zip(members, paths):
        slipway(node, f"storage create directory each --path {path}")
    assert find_paths(members, "each") == paths
    for number, node in enumerate(members, start=1):
        slipway(node, "storage delete each")
        assert find_paths(members, "each") == [None] * number + paths[number:]


def test_the_other_sections_are_applied_and_exported(members):
    first, second, third = members
    (first.root / "root/new.toml").write_text(SETTINGS)
    slipway(first, "config apply /root/new.toml")
    timer = third.root / "etc/systemd/system/slipway-backup-rare.timer"
    wait_for(timer.exists, "the schedule")
    wait_for(
        lambda: read_json(third, "alerts", "show")["settings"]["heartbeat"], "the alert settings"
    )
    sources = third.root / "var/lib/slipway/configuration/applied-template-sources.json"
    wait_for(sources.exists, "the template source")
    slipway(second, "alerts set sender alerts@example.org")
    text = slipway(third, "config export").stdout
    assert tomllib.loads(text)["alerts"]["sender"] == "alerts@example.org"
    assert "hunter2" not in text + first.run(["cibadmin", "--query"]).stdout
    history = slipway(third, "config history").stdout
    assert "change the alert setting sender" in history
    (third.root / "root/same.toml").write_text(text)
    slipway(third, "config apply /root/same.toml")
    assert slipway(third, "config history").stdout == history
    status = partial(slipway, first, "config status", check=False)
    wait_for(lambda: status().stdout.count(": applied") == 3, "all nodes")
