"""A machine with a local disk moves to another member, and something happens at each action: what
it wrote last is where it runs.
"""

from __future__ import annotations

import random
import threading
from contextlib import nullcontext
from dataclasses import dataclass, field, replace

import pytest

from agent.cluster.network.libvirt import member_uri
from agent.cluster.pacemaker.crm_mon import NodeState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import Cancelled
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import ProcessResult
from agent.guest_model.disk_locations import VmDisk
from agent.guests.vm.migration import allocation, executor, interrupted, plan
from agent.guests.vm.migration.channel import Channel
from agent.guests.vm.migration.plan import MigratingGuest, MigrationMembers, MigrationTarget
from agent.node.hypervisor import Volume
from agent.ownership.keys import OwnershipClaim
from tests.accidents.actions import CUTS, FAILURES, Incident
from tests.accidents.chance import SEED

DISK = VmDisk("vda", "/var/lib/libvirt/images/web", shared=False)
MEMBERS = frozenset({"node1", "node2"})
CLUSTER = MigrationMembers(
    "node1", MEMBERS, {name: NodeState(name, True, False, False, False) for name in MEMBERS}
)


@dataclass
class Node:
    """volumes: what they say; guests: whether they run."""

    volumes: dict[str, str] = field(default_factory=dict)
    guests: dict[str, bool] = field(default_factory=dict)


class Both:
    """The machine `web` runs on node1. Others on both nodes have disks. own: where commands run."""

    def __init__(self, monkeypatch):
        self.own, self.other, self.newest = "node1", "node2", "newest"
        here = Node({"web": "newest", "mail": "mail"}, {"web": True, "mail": False})
        self.nodes = {"node1": here, "node2": Node({"db": "db"}, {"db": True})}
        self.owner = "node1"
        self.twin = False
        for name, stand_in in (
            ("run", self.run),
            ("read_migration_members", lambda own, _: replace(CLUSTER, own=own)),
            ("read_migrating_guest", self.moving),
            ("read_migration_target", self.look_at),
            ("check_target_room", lambda _node: None),
            ("list_needs", lambda *_: ()),
            ("prepare_channel", lambda *_, **_options: Channel()),
            ("check_unused_by_guests", self.check_unneeded),
        ):
            monkeypatch.setattr(executor, name, stand_in)
        monkeypatch.setattr(interrupted, "settle_departure", lambda _note: None)
        monkeypatch.setattr(allocation.router, "call", lambda *_: self.run(["allocate"]))
        monkeypatch.setattr(plan, "transfer_claim", lambda *words: self.run(["give", *words]))
        monkeypatch.setattr(executor.hypervisor, "list_active_vms", self.running)

    def check_unneeded(self, _disk, *, but):
        if self.twin:
            raise SlipwayError("it is in use by these guests: vm twin")

    def running(self, at=None):
        at = at or member_uri(self.own)
        node = next(node for name, node in self.nodes.items() if member_uri(name) == at)
        return {name: True for name, runs in node.guests.items() if runs}

    def moving(self, _name, _cluster, **_options):
        volume = Volume("local", "web", 1 << 30, "raw")
        runs = self.nodes[self.own].guests.get("web", False)
        claim = OwnershipClaim(self.owner, ("1" * 64,))
        return MigratingGuest("vm-web", claim, runs=runs, disks=(DISK,), volumes={"vda": volume})

    def look_at(self, name, _guests):
        node = self.nodes[name]
        volumes = frozenset(f"local/{volume}" for volume in node.volumes)
        return MigrationTarget(frozenset({"local"}), volumes, frozenset(node.guests))

    def run(self, argv, *, check=True, **_options):
        here, there = self.nodes[self.own], self.nodes[self.other]
        match [word for word in argv if word != "--connect" and not word.startswith("qemu+")]:
            case ["allocate"] if "web" not in there.volumes:
                there.volumes["web"] = ""
            case ["virsh", "migrate", *_] if here.guests.get("web") and "web" not in there.guests:
                there.volumes["web"], there.guests["web"] = here.volumes["web"], True
                here.guests["web"] = False
                # It goes on.
                self.newest += "+"
                there.volumes["web"] = self.newest
            case ["give", "vm", "web", node]:
                self.owner = node
            case ["virsh", "undefine", "web", *_] if "web" in here.guests:
                del here.guests["web"]
            case ["virsh", "vol-delete", *_, name]:
                node = there if "--connect" in argv else here
                del node.volumes[name]
            case _:
                if check:
                    raise CommandFailed(tuple(argv), 1, "no")
                return ProcessResult(tuple(argv), 1, "", "")
        return ProcessResult(tuple(argv), 0, "", "")

    def migrate(self):
        executor.migrate_guest("web", self.other, self.own, ClusterSnapshot())

    def settle(self):
        """The members know again where it runs, and a person goes there, who has removed what an
        interrupted move has left on the other node.
        """
        self.owner = next(name for name, node in self.nodes.items() if node.guests.get("web"))
        self.own, self.other = sorted(self.nodes, key=lambda name: name != self.owner)
        self.nodes[self.other].guests.pop("web", None)
        self.nodes[self.other].volumes.pop("web", None)

    def check(self):
        """The newest text is where the machine is."""
        (runs,) = (node for node in self.nodes.values() if node.guests.get("web"))
        assert runs.volumes["web"] == self.newest
        assert self.nodes["node1"].volumes["mail"] == "mail"
        assert self.nodes["node2"].volumes["db"] == "db"


