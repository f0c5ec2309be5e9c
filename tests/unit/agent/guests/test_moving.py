"""A change of an HA-managed guest is not acknowledged on the node that the guest has left."""

import socket
from contextlib import nullcontext
from itertools import count
from types import SimpleNamespace

import pytest

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.definitions import owner
from agent.definitions.guest_model.vm import Vm
from agent.definitions.keys import OwnershipClaim
from agent.definitions.start_guard import write_claim
from agent.guests import driver
from agent.guests.container.definition import plan_announce
from agent.guests.vm import definition
from tests.unit.agent.cluster.shared import Memory

OWN, DIGESTS = socket.gethostname(), ("1" * 64,)
WEB = definition.VmState(Vm("<domain><name>web</name></domain>"), resource="vm-web")
CHANGED = Vm("<domain><name>web</name><description>new</description></domain>")
PUBLICATIONS = {
    "vm": lambda: definition.plan_definition_change(WEB, lambda _: CHANGED)[-1],
    "container": lambda: plan_announce(SimpleNamespace(name="web", resource="container-web")),
}


@pytest.fixture
def claim(monkeypatch):
    """Returns a function that makes a node the owner of a guest."""
    shared, revisions = Memory(), count(1)
    monkeypatch.setattr(owner.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(owner.Cib, "texts", lambda _self: shared.texts())
    monkeypatch.setattr(driver, "lock_guest", lambda *_, **__: nullcontext())
    return lambda key, node: write_claim(
        shared, key, OwnershipClaim(node, DIGESTS, next(revisions))
    )


def lock(monkeypatch, active):
    monkeypatch.setattr(owner, "read_active_nodes", lambda _keys: active)
    with driver.lock_owned_guest("vm", "web", "vm set", lambda _: WEB, skip=False) as vm:
        return vm


def test_a_guest_that_runs_elsewhere_is_refused_before_its_claim_has_followed(monkeypatch, claim):
    claim("vm-web", OWN)
    assert lock(monkeypatch, {}) == lock(monkeypatch, {"vm-web": OWN}) == WEB
    with pytest.raises(SlipwayError, match="web is now on another"):
        lock(monkeypatch, {"vm-web": "another"})


@pytest.mark.parametrize("kind", PUBLICATIONS)
def test_a_change_fails_if_another_node_claims_the_guest_meanwhile(monkeypatch, claim, kind):
    owners = iter((OWN, "another"))
    monkeypatch.setattr(definition, "sync_definitions", lambda: claim(f"{kind}-web", next(owners)))
    run_plan([PUBLICATIONS[kind]()])
    with pytest.raises(SlipwayError, match="outcome unknown: web may have moved"):
        run_plan([PUBLICATIONS[kind]()])
