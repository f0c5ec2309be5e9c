"""A cluster of the previous release goes to this one, a node back, and all to a rebuild.

An older cluster passes through the previous release first. The tests are steps.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY, read_medium_releases
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from image.tryout.wait import wait_until
from tests.cluster import channels, replicas, stored_formats
from tests.cluster.busy import all_are_home, busy_members
from tests.cluster.ceph_steps import sh
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import Members, read_json, wait_for_ha, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.released import (
    PREVIOUS,
    publish_previous_release,
    released_layer,
    released_scripts,
)
from tests.cluster.upgrades import (
    AGENT_SCRIPT,
    FIXED,
    MARKER_RULE,
    UPGRADE_SECONDS,
    build_fixed_package,
    copy_packages,
    publish_build,
    roll_back,
    start_agent,
    wait_for_steps,
)
from tests.lab import writers

pytestmark = pytest.mark.lab

BACKUPS = "/srv/backups"
SOURCE = ("--from", f"/srv/{REPOSITORY}")
# A namespace has neither kernel nor boot loader, so it cannot boot a snapshot.
START = ["slipway", "upgrade", "start", *SOURCE, "--accept", "space"]
DONE = ["done"] * 3


class Upgrade(NamedTuple):
    """stops: how often the first node was drained; written: the last write before a backup."""

    version: str
    stops: int
    written: int
    token: str
    stored: tuple


@pytest.fixture(scope="module", params=[PREVIOUS, pytest.param("0.2.0", marks=pytest.mark.matrix)])
def old(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def builds(old: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp(f"builds-{old}")


@pytest.fixture(scope="module")
def lab(old: str) -> Iterator[Laboratory]:
    with laboratory("upgrad", released=released_layer(old)) as made:
        made.scripts = released_scripts(old)
        yield made


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    with busy_members(lab) as made:
        yield made


def read_versions(node: Node) -> list[str]:
    shown = ["dpkg-query", "--show", "--showformat=${Version} ", FIXED, "slipway", "slipway-node"]
    return node.run(shown).stdout.split()


def copy_repository(builds: Path, node: Node) -> None:
    run(["cp", "--recursive", builds / REPOSITORY, node.root / "srv"])


def wait_until_nothing_is_left_to_repair(members: Members) -> None:
    def is_healthy():
        status = ["slipway", "reconcile", "status"]
        return not any(x.run(status, check=False).status for x in members) or None

    wait_until(is_healthy, UPGRADE_SECONDS / 5, "the members to be healthy", where="cluster")


@pytest.fixture(scope="module")
def upgraded(lab: Laboratory, members: Members, old: str, builds: Path) -> Upgrade:
    first, second, _ = members
    # These are the verbs that all releases up to the previous one know.
    first.run(["slipway", "storage", "add", "directory", "disks", "--path", "/srv"])
    (first.root / BACKUPS.lstrip("/")).mkdir()
    all_are_home(members, stops=0)
    written = writers.read_writes([Shell(first)], "db").numbers[-1]
    first.run(["slipway", "backup", "run", "db", "--to", BACKUPS], timeout=600)
    first.run(["slipway", "backup", "schedule", "rare", "--to", BACKUPS, "--on", "*-02-29"])
    token = first.run(["slipway", "token", "create", "--node", "node4"]).stdout.strip()
    second.run(["slipway", "maintenance", "rule", "card", "stop"])
    assert sh(first, "slipway --version") == f"slipway {old}"
    debian = build_fixed_package(builds, 0)
    for node in members:
        start_agent(node, [debian], lab.scripts / AGENT_SCRIPT.name)
    if old != PREVIOUS:
        publish_previous_release(builds)
        copy_repository(builds, second)
        second.run(START)
        wait_for_steps(members, DONE)
        all_are_home(members, stops=1)
    assert [sh(node, "slipway --version") for node in members] == [f"slipway {PREVIOUS}"] * 3
    replicas.replicated_machine("spare", first, second)
    replicas.disk("spare", first).write_text("before")
    replicas.replicate("spare", first)
    stored = stored_formats.store_everything(members)
    for node in members:
        shutil.copy(AGENT_SCRIPT, node.root / "root")
    copy_packages(first)
    version = publish_build(builds, 1)
    copy_repository(builds, second)
    checked = second.run(["slipway", "upgrade", "check", *SOURCE], check=False)
    assert checked.status == 1
    assert all(f"{node.name} cannot be rolled back" in checked.stdout for node in members), checked
    refused = second.run(["slipway", "upgrade", "start", *SOURCE], check=False)
    assert refused.status == 1 and "--accept space" in refused.stderr
    second.run([*START, "--pause"])
    wait_for_steps(members, ["done", "waiting", "waiting"])
    older, *_, newer = sorted(members, key=lambda node: sh(node, "slipway --version"))
    channels.check_exchange(newer, older, "vm-to-older")
    channels.check_exchange(older, newer, "vm-to-newer")
    first.run(["slipway", "upgrade", "resume"])
    wait_for_steps(members, DONE)
    wait_for_ha(second, "web", "node1")
    wait_for_owner(second, "db", "node1")
    return Upgrade(version, 1 if old == PREVIOUS else 2, written, token, stored)


def test_the_cluster_is_upgraded_and_its_guests_run_on(members: Members, upgraded: Upgrade) -> None:
    first, second, _ = members
    version, stops, written, token, stored = upgraded
    all_are_home(members, stops=stops)
    assert [read_versions(node) for node in members] == [["1", version, version]] * 3
    assert "disks" in {each["name"] for each in read_json(first, "storage", "list")["storages"]}
    restore = ["slipway", "backup", "restore", "db", "--from", BACKUPS, "--as", "back"]
    first.run(restore, timeout=600)
    disk = first.run(["virsh", "domblklist", "back"]).stdout.split()[-1]
    first.run(["qemu-img", "convert", disk, "/root/back"])
    back, new = ((first.root / "root" / name).read_bytes() for name in ("back", "writer"))
    assert back[:512] == new[:512] and int.from_bytes(back[512:], "little") in range(
        written, 1 << 16
    )
    assert {tuple(row["schedules"]) for row in read_json(first, "backup", "status")["guests"]} == {
        ("rare",)
    }
    first.run(["systemctl", "is-active", "slipway-backup-rare.timer"])
    assert replicas.disk("spare", second).read_text() == "before"
    first.run(["systemctl", "is-active", "slipway-replicate-vm-spare.timer"])
    replicas.disk("spare", first).write_text("after")
    first.run(["slipway", "replicate", "run", "spare"])
    assert replicas.disk("spare", second).read_text() == "after"
    assert token and "node4" in second.run(["slipway", "token", "list"]).stdout
    stored_formats.check_everything(members, stored)


@pytest.mark.usefixtures("upgraded")
def test_nothing_is_left_to_repair(members: Members) -> None:
    wait_until_nothing_is_left_to_repair(members)


@pytest.mark.matrix
def test_a_node_rolls_back_works_and_is_upgraded_again(members: Members, upgraded: Upgrade) -> None:
    first, second, _ = members
    sh(first, f"slipway backup run cold --to {BACKUPS}")
    sh(first, f"slipway backup job create newer cold --to {BACKUPS} --on '*-02-29'")
    roll_back(first)
    assert sh(first, "slipway --version") == f"slipway {PREVIOUS}"
    all_are_home(members, stops=upgraded.stops + 1)
    sh(first, f"slipway backup restore cold --from {BACKUPS} --as cold3")
    wait_for_owner(second, "cold3", "node1")
    sh(second, "slipway vm set cold3 --tags forwarded")
    assert "forwarded" in sh(first, "slipway vm show cold3")
    sh(first, "slipway pool create returned")
    assert "returned" in sh(second, "slipway pool list")
    sh(first, "systemctl start slipway-backup-newer.service")
    wait_until_nothing_is_left_to_repair(members)
    second.run(START)
    wait_for_steps(members, ["done"])
    assert read_versions(first) == ["1", upgraded.version, upgraded.version]
    all_are_home(members, stops=upgraded.stops + 2)


@pytest.mark.usefixtures("upgraded")
def test_the_old_ports_close_once_no_member_can_roll_back(members: Members) -> None:
    first, second, _ = members
    # The step before, if it has run, has used up the snapshot.
    if (marker := first.root / ROLLBACK_SNAPSHOT_MARKER.relative_to("/")).exists():
        for node in members:
            sh(node, "slipway reconcile run previous-release")
            assert channels.list_open_old_ports(node) == channels.OLD_PORTS
        (first.root / MARKER_RULE).unlink()
        marker.unlink()
    for node in members:
        sh(node, "slipway reconcile run previous-release")
    channels.wait_until_old_ports_are_closed(members)
    channels.check_exchange(first, second, "vm-afterwards")
    wait_until_nothing_is_left_to_repair(members)


@pytest.mark.matrix
@pytest.mark.usefixtures("upgraded")
def test_a_second_build_of_the_same_commit_is_installed(members: Members, builds: Path) -> None:
    first, second, _ = members
    refused = second.run(START, check=False)
    assert refused.status == 1 and "is already installed" in refused.stderr, refused
    installed = read_medium_releases(builds / REPOSITORY)[-1]
    version = publish_build(builds, 2)
    copy_repository(builds, second)
    # Guests have moved in the step before; without them this one takes half as long.
    first.run(["slipway", "ha", "remove", "web"])
    for name in ("web", "db", "card"):
        first.run(["virsh", "destroy", name])
    lives = [node.life for node in members]
    second.run(START)
    wait_for_steps(members, DONE)
    assert [read_versions(node) for node in members] == [["2", version, version]] * 3
    assert not {*lives} & {node.life for node in members}
    refused = second.run([*START, installed.name], check=False)
    assert refused.status == 1 and "is older than" in refused.stderr, refused