@pytest.mark.parametrize("how", [*FAILURES, *CUTS])
def test_what_it_wrote_last_is_where_it_runs(monkeypatch, how):
    number, happened = 0, True
    while happened:
        both = Both(monkeypatch)
        incident = Incident(number, how)
        # Once as it comes, and once more.
        for move in (incident.meet, lambda function: function()):
            try:
                move(both.migrate)
            except (SlipwayError, KeyboardInterrupt):
                pass
            both.check()
        number, happened = number + 1, incident.happened
    assert number > 4


def test_it_goes_to_and_fro_with_accidents(monkeypatch):
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    both, chance, moved = Both(monkeypatch), random.Random(SEED), set()
    for _ in range(300):
        incident = Incident(chance.randrange(12), chance.choice([*FAILURES, *CUTS]))
        try:
            chance.choice([incident.meet, lambda function: function()])(both.migrate)
        except (SlipwayError, KeyboardInterrupt):
            pass
        both.check()
        if chance.random() < 0.7:
            both.settle()
            moved.add(both.own)
    assert moved == MEMBERS


def test_a_disk_that_another_machine_needs_stays(monkeypatch):
    """Its definition comes while the first one moves, before any action."""
    number, happened = 0, True
    while happened:
        both = Both(monkeypatch)
        incident = Incident(number, "twin", lambda both=both: setattr(both, "twin", True))
        try:
            incident.meet(both.migrate)
        except SlipwayError:
            pass
        both.check()
        happened = incident.happened
        # Before the last action it has been asked for already.
        assert both.nodes["node1"].volumes.get("web") or number >= 4, number
        number += 1
    assert number > 4


def test_a_migration_that_does_not_converge_is_cancelled(monkeypatch):
    both, aborted = Both(monkeypatch), threading.Event()

    def run(argv, **options):
        if "domjobabort" in argv:
            return aborted.set()
        if "migrate" in argv and aborted.wait(60):
            raise CommandFailed(argv, 1, "operation aborted")
        return both.run(argv, **options)

    monkeypatch.setattr(executor, "run", run)
    monkeypatch.setattr(executor, "compute_migration_timeout", lambda *_: 0.01)
    with pytest.raises(SlipwayError, match="was cancelled"):
        executor.migrate_guest("web", "node2", "node1", ClusterSnapshot())
    assert both.nodes["node1"].guests["web"] and "web" not in both.nodes["node2"].volumes


@pytest.mark.parametrize("moment", ["copying", "virsh was killed", "switched over"])
def test_a_cancelled_migration_leaves_the_vm_and_its_disk_on_one_node(monkeypatch, moment):
    both, job = Both(monkeypatch), []
    target = both.nodes["node2"]

    def run(argv, **options):
        if "domjobinfo" in argv:
            return ProcessResult(tuple(argv), 0, f"Job type: {2 if job else 0}\n\n", "")
        if "domjobabort" in argv:
            return target.guests.pop(job.pop())
        if "migrate" not in argv:
            return both.run(argv, **options)
        if moment == "switched over":
            both.run(argv)
        elif moment == "virsh was killed":
            # libvirt continues, and lists the incoming VM as active on the target.
            job.append("web")
            target.guests["web"] = True
        raise Cancelled

    monkeypatch.setattr(executor, "run", run)
    with nullcontext() if moment == "switched over" else pytest.raises(Cancelled):
        both.migrate()
    both.check()
    assert both.owner == ("node2" if moment == "switched over" else "node1")
    assert [x for x, node in both.nodes.items() if "web" in {*node.volumes, *node.guests}] == [
        both.owner
    ]


def test_a_vm_that_the_target_still_lists_after_an_abort_stays_on_its_node(monkeypatch):
    both = Both(monkeypatch)

    def run(argv, **options):
        if "migrate" not in argv:
            return both.run(argv, **options)
        both.nodes["node2"].guests["web"] = True
        raise Cancelled

    monkeypatch.setattr(executor, "run", run)
    with pytest.raises(Cancelled):
        both.migrate()
    assert both.owner == "node1" and both.nodes["node1"].volumes["web"] == "newest"
