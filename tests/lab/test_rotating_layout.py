"""The disks of one layout of the matrix, another with each commit: what CI has time for."""

from __future__ import annotations

import shutil

import pytest

from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import format_answer_toml, make_answer
from image.tryout.install import (
    INSTALLER_FAILED,
    INSTALLER_MILESTONES,
    make_node_spec,
    wait_for_milestones,
)
from image.tryout.layouts import LAYOUTS
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.live import RUN, plug_in
from tests.lab.nodes import DISKS_READY
from tests.lab.rotation import Part, part_of_this_commit

# They share one start of the live system.
pytestmark = [pytest.mark.lab, pytest.mark.xdist_group("tests.lab.test_bad_input")]


@pytest.mark.parametrize("part", [part_of_this_commit()], ids=str)
def test_the_layout_of_this_commit(part: Part, installer: Installer) -> None:
    """Up to where the node is unpacked: its disks are written to, and those beside them are not."""
    logs, layout = empty_folder("layout-of-this-commit"), LAYOUTS[part.layout]
    text = format_answer_toml(make_answer(layout, installer.key.public))
    spec = make_node_spec("rotating", part.firmware, layout)
    with installer.live(spec, logs / "disks", logs) as machine:
        plug_in(machine, create_fat_volume(logs / "answer.img", {"answer.toml": text}))
        machine.serial.send(f"{RUN}\n")
        milestones = INSTALLER_MILESTONES[:DISKS_READY]
        wait_for_milestones(machine.serial, milestones, INSTALLER_FAILED, machine.spec.slowness)
        written = {disk.name for disk in machine.spec.disks if machine.writes(disk.name)}
    assert written == {*layout.disks, *layout.data}
    shutil.rmtree(logs / "disks")
