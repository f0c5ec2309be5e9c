"""A change of an HA-managed guest is not acknowledged on the node that the guest has left."""

import socket
from contextlib import nullcontext
from dataclasses import replace
from itertools import count
from types import SimpleNamespace

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.guest_model.vm import Vm
from agent.guests import driver
from agent.guests.container import operations
from agent.guests.container.definition import plan_announce
from agent.guests.vm import definition
from agent.ownership import owner
from agent.ownership.keys import OwnershipClaim
from agent.ownership.start_guard import write_claim
from tests.unit.agent.cluster.shared import Memory

OWN, DIGESTS = socket.gethostname(), ("1" * 64,)
WEB = definition.VmState(Vm("<domain><name>web</name></domain>"), resource="vm-web")
CHANGED = Vm("<domain><name>web</name><description>new</description></domain>")
DISK = "<disk type='file'><source file='/nas/web'/><target dev='vda'/></disk>"
WITH_DISK = Vm(f"<domain><name>web</name><devices>{DISK}</devices></domain>")
PUBLICATIONS = {
    "vm": lambda: definition.plan_definition_change(WEB, lambda _: CHANGED)[-1],
    "vm-unchanged": lambda: definition.plan_definition_change(WEB, lambda same: same)[-1],
    "container": lambda: plan_announce(
        SimpleNamespace(name="web", resource="container-web", cluster=WEB.cluster)
    ),
}


@pytest.fixture
def claim(monkeypatch):
    """Returns a function that makes a node the owner of a guest."""
    shared, revisions = Memory(), count(1)
    monkeypatch.setattr(owner.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(ClusterSnapshot, "texts", lambda _self: shared.texts())
    monkeypatch.setattr(driver, "lock_guest", lambda *_, **__: nullcontext())
    return lambda key, node: write_claim(
        shared, key, OwnershipClaim(node, DIGESTS, next(revisions))
    )


def lock(monkeypatch, active):
    monkeypatch.setattr(owner, "read_active_nodes", lambda *_: active)
    with driver.lock_owned_guest(
        "vm", "web", "vm set", lambda *_: WEB, ClusterSnapshot(), skip=False
    ) as vm:
        return vm


def test_a_guest_that_runs_elsewhere_is_refused_before_its_claim_has_followed(monkeypatch, claim):
    claim("vm-web", OWN)
    assert lock(monkeypatch, {}) == lock(monkeypatch, {"vm-web": OWN}) == WEB
    with pytest.raises(SlipwayError, match="web is now on another"):
        lock(monkeypatch, {"vm-web": "another"})


@pytest.mark.parametrize("change", PUBLICATIONS)
def test_a_change_fails_if_another_node_claims_the_guest_meanwhile(monkeypatch, claim, change):
    """A command that is repeated after a failed publication finds the VM unchanged."""
    owners, kind = iter((OWN, "another")), change.partition("-")[0]
    monkeypatch.setattr(definition, "publish", lambda *_: claim(f"{kind}-web", next(owners)))
    run_plan([PUBLICATIONS[change]()])
    with pytest.raises(SlipwayError, match="outcome unknown: web may have moved"):
        run_plan([PUBLICATIONS[change]()])


def test_the_guest_is_read_after_its_claim_has_arrived(monkeypatch, claim):
    """The reconciler refreshes the copy, and then claims the guest."""
    copies = [replace(WEB, running=WEB.stored)]
    claim("vm-web", OWN)
    texts = ClusterSnapshot.texts

    def refresh_and_answer(cib):
        copies.append(replace(copies[0], stored=CHANGED))
        return texts(cib)

    monkeypatch.setattr(ClusterSnapshot, "texts", refresh_and_answer)
    with driver.lock_owned_guest(
        "vm", "web", "vm set", lambda *_: copies[-1], ClusterSnapshot(), skip=False
    ) as vm:
        assert vm.stored == CHANGED


@pytest.mark.parametrize(("node", "reason"), [("", "has started"), ("another", "on another")])
def test_a_stopped_vm_gets_no_disk_once_it_has_started(monkeypatch, node, reason):
    stored, started = [], replace(WEB, running=None if node else WEB.stored)
    monkeypatch.setattr(owner, "read_active_nodes", lambda *_: {"vm-web": node or OWN})
    monkeypatch.setattr(definition, "read_vm", lambda *_: started)
    monkeypatch.setattr(definition, "_store", lambda _vm, new: stored.append(new))
    run_plan(definition.plan_definition_change(WEB, lambda _: CHANGED)[:1])
    with pytest.raises(SlipwayError, match=reason):
        run_plan(definition.plan_definition_change(WEB, lambda _: WITH_DISK)[:1])
    assert stored == [CHANGED]


def test_no_snapshot_is_taken_of_the_replica_that_a_container_has_left(monkeypatch):
    left = SimpleNamespace(resource="container-web", is_run_by_ha=False)
    monkeypatch.setattr(owner, "read_active_nodes", lambda *_: {"container-web": "another"})
    monkeypatch.setattr(operations, "read_container", lambda *_: left)
    request = operations.CreateSnapshotRequest(name="web", snapshot="now", dry_run=True)
    with pytest.raises(SlipwayError, match="web is now on another"):
        operations.create_snapshot(request)
