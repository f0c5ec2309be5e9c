"""The power fails again and again while a rack is installed: the same answers make a cluster of it,
without a hand.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from image.tryout.answers import AnswerTables
from image.tryout.cluster import SETTLE_TIMEOUT, make_cluster_ready_predicate
from image.tryout.fleet import EmulatedMember, install_and_boot_fleet, make_fleet_answers
from image.tryout.install import InstalledNode, install_node
from image.tryout.layouts import HOME_CLUSTER_LAYOUT
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import RemovableDriveSpec, VmSpec
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import empty_folder
from tests.lab.nodes import NODE_ENTRY, home_specs
from tests.lab.power_cuts import Instant, cut_off

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# Before the live system has ended, and written what it has left.
END = Instant("installed")
# A machine gives up after five tries that have written anything.
CUTS = {
    "node1": (
        *(Instant("plan_made", writes) for writes in (1, 5, 20)),
        Instant("disks_ready"),
        END,
    ),
    "node2": (
        *(Instant("plan_made", writes) for writes in (50, 100, 200)),
        Instant("disks_ready", 100),
        END,
    ),
    "node3": (Instant("image_unpacked", 1),),
}


@pytest.fixture(scope="module")
def fleet(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair
) -> Iterator[tuple[EmulatedMember, ...]]:
    folder = empty_folder("power-cuts")

    def installed(spec: VmSpec, wanted: AnswerTables) -> tuple[InstalledNode, float | None]:
        assert "wipe" not in wanted
        own = folder / spec.name
        cut_off(spec, wanted, CUTS[spec.name], built_iso, accelerator, own)
        if CUTS[spec.name][-1] == END:
            return InstalledNode(spec, own / "disks", key, accelerator, {}), None
        left_in = replace(spec, media=(RemovableDriveSpec(built_iso),))
        return install_node(left_in, wanted, built_iso, key, accelerator, own)

    answers = make_fleet_answers(len(CUTS), key.public, HOME_CLUSTER_LAYOUT)
    with install_and_boot_fleet(home_specs(), answers, installed, accelerator) as made:
        yield made
    for member in made:
        shutil.rmtree(member.installed.home)


def test_they_are_one_cluster_with_all_their_pools(fleet: tuple[EmulatedMember, ...]) -> None:
    fleet[0].wait_for(
        make_cluster_ready_predicate(len(fleet)), SETTLE_TIMEOUT, "a whole cluster with HA"
    )
    for member in fleet:
        assert member.ssh.output("zpool", "list", "-H", "-o", "name,health") == "tank\tONLINE"
        assert "unfinished" not in member.ssh.output("lsblk", "--output", "PARTLABEL")


def test_a_cd_that_stays_in_starts_a_node_only_when_it_is_whole(
    fleet: tuple[EmulatedMember, ...],
) -> None:
    """The firmware starts from the CD each time: after the cut it has installed again."""
    assert any(NODE_ENTRY in line.text for line in fleet[-1].machine.serial.lines)
