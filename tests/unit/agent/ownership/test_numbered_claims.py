"""Claims in the numbered format are read and converted, also while 0.4.0 still writes mirrors."""

import pytest

from agent.ownership.claims import ClaimConflictError, commit_claims, write_claim
from agent.ownership.keys import OwnershipClaim, parse_claims
from tests.unit.agent.ownership.world import WEB, World, digest

ONE, TWO = digest("1"), digest("2")
NUMBERED = {"guest-vm-web__4": f"node2:{ONE}"}
MIRRORED = {"guest-vm-web": f"node2:4:{ONE}:mirrored:first", **NUMBERED}
SHAPES = {
    "numbered": NUMBERED,
    "two generations": {"guest-vm-web__3": f"node1:{TWO}", **NUMBERED},
    "mirrored": MIRRORED,
    "mirror replaced": {"guest-vm-web": f"node1:3:{TWO}:mirrored:first", **NUMBERED},
}


def make_world(records):
    """node2 owns the VM, and every member has its copy."""
    world = World()
    world.cib.kept |= records
    world.nodes["node2"].definitions[WEB] = ONE
    for node in world.nodes.values():
        node.copies[WEB] = ONE
    return world


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("owner_is_online", [True, False])
def test_a_claim_is_converted_and_keeps_its_owner(shape, owner_is_online):
    world = make_world(SHAPES[shape])
    world.nodes["node2"].online = owner_is_online
    world.settle()
    assert world.cib.kept == {"guest-vm-web": f"node2:5:{ONE}::first"}
    assert all(node.copies == {WEB: ONE} for node in world.nodes.values())


@pytest.mark.parametrize("shape", SHAPES)
def test_the_claim_of_an_online_owner_is_left_to_it(shape):
    """An owner with 0.4.0 would restore the mirror, and the two would never stop."""
    world = make_world(SHAPES[shape])
    assert not world.run("node1") and not world.run("node3")


def test_a_numbered_claim_stays_while_nobody_has_its_definition():
    world = make_world(records := {"guest-vm-web__4": f"node2:{TWO}"})
    world.nodes["node2"].online = False
    world.settle()
    assert world.cib.kept == records and world.stale()["node1"] == (WEB,)


def test_an_owner_converts_a_claim_with_two_digests():
    world = make_world({"guest-vm-web__4": f"node2:{TWO},{ONE}"})
    world.settle()
    assert world.cib.kept == {"guest-vm-web": f"node2:5:{ONE}::first"}


def test_a_takeover_keeps_the_definition_and_leaves_no_mirror_with_the_former_owner():
    cib = make_world(MIRRORED).cib
    write_claim(cib, WEB, OwnershipClaim("node3", (ONE,), 5))
    assert cib.kept == {"guest-vm-web": f"node3:5:{ONE}::first"}


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize(
    "now",
    [{}, {"guest-vm-web": f"node3:5:{ONE}:mirrored:first", "guest-vm-web__5": f"node3:{ONE}"}],
    ids=["deleted", "taken over"],
)
def test_a_write_fails_after_a_member_with_0_4_0_has_changed_the_claim(shape, now):
    cib = make_world(now).cib
    with pytest.raises(ClaimConflictError):
        commit_claims(cib, SHAPES[shape], {WEB: OwnershipClaim("node1", (ONE,), 5)})
    assert cib.kept == now


def test_a_deletion_leaves_no_mirror_that_would_revive_the_guest():
    world = make_world(MIRRORED)
    del world.nodes["node2"].definitions[WEB]
    world.settle()
    assert not world.cib.kept


def test_a_claim_whose_mirror_was_deleted_is_void():
    assert not parse_claims({"guest-vm-web": MIRRORED["guest-vm-web"]})


def test_a_numbered_claim_is_not_logged_as_damaged(caplog):
    caplog.set_level("DEBUG")
    assert parse_claims(MIRRORED) and not caplog.text
