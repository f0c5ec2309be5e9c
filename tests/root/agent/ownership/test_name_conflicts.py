"""A node that wants to join and the cluster have guests of the same names."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.ownership import name_conflicts, query
from agent.ownership.keys import OwnershipClaim, definition_copy_path
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import own_folders

MACHINE = "<domain type='kvm'><name>web</name><uuid>{}</uuid></domain>"
CONTAINER = "lxc.uts.name = db\nlxc.net.0.hwaddr = 00:16:3E:00:00:{}\n"
OWNERS = {
    "vm-web": OwnershipClaim("node1", ("1",)),
    "container-db": OwnershipClaim("node2", ("2",)),
}
OURS = {"vm-web": "one", "container-db": "two"}


@pytest.mark.parametrize(
    ("theirs", "said"),
    [
        ({"vm-web": "other", "vm-mail": "any"}, ("vm web already exists, on node1",)),
        ({"vm-db": "any"}, ("vm db already exists, on node2",)),
        ({"vm-web": "one", "container-db": "two"}, ()),
    ],
)
def test_other_guests_with_names_of_the_cluster(
    theirs: dict[str, str], said: tuple[str, ...]
) -> None:
    assert name_conflicts.find_name_conflicts("node4", theirs, OURS, OWNERS) == said


def test_a_node_that_comes_back_has_its_own() -> None:
    assert name_conflicts.find_name_conflicts("node1", {"vm-web": "changed"}, OURS, OWNERS) == ()


def test_guests_are_known_by_what_their_definitions_say(tmp_path: Path) -> None:
    shared = Memory()
    shared.kept["guest-vm-web__1"] = f"node1:{'0' * 64}"
    with own_folders(tmp_path):
        query.COPIES.mkdir(parents=True, exist_ok=True)
        definition_copy_path("vm-web").write_text(MACHINE.format("one"))
        query.LIBVIRT_DEFINITIONS_DIR.mkdir(parents=True, exist_ok=True)
        (query.LIBVIRT_DEFINITIONS_DIR / "web.xml").write_text(MACHINE.format("other"))
        (query.LXC / "db").mkdir(parents=True)
        (query.LXC / "db/config").write_text(CONTAINER.format("01"))
        found = name_conflicts.read_local_identities()
        assert found == {"vm-web": "other", "container-db": "00:16:3e:00:00:01"}
        assert name_conflicts.read_name_conflicts("node4", found, shared) == (
            "vm web already exists, on node1",
        )
        (query.LIBVIRT_DEFINITIONS_DIR / "web.xml").write_text(MACHINE.format("one"))
        assert (
            name_conflicts.read_name_conflicts(
                "node4", name_conflicts.read_local_identities(), shared
            )
            == ()
        )
