"""A machine that writes goes there and back with its disk, and its moves have accidents."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence

import pytest

from tests.accidents import node as random_commands
from tests.accidents.chance import SEED, seconds
from tests.accidents.tools import Accident, Ended
from tests.cluster.ceph_steps import wait
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import running, start_hosts, wait_for_owner
from tests.cluster.node import Node
from tests.lab import accidents, writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


class Moves(random_commands.Node):
    """Commands are typed on either of two members."""

    PROGRAMS = 16

    def __init__(self, lab: Laboratory) -> None:
        super().__init__(lab.folder, SEED)
        self.here, self.there = lab.nodes.values()
        self.parts, self.moved = [self], 0

    def run(self, words: Sequence[str], accident: Accident | None) -> Ended:
        when = (str(accident.number), accident.how) if accident else ("-1", "fails")
        argv = [*accidents.PYTHON, "tests.accidents.tools", *when, *words]
        return Ended(**json.loads(self.here.run(argv).stdout))

    def steps(self) -> Sequence[Callable[[], object]]:
        return (self.move,)

    def move(self) -> None:
        """After an accident a person tries the same again, and then clears away what is left."""
        words = ("migrate", "web", self.there.name)
        done = self.slipway(*words) or self.slipway(*words)
        # An accident in the progress meter's query leaves virsh migrating. Until it has finished,
        # the target lists the arriving VM too.
        wait(self.here, "! pgrep --full '^[^ ]*virsh migrate'")
        if running(self.there):
            self.here, self.there, self.moved = self.there, self.here, self.moved + 1
        if not done:
            self.check()
            wait_for_owner(self.here, "web", self.here.name)
            self.there.run(["virsh", "undefine", "web"], check=False)
            self.there.run(["virsh", "vol-delete", "--pool=local", "web.qcow2"], check=False)

    def check(self) -> None:
        assert (running(self.here), running(self.there)) == (["web"], [])
        assert writers.starts([Shell(self.here), Shell(self.there)], "web") == [1]
        # QEMU would go on with a file that has been deleted.
        self.here.run(["test", "-s", f"{writers.IMAGES}/web.qcow2"])


def test_no_write_is_lost(lab: Laboratory, first: Node) -> None:
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    start_hosts(lab.nodes.values())
    for node in lab.nodes.values():
        accidents.copy_to(Shell(node))
    writers.define_machine(Shell(first), "web")
    first.run(["virsh", "start", "web"])
    wait_for_owner(first, "web", first.name)
    moves = Moves(lab)
    print(moves.work(seconds(300)), f"and {moves.moved} moves", *moves.log, sep="\n")
    assert moves.moved
