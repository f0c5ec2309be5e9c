"""Network cards below a link, and cards that were replaced."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.node import nics
from agent.node.nics import NicProfileReassignment, NicSlot, PhysicalNic

LEFT, RIGHT = "pci-0000:01:00.0 0", "pci-0000:02:00.0 0"
OLD = NicSlot(place=LEFT, mac="52:54:00:00:00:01")
OTHER = PhysicalNic("eno2", NicSlot(place=RIGHT, mac="52:54:00:00:00:02"), "other")
NEW = PhysicalNic("enp1s0", NicSlot(place=LEFT, mac="52:54:00:00:00:09"))
KNOWN = {"port": OLD, "other": OTHER.slot}


@pytest.fixture
def sys(tmp_path: Path) -> Path:
    """A bridge with a bond of two cards, and the tap of a guest."""
    for name in ("vmbr0/lower_bond0", "vmbr0/lower_vnet0", "bond0/lower_eno1", "bond0/lower_eno2"):
        (tmp_path / name).mkdir(parents=True)
    for name in ("eno1", "eno2", "eno3"):
        (tmp_path / name / "device").mkdir(parents=True)
    (tmp_path / "vnet0").mkdir()
    (tmp_path / "vnet0/carrier").write_text("1\n")
    (tmp_path / "eno1/carrier").write_text("0\n")
    return tmp_path


def test_a_guest_is_no_way_to_the_node(sys: Path) -> None:
    assert nics.list_lower_nics("vmbr0", sys) == {"eno1", "eno2"}
    assert nics.list_lower_nics("eno3", sys) == {"eno3"}
    assert not nics.has_connected_nic("vmbr0", sys)
    (sys / "eno2/carrier").write_text("1\n")
    assert nics.has_connected_nic("vmbr0", sys)


def test_a_card_in_the_slot_of_one_that_is_gone_takes_over() -> None:
    (made,) = nics.plan_profile_reassignments(KNOWN, [OTHER, NEW])
    assert made == NicProfileReassignment("port", NEW)
    assert made.commands[0].argv[-2:] == ("802-3-ethernet.mac-address", NEW.slot.mac)


@pytest.mark.parametrize(
    "there",
    [
        # Somewhere else.
        [PhysicalNic("eno3", NicSlot(place="pci-0000:03:00.0 0", mac=NEW.slot.mac))],
        # In use.
        [PhysicalNic("enp1s0", NEW.slot, "third")],
        # The old one is still there, in another slot, after other hardware came.
        [NEW, PhysicalNic("enp9s0", NicSlot(place="pci-0000:09:00.0 0", mac=OLD.mac))],
    ],
)
def test_no_other_card_does(there: list[PhysicalNic]) -> None:
    assert nics.plan_profile_reassignments(KNOWN, [OTHER, *there]) == ()
