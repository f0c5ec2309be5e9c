"""Many random commands for containers, with accidents, on btrfs, LVM and ZFS in memory."""

from __future__ import annotations

import pytest

from agent.__main__ import main
from tests.accidents.actions import Incident
from tests.accidents.chance import SEED, seconds
from tests.accidents.containers import Containers
from tests.accidents.node import Node
from tests.accidents.tools import Ended
from tests.root.agent.guests.disks_in_memory import STORAGES, new_node

SECONDS = seconds(0.5)


class InMemory(Node):
    """Commands run in this process."""

    PROGRAMS = 14

    def __init__(self, place, capsys):
        super().__init__(place, SEED)
        self.capsys = capsys

    def run(self, words, accident):
        incident = Incident(accident.number, accident.how) if accident else Incident(-2, "")
        status = incident.meet(lambda: main(words))
        output = "".join(self.capsys.readouterr())
        return Ended(status, incident.off, accident is not None and incident.happened, output)


class InMemoryContainers(Containers):
    """What their disks say is known without mounting them."""

    def __init__(self, node, storage):
        self.disks = new_node(storage)
        super().__init__(node, storage)
        node.restarted = self.disks.mounted.clear

    def read(self, name, label=""):
        disk = self.volumes[name].location
        if label:
            return self.disks.get(f"{disk}{'@' if disk[0] != '/' else '.'}{label}").text
        return self.disks.get(disk if disk in self.disks.disks else f"{disk}+old").text

    def put(self, name, text):
        self.disks.get(self.volumes[name].location).text = text


@pytest.mark.parametrize("kind", STORAGES)
def test_nothing_is_lost(node_in_memory, tmp_path, capsys, kind):
    node = InMemory(tmp_path, capsys)
    node.parts = [InMemoryContainers(node, STORAGES[kind])]
    output = node.work(SECONDS)
    with capsys.disabled():
        print(f"SLIPWAY_RANDOM_SEED={SEED}: {output}")
