"""Two changes of the CIB at the same time both take effect, or the VM keeps its definition."""

import pytest

from agent.core.command_plan import run_plan
from agent.core.preconditions import PreconditionError
from agent.core.process import ProcessResult
from agent.ha.model import HaGroup
from agent.ha.plan import HaCandidate, HaClusterState, plan_ha_add, plan_set_group
from agent.ownership.keys import OwnershipClaim

SITUATION = HaClusterState("node1", frozenset({"node1"}))


class Pcs:
    """A CIB is a set of changes. meanwhile: runs once, just before the first push."""

    takes_writes = True

    def __init__(self, meanwhile):
        self.meanwhile, self.cib, self.files, self.undefined = [meanwhile], set(), {}, set()

    def run(self, argv, **_options):
        match argv:
            case "pcs", "cluster", "cib", file:
                self.files[file] = set(self.cib)
            case "cp", source, target:
                self.files[target] = set(self.files[source])
            case "pcs", "-f", file, "resource" | "node", _, name, *_:
                self.files[file].add(name)
            case "pcs", "cluster", "cib-push", file, against:
                while self.meanwhile:
                    self.meanwhile.pop()(self)
                self.cib |= self.files[file] - self.files[against.partition("=")[2]]
            case "rm", _, *files:
                self.files = {name: cib for name, cib in self.files.items() if name not in files}
            case "cibadmin", "--modify", *_, xpath if self.takes_writes:
                while self.meanwhile:
                    self.meanwhile.pop()(self)
                self.cib.add(xpath.rpartition("@id='")[2].partition("'")[0])
            case "cibadmin", *_:
                return ProcessResult(argv, 0, " ".join(f'id="{name}"' for name in self.cib), "")
            case "virsh", "undefine", name, *_:
                self.undefined.add(name)
        return ProcessResult(argv, 0, "", "")


def add_vm(name, pcs):
    candidate = HaCandidate(f"vm-{name}", OwnershipClaim("node1", ("1" * 64,)))
    run_plan(plan_ha_add(candidate, None, SITUATION, failback=False), pcs.run)


def test_two_guests_are_added_at_once():
    pcs = Pcs(lambda pcs: add_vm("db", pcs))
    add_vm("web", pcs)
    assert (pcs.cib, pcs.undefined, pcs.files) == ({"vm-web", "vm-db"}, {"web", "db"}, {})


def test_a_group_and_a_guest_are_added_at_once():
    pcs = Pcs(lambda pcs: add_vm("db", pcs))
    run_plan(
        plan_set_group(HaGroup(name="prod", nodes={"node1": 1}, restricted=False), SITUATION),
        pcs.run,
    )
    assert pcs.cib == {"node1", "vm-db"}


def test_a_vm_keeps_its_definition_when_the_push_changed_nothing():
    pcs = Pcs(None)
    pcs.takes_writes = False
    with pytest.raises(PreconditionError, match="Pacemaker has no resource vm-web"):
        add_vm("web", pcs)
    assert not pcs.undefined
