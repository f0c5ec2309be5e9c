"""A guest comes under HA and out of it, and something happens at each action: it goes on, and its
definition is with libvirt or with Pacemaker.
"""

from __future__ import annotations

import pytest

from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import ProcessResult
from agent.ha.model import HaResource
from agent.ha.plan import (
    STOP_ORPHANS_PROPERTY,
    HaCandidate,
    HaClusterState,
    plan_ha_add,
    plan_ha_remove,
)
from agent.ownership.keys import OwnershipClaim
from tests.accidents.actions import CUTS, FAILURES, Incident

OWN = HaResource("vm-web", None, "started", failback=False, local=False)


class Node:
    """The machine `web` runs here. Pacemaker stops what it remembers and does not know any more."""

    def __init__(self, *, under_ha: bool):
        self.runs, self.defined, self.under_ha = True, not under_ha, under_ha
        self.wanted, self.remembered, self.orphans = under_ha, under_ha, True

    def situation(self):
        resources = {"vm-web": OWN} if self.under_ha else {}
        return HaClusterState("node1", frozenset({"node1"}), resources=resources)

    def add(self):
        candidate = HaCandidate(
            "vm-web", OwnershipClaim("node1", ("1" * 64,)), defined=self.defined
        )
        run_plan(plan_ha_add(candidate, None, self.situation(), failback=False), self.run)

    def remove(self):
        removal = plan_ha_remove("vm-web", self.situation(), node="node1", copied=True)
        run_plan(removal.begin, self.run)
        run_plan(removal.finish, self.run, undo=False)

    def run(self, argv, *, check=True, **_options):
        match [str(word) for word in argv]:
            case ["install" | "cp" | "rm", *_]:
                pass
            case ["cibadmin", "--query", *_]:
                return ProcessResult(
                    tuple(argv), int(not self.under_ha), '<primitive id="vm-web"/>', ""
                )
            case ["cibadmin", "--modify", *_] if not self.under_ha:
                self.under_ha = self.remembered = True
            case ["crm_attribute", *words] if STOP_ORPHANS_PROPERTY in words:
                self.orphans = "--delete" in words
            case ["cibadmin", "--delete-all", *_] if self.under_ha:
                self.under_ha = False
            case ["crm_resource", "--refresh", *_]:
                self.remembered = self.under_ha
            case ["test", "-e", _]:
                return ProcessResult(tuple(argv), int(not self.defined), "", "")
            case ["virsh", "define", _]:
                self.defined = True
            case ["virsh", "undefine", "web", *_] if self.defined:
                self.defined = False
            case _ if check:
                raise CommandFailed(tuple(argv), 1, "no")
        self.runs &= self.under_ha or not (self.remembered and self.orphans)
        return ProcessResult(tuple(argv), 0, "", "")


@pytest.mark.parametrize("how", [*FAILURES, *CUTS])
@pytest.mark.parametrize("way", ["add", "remove"])
def test_it_goes_on_and_is_defined(way, how):
    number, happened = 0, True
    while happened:
        node = Node(under_ha=way == "remove")
        incident = Incident(number, how)
        # Once as it comes, and once more.
        for meet in (incident.meet, lambda function: function()):
            try:
                meet(getattr(node, way))
            except (SlipwayError, KeyboardInterrupt):
                pass
            assert node.runs and (node.defined or node.under_ha)
        assert node.under_ha is (way == "add"), number
        number, happened = number + 1, incident.happened
    assert number > (2 if way == "add" else 4)
