"""The power fails again and again while a machine is installed: the same answer ends it, without a
hand.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.lab.accelerator import own_time
from tests.lab.answers import answer, as_toml
from tests.lab.conftest import empty_folder
from tests.lab.install import (
    AGENT_MILESTONES,
    INSTALLER_FAILED,
    INSTALLER_MILESTONES,
    Milestone,
    follow,
    node_spec,
)
from tests.lab.installer import Installer
from tests.lab.layouts import LAYOUTS
from tests.lab.live import RUN, SHORT, plug_in
from tests.lab.machine import Machine
from tests.lab.rotation import part_of_this_commit
from tests.lab.spec import Medium
from tests.lab.volume import make_volume
from tests.lab.wait import until

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

LIMIT = sum(milestone.limit for milestone in (*INSTALLER_MILESTONES, *AGENT_MILESTONES))
READY = Milestone("ready", AGENT_MILESTONES[-1].line, LIMIT)
# So many writes after a line of the installer. Each row is a machine: one that never comes to the
# end of its installation gives up.
CUTS = (
    (("plan made", 1), ("plan made", 5), ("plan made", 20), ("plan made", 100)),
    (("disks ready", 1), ("disks ready", 500), ("image unpacked", 1)),
    (("disks ready", 2000), ("image unpacked", 200), ("installed", 0)),
)
# A live system whose memory is older than what is on the disks looks at them as a new one does.
LOOK = (
    "echo 3 >/proc/sys/vm/drop_caches; for disk in /dev/vd?; do blockdev --rereadpt $disk; done; "
    "udevadm trigger --settle"
)


@pytest.mark.parametrize("layout", ["lvm-ext4", "zfs-raid1"])
@pytest.mark.parametrize("row", range(len(CUTS)))
def test_the_same_answer_ends_it(installer: Installer, row: int, layout: str) -> None:
    """The last start is a real one: the medium, the boot menu, the answer's stick."""
    folder = empty_folder(f"power-cut-{layout}-{row}")
    home = folder / "disks"
    wanted = answer(LAYOUTS[layout], installer.key.public)
    assert "wipe" not in wanted
    volume = make_volume(folder / "answer.img", {"answer.toml": as_toml(wanted)})
    before = volume.read_bytes()
    spec = node_spec("power-cut", part_of_this_commit().firmware, LAYOUTS[layout])
    spec = replace(own_time(spec, installer.accelerator), write_cache=True)
    for number, (line, writes) in enumerate(CUTS[row], 1):
        with installer.live(spec, home, folder / f"cut-{number}") as machine:
            assert machine.serial.run(LOOK, SHORT)[0] == 0
            plug_in(machine, volume)
            machine.serial.send(f"{RUN}\n")
            passed = next(n for n, x in enumerate(INSTALLER_MILESTONES, 1) if x.line.endswith(line))
            follow(machine.serial, INSTALLER_MILESTONES[:passed], INSTALLER_FAILED)
            reached = machine.writes() + writes
            until(lambda: machine.writes() >= reached or None, LIMIT, "writes", where=spec.name)
    media = (Medium(installer.iso), Medium(volume, "usb", boot=False))
    last = replace(spec, media=media)
    with Machine(last, home, folder / "last", installer.accelerator) as machine:
        follow(machine.serial, (READY,), INSTALLER_FAILED)
    assert volume.read_bytes() == before
