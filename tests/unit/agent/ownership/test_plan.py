"""What members do for definitions: planned for real, done in memory, interrupted anywhere."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.core.errors import TransientError
from agent.ownership import plan as module
from agent.ownership.claims import write_claim
from agent.ownership.keys import OwnershipClaim, parse_claims
from agent.ownership.plan import CopyDefinition, DeleteLeftoverDefinition, WriteClaim, plan_sync
from tests.unit.agent.ownership.world import WEB, World, digest

ONE, TWO, THREE = digest("1"), digest("2"), digest("3")


@pytest.fixture
def world() -> World:
    """node1 has defined a guest that all know."""
    made = World()
    made.nodes["node1"].definitions[WEB] = ONE
    made.settle()
    return made


def claim(world: World) -> OwnershipClaim:
    return parse_claims(world.cib.texts())[WEB]


def test_a_new_guest_reaches_every_member(world: World) -> None:
    assert claim(world) == OwnershipClaim("node1", (ONE,))
    assert [node.copies for node in world.nodes.values()] == [{WEB: ONE}] * 3
    assert world.guest_records() == {"guest-vm-web"}


def test_a_change_is_one_write(world: World) -> None:
    world.nodes["node1"].definitions[WEB] = TWO
    assert plan_sync(world.state("node1")) == (
        CopyDefinition(WEB, TWO),
        WriteClaim(WEB, OwnershipClaim("node1", (TWO,))),
    )


@given(st.lists(st.tuples(st.sampled_from("123"), st.integers(0, 4)), max_size=8))
def test_while_a_definition_changes_every_copy_stays_good(steps: list[tuple[str, int]]) -> None:
    """Whatever is interrupted, a member that could start the guest still can."""
    world = World()
    world.nodes["node1"].definitions[WEB] = ONE
    world.settle()
    for text, count in steps:
        world.nodes["node1"].definitions[WEB] = digest(text)
        for done in range(count):
            before = world.startable()
            for action in plan_sync(world.state("node1"))[:1]:
                world.do("node1", action)
            assert world.startable() >= before, done
    world.settle()
    assert not world.stale()
    assert claim(world).digests == (world.nodes["node1"].definitions[WEB],)


def test_a_member_that_was_off_gets_current_copies(world: World) -> None:
    world.nodes["node3"].online = False
    world.nodes["node1"].definitions[WEB] = TWO
    world.settle()
    assert world.nodes["node3"].copies == {WEB: ONE}
    world.nodes["node3"].online = True
    assert world.stale() == {"node3": (WEB,)}
    world.settle()
    assert not world.stale() and world.guest_records() == {"guest-vm-web"}


def test_a_copy_is_written_although_its_owner_is_off(world: World) -> None:
    world.nodes["node3"].copies.clear()
    world.nodes["node1"].online = False
    assert not module.find_stale_copies(world.state("node3")), "a change in flight is no problem"
    world.settle()
    assert world.nodes["node3"].copies == {WEB: ONE}


@pytest.mark.parametrize("owner_is_online", [True, False])
def test_definitions_are_sealed_again_after_a_key_rotation(world, owner_is_online):
    world.nodes["node1"].online, world.key = owner_is_online, "second"
    world.nodes["node3"].copies[WEB] = TWO
    assert module.find_stale_copies(world.state("node3")) == (WEB,)
    assert plan_sync(world.state("node3")) == ()
    world.settle()
    assert claim(world) == OwnershipClaim("node1", (ONE,)) and claim(world).sealed == "second"
    assert not world.stale()


def test_an_outdated_copy_is_never_sealed_for_an_absent_owner(world):
    world.nodes["node1"].online, world.key = False, "second"
    world.nodes["node2"].copies[WEB] = TWO
    world.settle()
    assert claim(world).digests == (ONE,) and claim(world).sealed == "first"


def test_a_guest_that_is_undefined_is_forgotten_everywhere(world: World) -> None:
    del world.nodes["node1"].definitions[WEB]
    world.settle()
    assert not world.guest_records()
    assert all(not node.copies for node in world.nodes.values())


@pytest.mark.parametrize("reason", ["active", "managed"])
def test_what_runs_without_a_definition_or_under_pacemaker_stays(world: World, reason: str) -> None:
    del world.nodes["node1"].definitions[WEB]
    getattr(world.nodes["node1"], reason).add(WEB)
    world.settle()
    assert claim(world) == OwnershipClaim("node1", (ONE,)) and not world.stale()
    # Pacemaker starts it from the copy, so a change of the copy is a change of the guest.
    world.nodes["node1"].copies[WEB] = TWO
    world.settle()
    assert claim(world).digests == (TWO,) and not world.stale()


@pytest.fixture
def under_ha(world: World) -> World:
    """Pacemaker starts the guest, and libvirt knows nothing of it."""
    del world.nodes["node1"].definitions[WEB]
    for node in world.nodes.values():
        node.managed.add(WEB)
    world.settle()
    return world


def test_pcs_takes_a_guest_out_of_ha_and_not_out_of_the_world(under_ha: World) -> None:
    for node in under_ha.nodes.values():
        node.managed.clear()
    under_ha.settle()
    assert under_ha.nodes["node1"].definitions == {WEB: ONE}
    assert claim(under_ha) == OwnershipClaim("node1", (ONE,)) and not under_ha.stale()
    # Now it can be given up, as any guest of a node.
    del under_ha.nodes["node1"].definitions[WEB]
    under_ha.settle()
    assert not any(node.copies for node in under_ha.nodes.values())


def test_a_reinstalled_owner_gets_its_ha_guest_back(under_ha):
    under_ha.nodes["node1"].copies.clear()
    under_ha.nodes["node1"].noted.clear()
    under_ha.settle()
    assert under_ha.nodes["node1"].copies == {WEB: ONE}


def test_a_node_takes_a_guest_over_with_the_newest_definition(under_ha):
    under_ha.nodes["node1"].copies[WEB] = TWO
    under_ha.run("node1")
    under_ha.nodes["node2"].active.add(WEB)
    under_ha.settle()
    assert claim(under_ha) == OwnershipClaim("node2", (TWO,))


@pytest.mark.parametrize("fenced", [False, True], ids=["migrated", "fenced"])
def test_a_vm_that_returns_does_not_get_the_definition_that_libvirt_has_kept(under_ha, fenced):
    first, second, _ = under_ha.nodes.values()
    first.definitions[WEB] = ONE
    under_ha.settle()
    assert first.definitions == {WEB: ONE}
    first.online, second.active = not fenced, {WEB}
    under_ha.settle()
    second.copies[WEB] = TWO
    under_ha.settle()
    first.online, first.active, second.active = True, {WEB}, set()
    under_ha.settle()
    assert claim(under_ha) == OwnershipClaim("node1", (TWO,)) and not first.definitions


def test_libvirt_keeps_a_namesake_of_an_ha_managed_vm_and_a_vm_of_a_removed_member(under_ha):
    under_ha.nodes["node2"].definitions[WEB] = TWO
    assert plan_sync(replace(under_ha.state("node2"), same=frozenset())) == ()
    del under_ha.nodes["node1"]
    under_ha.settle()
    assert claim(under_ha) == OwnershipClaim("node2", (TWO,))


def test_records_that_are_lost_cost_no_guest_under_ha(under_ha: World) -> None:
    for text in under_ha.guest_records():
        under_ha.cib.delete(text)
    under_ha.settle()
    assert claim(under_ha) == OwnershipClaim("node1", (ONE,))
    assert all(node.copies == {WEB: ONE} for node in under_ha.nodes.values())


def test_a_node_that_leaves_for_another_cluster_takes_its_guest_along(under_ha: World) -> None:
    alone = World()
    alone.nodes = {"node1": under_ha.nodes["node1"]}
    alone.nodes["node1"].managed.clear()
    alone.settle()
    assert alone.nodes["node1"].definitions == {WEB: ONE}


def test_a_node_that_was_installed_anew_forgets_nothing(world: World) -> None:
    world.nodes["node1"].definitions.clear()
    world.nodes["node1"].copies.clear()
    world.settle()
    assert world.nodes["node2"].copies == {WEB: ONE}
    assert module.find_missing_definitions(world.state("node1")) == (WEB,)
    world.nodes["node1"].definitions[WEB] = TWO
    world.settle()
    assert claim(world).digests == (TWO,) and not world.stale()


def test_a_name_that_belongs_to_another_is_left_alone(world: World) -> None:
    world.nodes["node2"].definitions[WEB] = TWO
    assert plan_sync(world.state("node2")) == ()
    assert module.find_ownership_conflicts(world.state("node2")) == (WEB,)


def test_a_guest_belongs_to_the_node_that_it_moved_to(world: World) -> None:
    moved = world.nodes["node2"]
    moved.definitions[WEB], moved.active = TWO, {WEB}
    world.settle()
    assert claim(world) == OwnershipClaim("node2", (TWO,)) and not world.stale()
    # What is left on the old one is not its business any more.
    assert module.find_ownership_conflicts(world.state("node1")) == (WEB,)


def test_a_guest_belongs_to_the_node_where_pacemaker_has_started_it(world: World) -> None:
    del world.nodes["node1"].definitions[WEB]
    for node in world.nodes.values():
        node.managed.add(WEB)
    world.nodes["node1"].online = False
    world.nodes["node2"].active.add(WEB)
    world.settle()
    assert claim(world) == OwnershipClaim("node2", (ONE,))
    world.nodes["node1"].online = True
    world.settle()
    assert claim(world) == OwnershipClaim("node2", (ONE,)) and not world.stale()


def test_a_file_that_libvirt_has_left_goes(world: World) -> None:
    world.nodes["node3"].left.add(WEB)
    assert plan_sync(world.state("node3")) == (DeleteLeftoverDefinition(WEB),)
    world.settle()
    assert not world.nodes["node3"].left


def test_another_guest_of_the_same_name_takes_nothing(world: World) -> None:
    other = world.nodes["node2"]
    other.definitions[WEB], other.active = TWO, {WEB}
    state = world.state("node2")
    assert plan_sync(replace(state, same=frozenset())) == ()


def test_a_guest_of_a_removed_member_is_defined_on_another(world: World) -> None:
    del world.nodes["node1"]
    assert plan_sync(world.state("node2")) == ()
    world.nodes["node2"].definitions[WEB] = ONE
    world.settle()
    assert claim(world) == OwnershipClaim("node2", (ONE,))


def test_a_guest_that_could_not_start_with_the_node_is_started(world: World) -> None:
    world.nodes["node1"].refused = {WEB}
    world.nodes["node2"].refused = {WEB}
    world.settle()
    assert [node.active for node in world.nodes.values()] == [{WEB}, set(), set()]


def test_two_that_take_a_guest_at_once(world: World) -> None:
    """One is told that it was too late."""
    after = OwnershipClaim("node2", (ONE,), claim(world).generation + 1)
    write_claim(world.cib, WEB, after)
    with pytest.raises(TransientError, match="another member"):
        write_claim(world.cib, WEB, OwnershipClaim("node3", (ONE,), after.generation))
    assert (claim(world).node, claim(world).sealed) == ("node2", world.key)
