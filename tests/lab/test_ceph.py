"""Three servers with a second disk each form a Ceph pool by themselves, and run a container."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import CommandTimeout
from agent.node.ceph import STORAGE
from image.tryout.errors import EmulationTimeoutError
from image.tryout.fleet import (
    STATUS_TIMEOUT,
    EmulatedMember,
    install_fleet_from_iso,
    make_fleet_answers,
    make_fleet_specs,
)
from image.tryout.layouts import DiskLayout
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import empty_folder
from tests.lab.containers import LIMITS, Containers
from tests.lab.nodes import with_guests

# With fewer, the emulated OSDs miss their heartbeats, and the pool does not stay healthy.
FOUR_CORES = pytest.mark.skipif(len(os.sched_getaffinity(0)) < 4, reason="needs four cores")
pytestmark = [pytest.mark.lab, pytest.mark.matrix, FOUR_CORES]

NODES = 3
LAYOUT = DiskLayout(
    ("vda",), {"filesystem": "ext4", "data": [{"layout": "ceph", "disk-list": ["vdb"]}]}, ("vdb",)
)
# Seconds of VM time after all nodes are ready.
HEALTH_LIMIT = 1200.0
FILE, TEXT = "/root/kept", "written before the restart"


@pytest.fixture(scope="module")
def nodes(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair
) -> Iterator[tuple[EmulatedMember, ...]]:
    """The ready nodes. Their logs stay in out/lab/ceph."""
    folder = empty_folder("ceph")
    specs = [
        with_guests(replace(spec, memory_mib=4096))
        for spec in make_fleet_specs(NODES, "bios", LAYOUT)
    ]
    answers = make_fleet_answers(NODES, key.public, LAYOUT)
    try:
        with install_fleet_from_iso(specs, answers, built_iso, key, accelerator, folder) as made:
            yield made
            for node in made:
                journal = node.ssh.run(["journalctl", "--boot", "--no-pager"], check=False)
                (folder / node.name / "journal.txt").write_text(journal.stdout)
    finally:
        for spec in specs:
            shutil.rmtree(folder / spec.name / "disks", ignore_errors=True)


def wait_until_healthy(node: EmulatedMember) -> None:
    """Wait until the node reports that Ceph is healthy; fail with its last report otherwise."""
    reports = ["no report"]

    def attempt() -> dict[str, Any] | None:
        argv = ["slipway", "ceph", "status", "--json"]
        try:
            result = node.ssh.run(argv, check=False, limit=STATUS_TIMEOUT)
            reports.append(result.stdout + result.stderr)
            status: dict[str, Any] = json.loads(result.stdout)
        except (CommandTimeout, ValueError):
            return None
        return status if status.get("health") == "ok" else None

    try:
        node.until(attempt, HEALTH_LIMIT, "a healthy Ceph")
    except EmulationTimeoutError as error:
        pytest.fail(f"{error}\n{reports[-1]}")


def test_the_pool_becomes_healthy_and_keeps_the_files_of_a_container(
    nodes: tuple[EmulatedMember, ...],
) -> None:
    for node in nodes:
        wait_until_healthy(node)
    containers = Containers(nodes[0].ssh, STORAGE)
    containers.create("web", *LIMITS)
    containers.slipway("start", "web")
    containers.inside("web", "sh", "-c", f"echo {TEXT} > {FILE} && sync")
    containers.slipway("stop", "web", "--force")
    containers.slipway("start", "web")
    assert containers.inside("web", "cat", FILE).stdout.strip() == TEXT
    root = containers.inside("web", "findmnt", "--noheadings", "--output", "SOURCE", "/")
    assert "rbd" in root.stdout
