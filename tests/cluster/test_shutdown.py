"""A node that is switched off in order: no guest loses what it wrote, and what ran starts again."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.process import run
from agent.guest_model.lxc.model import FIRST_ID
from image.tryout.wait import wait_until
from tests.cluster.guests import start_host
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import wait_running
from tests.cluster.node import Node
from tests.lab.conftest import built_iso, empty_folder
from tests.lab.containers import Containers
from tests.lab.host import Host
from tests.lab.tiny_guest import make_initrd

__all__ = ["built_iso"]
pytestmark = [pytest.mark.lab, pytest.mark.matrix]

DISK = "/var/lib/libvirt/images/{}.img"
CONTAINERS, MACHINES = ("dns", "mail", "wiki"), ("db", "shop", "web")
DRIVERS = ("button", "evdev", "crc32c_generic", "ext4")
# A machine uses its file system until its power button is pressed.
USE = (
    "mkdir /disk; mount -t ext4 /dev/vda /disk; echo first >/disk/writes; "
    "button=$(cd /sys/bus/acpi/devices/LNXPWRBN:00/input/input*; echo event*); "
    "(dd if=/dev/input/$button of=/dev/null bs=24 count=1; echo last >>/disk/writes; "
    "umount /disk; poweroff) &"
)
# A container numbers what it writes, and needs its time to stop.
WRITER = """[Service]
ExecStart=/bin/sh -c 'while :; do n=$$((n + 1)); echo $$n >>/var/log/writes; sleep 0.1; done'
ExecStop=/bin/sh -c 'sleep 12; echo last >>/var/log/writes'
TimeoutStopSec=60
[Install]
WantedBy=multi-user.target
"""
# The second has nothing to do without a cluster, and holds nothing up.
UNITS = ("slipway-shutdown.service", "slipway-leave.service")
OFF_SECONDS = 300.0


@pytest.fixture(scope="module")
def host(lab: Laboratory, built_iso: Path) -> Iterator[Host]:
    """The node, with containers and machines that run and do not start with it."""
    host = start_host(lab, empty_folder("shutdown"))
    node = lab.nodes[1]
    node.run(["systemctl", "enable", "--now", "lxc.service", *UNITS])
    containers = Containers(host.ssh)
    for name in CONTAINERS:
        containers.create(name)
        # With a folder for it, its journal outlives it.
        journal = root_of(node, name) / "var/log/journal"
        journal.mkdir()
        os.chown(journal, FIRST_ID, FIRST_ID)
        units = root_of(node, name) / "etc/systemd/system"
        (units / "writer.service").write_text(WRITER)
        (units / "multi-user.target.wants").mkdir(exist_ok=True)
        (units / "multi-user.target.wants/writer.service").symlink_to("../writer.service")
        containers.slipway("start", name)
    host.guests.prepare(make_initrd(built_iso, empty_folder("shutdown-guest"), *DRIVERS))
    for name in MACHINES:
        node.run(["mkfs.ext4", "-q", DISK.format(name), "16M"])
        host.guests.create(name, DISK.format(name), "--memory", "256")
        host.guests.run(name, USE)
    yield host


def root_of(node: Node, container: str) -> Path:
    return node.root / f"var/lib/libvirt/images/container-{container}"


def writes(node: Node, container: str) -> list[str]:
    path = root_of(node, container) / "var/log/writes"
    return path.read_text().split() if path.exists() else []


def is_clean(node: Node, machine: str) -> bool:
    """By the journal of its file system."""
    return "needs_recovery" not in node.run(["dumpe2fs", "-h", DISK.format(machine)]).stdout


def test_no_write_is_lost_and_all_run_again(lab: Laboratory, host: Host) -> None:
    node = lab.nodes[1]
    wait_running(node, *CONTAINERS, *MACHINES)
    assert not any(is_clean(node, name) for name in MACHINES)
    for name in CONTAINERS:
        wait_until(lambda: writes(node, name) or None, OFF_SECONDS, "a write", where=name)
    node.shut_down()
    for name in CONTAINERS:
        *numbers, last = writes(node, name)
        assert last == "last"
        assert numbers == [str(1 + number) for number in range(len(numbers))] != []
        journal = ["journalctl", "--directory", root_of(node, name) / "var/log/journal"]
        assert "Journal stopped" in run(journal).stdout
    node.boot()
    wait_running(node, *CONTAINERS, *MACHINES)
    for name in MACHINES:
        assert is_clean(node, name)
        assert (
            node.run(["debugfs", "-R", "cat writes", DISK.format(name)]).stdout == "first\nlast\n"
        )


def test_after_a_power_cut_a_container_starts_with_its_late_storage(
    lab: Laboratory, host: Host
) -> None:
    node = lab.nodes[1]
    node.run(["slipway", "storage", "create", "directory", "late", "--path", "/srv/late"])
    Containers(host.ssh, "late").create("waits", "--disk", "1G", "--start-at-boot")
    node.run(["mv", "/srv/late", "/srv/away"])
    node.power_off()
    node.boot()
    # This waits until LXC has tried its containers.
    node.run(["systemctl", "start", "lxc.service"], check=False)
    wait_running(node)
    node.run(["mv", "--no-target-directory", "/srv/away", "/srv/late"])
    node.run(["slipway", "storage", "wait", "--once"])
    wait_running(node, "waits")
