"""A node is lost while a machine moves with its disks: what is half copied is never started."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES
from tests.unit.agent.own_node import install, own_folders, stand_in

PROGRAM = TEMPLATES / "package/usr/lib/slipway/half-copied"
DISK = Path("/etc/zfs/node1/rpool/guests/web")
# As Pacemaker writes it.
CIB = """<cib><configuration>
  <nvpair id="slipway-disks-text" name="slipway-disks-vm-web" value="node2:rpool/guests/web"/>
  <nvpair id="web-config" name="config" value="/var/lib/slipway/definitions/vm-{}.xml"/>
</configuration></cib>
"""


@pytest.fixture
def cib(tmp_path: Path) -> Iterator[Path]:
    """The cluster's records, on a node that has a replica."""
    with own_folders(tmp_path):
        install("zfs")
        # test_instants.py has VMs with several disks.
        stand_in("slipway", "")
        DISK.mkdir(parents=True)
        (DISK / "data").write_text("whole")
        run(["zfs", "snapshot", "rpool/guests/web@syncoid_node1_1"])
        path = Path("/var/lib/pacemaker/cib/cib.xml")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(CIB.format("web"))
        yield path


def tell(action: str) -> None:
    run(["sh", PROGRAM, action, "vm-web"])


def test_a_machine_that_has_not_arrived_starts_from_the_last_whole_snapshot(cib: Path) -> None:
    tell("begin")
    (DISK / "data").write_text("who")
    tell("restore")
    assert (DISK / "data").read_text() == "whole"
    (DISK / "data").write_text("newer")
    tell("restore")
    assert (DISK / "data").read_text() == "newer"


def test_one_that_has_arrived_keeps_what_it_wrote(cib: Path) -> None:
    tell("begin")
    (DISK / "data").write_text("newer")
    tell("end")
    tell("restore")
    assert (DISK / "data").read_text() == "newer"


def test_without_ha_nobody_tells_that_it_has_arrived(cib: Path) -> None:
    tell("begin")
    cib.write_text(CIB.format("other"))
    tell("begin")
    (DISK / "data").write_text("newer")
    tell("restore")
    assert (DISK / "data").read_text() == "newer"


def test_libvirts_hook_starts_only_what_apparmor_allows() -> None:
    """Nodes in namespaces have no AppArmor, and installed ones would start no machine."""
    hook = (TEMPLATES / "package/etc/libvirt/hooks/qemu.d/slipway").read_text()
    started_by = re.findall(r"(sh |xargs -r |)/usr/lib/slipway/", hook)
    assert started_by and all(started_by)
