"""An array on a machine whose udev takes longer to name it than mdadm waits for that."""

from __future__ import annotations

import shutil

import pytest

from image.tryout.install import make_node_spec
from image.tryout.layouts import LAYOUTS
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.rotation import part_of_this_commit

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

RULES = "/run/udev/rules.d/00-slow.rules"
SLOW = r"SUBSYSTEM==\"block\", KERNEL==\"md*\", PROGRAM=\"/bin/sleep 7\""
CREATE = """
from pathlib import Path
from installer.execute.storage.raid import create_raid
from installer.plan.storage_actions import CreateRaid
members = ("/dev/vda", "/dev/vdb")
array = CreateRaid(device="/dev/md/slow", name="slow", level="raid1", members=members)
create_raid(array, Path("/"))
"""
LIMIT = 600


def test_the_array_is_there_in_the_end(installer: Installer) -> None:
    logs = empty_folder("slow-udev")
    spec = make_node_spec("slow-udev", part_of_this_commit().firmware, LAYOUTS["md-raid1"])
    with installer.live(spec, logs / "disks", logs) as machine:
        run = machine.serial.run
        assert run(f'mkdir -p /run/udev/rules.d; echo "{SLOW}" > {RULES}', LIMIT)[0] == 0
        assert run("udevadm control --reload", LIMIT)[0] == 0
        program = "; ".join(CREATE.strip().splitlines())
        status, said = run(f"(cd /usr/lib/slipway && python3 -c '{program}')", LIMIT)
        assert status == 0, said
        assert run("test -b /dev/md/slow", LIMIT)[0] == 0
    shutil.rmtree(logs / "disks")
