"""Three blank servers with a second disk each, switched on at once, get replicated storage."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from image.tryout.fleet import (
    JOIN_TIMEOUT,
    EmulatedMember,
    install_fleet_from_iso,
    make_fleet_answers,
    make_fleet_specs,
)
from image.tryout.layouts import CEPH_LAYOUT
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import empty_folder
from tests.lab.containers import COMMAND_LIMIT, LIMITS, Containers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

Members = tuple[EmulatedMember, ...]


@pytest.fixture(scope="module")
def servers(built_iso: Path, accelerator: Accelerator, key: SshKeyPair) -> Iterator[Members]:
    folder = empty_folder("ceph")
    specs = [replace(spec, memory_mib=3072) for spec in make_fleet_specs(3, "bios", CEPH_LAYOUT)]
    answers = make_fleet_answers(3, key.public, CEPH_LAYOUT)
    with install_fleet_from_iso(specs, answers, built_iso, key, accelerator, folder) as made:
        seconds = {member.name: member.installed.seconds for member in made}
        report = {"dilation": made[0].installed.spec.slowness, "seconds": seconds}
        (folder / "report.json").write_text(json.dumps(report, indent=2) + "\n")
        yield made
    for spec in specs:
        shutil.rmtree(folder / spec.name / "disks")


def read_json(member: EmulatedMember, *words: str):
    return json.loads(member.ssh.run(["slipway", *words, "--json"], limit=COMMAND_LIMIT).stdout)


def test_the_pool_is_healthy(servers: Members) -> None:
    def read_healthy_status():
        status = read_json(servers[0], "ceph", "status")
        is_clean = 0 < status["clean_groups"] == status["placement_groups"]
        return status if status["health"] == "ok" and is_clean else None

    status = servers[0].until(read_healthy_status, JOIN_TIMEOUT, "a healthy pool")
    names = [member.name for member in servers]
    assert sorted(osd["node"] for osd in status["osds"] if osd["up"]) == names
    assert [each["name"] for each in status["monitors"] if each["in_quorum"]] == names
    assert status["pool"]["copies"] == 3
    for member in servers:
        storages = read_json(member, "storage", "list")["storages"]
        assert [each["in_use"] for each in storages if each["name"] == "cluster"] == [True]


def test_a_container_runs_on_it(servers: Members) -> None:
    containers = Containers(servers[0].ssh, "cluster")
    containers.create("web", *LIMITS)
    containers.slipway("start", "web")
    containers.inside("web", "sh", "-c", "echo replicated > /root/note && sync")
    assert containers.inside("web", "cat", "/root/note").stdout == "replicated\n"
    root = containers.inside("web", "findmnt", "--noheadings", "--output=SOURCE", "/").stdout
    assert root.startswith("/dev/rbd")
    assert "web" in servers[2].ssh.output("rbd", "ls", "guests")
