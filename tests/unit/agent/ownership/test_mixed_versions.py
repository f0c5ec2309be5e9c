"""Members that run 0.2.0 work beside upgraded ones, and the records migrate afterwards."""

import re

import pytest

from agent.cluster.store.registry import DEFINITION_READERS
from agent.lifecycle.upgrade.rollback import SNAPSHOT_MARKER
from agent.ownership import mixed_versions
from agent.ownership.claims import ClaimConflictError, commit_claims, write_claim
from agent.ownership.keys import OwnershipClaim, parse_claims
from tests.unit.agent.ownership.world import WEB, World, digest

ONE, TWO = digest("1"), digest("2")


class Mixed(World):
    """Old members act only when a test makes them."""

    def run(self, name, at_most=1000):
        return 0 if name in self.old else super().run(name, at_most)

    def read_as_old(self):
        """Return the generation and text of the claim, as 0.2.0 selects it."""
        matches = [re.fullmatch(r"guest-vm-web__([0-9]+)", name) for name in self.cib.kept]
        return max(((int(m[1]), self.cib.kept[m[0]]) for m in matches if m), default=(0, ""))

    def write_as_old(self, text):
        generation = self.read_as_old()[0]
        assert self.cib.create(f"guest-vm-web__{generation + 1}", text)
        self.cib.delete(f"guest-vm-web__{generation}")

    def upgrade(self, name):
        self.old -= {name}
        DEFINITION_READERS[name].write(self.cib, True)
        self.settle()


@pytest.fixture
def world():
    made = Mixed(old=frozenset({"node3"}))
    made.nodes["node1"].definitions[WEB] = ONE
    made.settle()
    return made


def test_an_old_member_gets_a_claim_and_a_copy_of_each_change(world):
    assert world.read_as_old() == (1, f"node1:{ONE}") and not world.stale()
    world.nodes["node1"].definitions[WEB] = TWO
    world.settle()
    assert world.read_as_old() == (2, f"node1:{TWO}") and not world.stale()
    assert world.guest_records() == {"guest-vm-web", "guest-vm-web__2"}


def test_an_old_member_gets_the_copy_that_a_failed_owner_did_not_send(world):
    world.nodes["node1"].definitions[WEB] = TWO
    world.run("node1", at_most=2)
    world.nodes["node1"].online = False
    assert world.read_as_old() == (2, f"node1:{TWO}") and world.nodes["node3"].copies == {WEB: ONE}
    world.settle()
    assert not world.stale()


def test_a_legacy_claim_is_not_logged_as_damaged(world, caplog):
    caplog.set_level("DEBUG")
    assert parse_claims({"guest-vm-other__1": f"node3:{ONE}", **world.cib.texts()})
    assert not caplog.text


def test_a_request_for_copies_is_answered(world):
    world.nodes["node3"].copies.clear()
    world.cib.replace("copies-node3", "yes")
    world.run("node1")
    assert not world.stale()


def test_an_old_member_takes_a_guest_over_and_is_asked_for_its_copy(world):
    del world.nodes["node1"].definitions[WEB]
    world.write_as_old(f"node3:{TWO}")
    world.settle()
    assert parse_claims(world.cib.texts()) == {WEB: OwnershipClaim("node3", (TWO,))}
    assert {"copies-node1", "copies-node2"} <= world.guest_records()
    world.nodes["node3"].definitions[WEB] = TWO
    world.upgrade("node3")
    assert world.guest_records() == {"guest-vm-web"} and not world.stale()


def test_a_write_fails_after_an_old_member_has_changed_the_claim(world):
    seen = world.cib.texts()
    world.cib.create("guest-vm-web__2", f"node3:{ONE}")
    for claim in (OwnershipClaim("node2", (ONE,), 2, mirrored=True), None):
        with pytest.raises(ClaimConflictError):
            commit_claims(world.cib, seen, {WEB: claim})


def test_a_transfer_is_visible_to_old_members(world):
    write_claim(world.cib, WEB, OwnershipClaim("node3", (ONE,), 2))
    assert world.read_as_old() == (2, f"node3:{ONE}")


def test_a_guest_that_a_rolled_back_owner_deletes_stays_deleted(world):
    world.old |= {"node1"}
    world.nodes["node1"].online = False
    world.cib.delete("guest-vm-web__1")
    assert not parse_claims(world.cib.texts())
    world.settle()
    assert not world.guest_records()


@pytest.mark.parametrize("owner_is_online", [True, False])
def test_mirrors_go_with_the_last_old_member_and_return_with_another(world, owner_is_online):
    world.nodes["node1"].online = owner_is_online
    world.upgrade("node3")
    assert world.guest_records() == {"guest-vm-web"}
    DEFINITION_READERS["node3"].delete(world.cib)
    world.settle()
    assert world.read_as_old()[1] == f"node1:{ONE}"


def test_a_member_counts_as_old_while_it_can_be_rolled_back(world, tmp_path, monkeypatch):
    monkeypatch.setattr(mixed_versions, "ROLLBACK_SNAPSHOT_MARKER", marker := tmp_path / "old")
    marker.touch()
    mixed_versions.declare_upgraded("node3", world.cib)
    assert world.state("node1").old_members == {"node3"}
    marker.unlink()
    mixed_versions.declare_upgraded("node3", world.cib)
    assert not world.state("node1").old_members


def test_the_marker_is_that_of_the_rollback():
    assert mixed_versions.ROLLBACK_SNAPSHOT_MARKER == SNAPSHOT_MARKER
