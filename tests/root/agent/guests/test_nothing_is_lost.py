"""Guests on btrfs: nothing is lost that nobody gave up, neither by random commands nor where
something else is found than was planned with.
"""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.core import command_plan
from agent.core.process import run
from agent.guest_model.lxc import query
from agent.node import config, hypervisor
from agent.node.storage import Directory
from tests.accidents.chance import SEED, seconds
from tests.accidents.container_disks import ContainerDisks
from tests.accidents.containers import Containers
from tests.accidents.disks import Disks, mirror
from tests.accidents.machines import Machines
from tests.accidents.node import Node
from tests.accidents.volumes import Volumes
from tests.unit.agent.own_node import libvirt, own_folders, stand_in

SECONDS = seconds(60 if os.environ.get("CI") else 4)
DISKS = Path("/var/lib/libvirt/guests")
SETTINGS = f"""fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{DISKS}"
[boot]
esps = []
kernel_parameters = []
"""


@pytest.fixture
def node(tmp_path_factory, monkeypatch):
    monkeypatch.setattr(query, "check_bridge", lambda _: None)
    place = tmp_path_factory.mktemp("place")
    with own_folders(tmp_path_factory.mktemp("node")):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        # Root of a container must get there.
        DISKS.mkdir()
        with mirror(DISKS) as disks:
            DISKS.chmod(0o711)
            node = Node(place, SEED)
            node.parts.append(Disks(node, disks))
            yield node


def test_nothing_is_lost(node, tmp_path, tmp_path_factory):
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    with libvirt():
        hypervisor.register_pool("local", Directory(path=DISKS))
        node.parts += [Containers(node, Directory(path=DISKS)), Machines(node, tmp_path, DISKS)]
        node.parts.append(Volumes(node, tmp_path_factory.mktemp("volumes")))
        print(node.work(SECONDS))


def test_no_disk_of_a_container_is_lost(node, tmp_path):
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    node.parts = [ContainerDisks(node, Directory(path=DISKS), tmp_path)]
    with libvirt():
        print(node.work(SECONDS / 2))


def taken(containers, monkeypatch):
    """Before the first proof the disk of `web` makes room for another one."""
    ask, disk = command_plan._check_preconditions, DISKS / "container-web"

    def prove(each, runner):
        if not disk.with_name("moved").exists():
            disk.rename(disk.with_name("moved"))
            run(["btrfs", "subvolume", "create", disk])
            (disk / "content").write_text("another")
        ask(each, runner)

    monkeypatch.setattr(command_plan, "_check_preconditions", prove)
    return disk


def started(containers, monkeypatch):
    """Before the first proof the container `web` starts."""
    ask = command_plan._check_preconditions
    containers.go_on("web")

    def prove(each, runner):
        stand_in("lxc-info", "echo RUNNING")
        ask(each, runner)

    monkeypatch.setattr(command_plan, "_check_preconditions", prove)
    return DISKS / "container-web"


@pytest.mark.parametrize("words", [("delete", "web"), ("rollback", "web", "before")])
@pytest.mark.parametrize(
    ("change", "why"), [(taken, "the disk was replaced"), (started, "is in use")]
)
def test_what_changed_after_the_plan_is_left_alone(node, monkeypatch, capsys, words, change, why):
    containers = Containers(node, Directory(path=DISKS))
    assert main(("container", "snapshot", "web", "before")) == 0
    disk = change(containers, monkeypatch)
    text = (disk / "content").read_text()
    assert main(("container", *words)) == 1
    assert why in capsys.readouterr().err
    assert (disk / "content").read_text() in (text, "another")
