"""A cluster of an older release goes to this one, then to a rebuild of it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from xml.etree.ElementTree import fromstring

import pytest

from agent.cluster.pacemaker.cib import extract_records, parse_nvpairs
from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY, read_medium_releases
from agent.ownership.keys import parse_claims
from image.packaging import agent_deb
from image.tryout.wait import wait_until
from tests.cluster import replicas, stored_formats
from tests.cluster.busy import all_are_home, busy_members
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import Members, said, wait_for_ha, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.released import released_layer
from tests.cluster.upgrades import (
    FIXED,
    UPGRADE_SECONDS,
    publish_build,
    start_agent,
    wait_for_steps,
)
from tests.lab import writers

pytestmark = pytest.mark.lab

BACKUPS = "/srv/backups"
CSYNC2_KEY = "etc/slipway/csync2/key"


@pytest.fixture(
    scope="module",
    params=["0.2.0", *(pytest.param(x, marks=pytest.mark.matrix) for x in ("0.3.0", "0.1.0"))],
)
def old(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def builds(old: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp(f"builds-{old}")


@pytest.fixture(scope="module")
def lab(old: str) -> Iterator[Laboratory]:
    with laboratory("upgrad", released=released_layer(old)) as made:
        yield made


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    with busy_members(lab) as made:
        yield made


def read_versions(node: Node) -> list[str]:
    shown = ["dpkg-query", "--show", "--showformat=${Version} ", FIXED, "slipway", "slipway-node"]
    return node.run(shown).stdout.split()


@pytest.fixture(scope="module")
def upgraded(members: Members, old: str, builds: Path):
    """Upgrade; return the version, the last write before a backup, a token, and other data."""
    first, second, _ = members
    version = publish_build(builds, 1)
    first.run(["slipway", "storage", "add", "directory", "disks", "--path", "/srv"])
    (first.root / BACKUPS.lstrip("/")).mkdir()
    replicas.replicated_machine("spare", first, second)
    all_are_home(members, stops=0)
    written = writers.heard([Shell(first)], "db").numbers[-1]
    first.run(["slipway", "backup", "run", "db", "--to", BACKUPS], timeout=600)
    first.run(["slipway", "backup", "schedule", "rare", "--to", BACKUPS, "--on", "*-02-29"])
    token = first.run(["slipway", "token", "create", "--node", "node4"]).stdout.strip()
    replicas.disk("spare", first).write_text("before")
    replicas.replicate("spare", first)
    stored = stored_formats.store_everything(members) if old == "0.3.0" else None
    assert first.run(["slipway", "--version"]).stdout == f"slipway {old}\n"
    debs = [builds / f"build1/{FIXED}_1_all.deb"]
    # 0.1.0 has no upgrade command.
    debs += [agent_deb.agent_deb_path(builds / "build1")] if old == "0.1.0" else []
    for node in members:
        start_agent(node, debs)
    run(["cp", "--recursive", builds / REPOSITORY, second.root / "srv"])
    # A namespace has neither kernel nor boot loader, so it cannot be rolled back.
    place = ("--from", f"/srv/{REPOSITORY}")
    checked = second.run(["slipway", "upgrade", "check", *place], check=False)
    assert checked.status == 1
    warning = "has no way back" if old == "0.2.0" else "cannot be rolled back"
    assert all(f"{node.name} {warning}" in checked.stdout for node in members), checked
    refused = second.run(["slipway", "upgrade", "start", *place], check=False)
    assert refused.status == 1 and "--accept space" in refused.stderr
    second.run(["slipway", "maintenance", "rule", "card", "stop"])
    if old == "0.3.0":
        # That release kept a stale key for good if Corosync's key changed at the wrong moment.
        for node in members[1:]:
            (node.root / CSYNC2_KEY).write_text("stale\n")
    second.run(["slipway", "upgrade", "start", *place, "--accept", "space", "--pause"])
    wait_for_steps(members, ["done", "waiting", "waiting"])
    first.run(["slipway", "upgrade", "resume"])
    wait_for_steps(members, ["done", "done", "done"])
    wait_for_ha(second, "web", "node1")
    wait_for_owner(second, "db", "node1")
    return version, written, token, stored


def test_the_cluster_is_upgraded_and_its_guests_run_on(members: Members, upgraded) -> None:
    first, second, _ = members
    version, written, token, stored = upgraded
    all_are_home(members, stops=1)
    assert [read_versions(node) for node in members] == [["1", version, version]] * 3
    assert "disks" in {each["name"] for each in said(first, "storage", "list")["storages"]}
    restore = ["slipway", "backup", "restore", "db", "--from", BACKUPS, "--as", "back"]
    first.run(restore, timeout=600)
    disk = first.run(["virsh", "domblklist", "back"]).stdout.split()[-1]
    first.run(["qemu-img", "convert", disk, "/root/back"])
    back, new = ((first.root / "root" / name).read_bytes() for name in ("back", "writer"))
    assert back[:512] == new[:512] and int.from_bytes(back[512:], "little") in range(
        written, 1 << 16
    )
    assert {tuple(row["schedules"]) for row in said(first, "backup", "status")["guests"]} == {
        ("rare",)
    }
    first.run(["systemctl", "is-active", "slipway-backup-rare.timer"])
    assert replicas.disk("spare", second).read_text() == "before"
    first.run(["systemctl", "is-active", "slipway-replicate-vm-spare.timer"])
    replicas.disk("spare", first).write_text("after")
    first.run(["slipway", "replicate", "run", "spare"])
    assert replicas.disk("spare", second).read_text() == "after"
    assert token and "node4" in second.run(["slipway", "token", "list"]).stdout
    if stored is not None:
        stored_formats.check_everything(members, stored)


@pytest.mark.usefixtures("upgraded")
def test_the_definitions_have_moved_into_the_cluster_store(members):
    def migrated():
        cib = members[1].run(["cibadmin", "--query", "--scope", "crm_config"]).stdout
        claims = parse_claims(
            extract_records(parse_nvpairs(fromstring(cib), "cluster_property_set"))
        )
        stored = {key for key, claim in claims.items() if claim.sealed and not claim.mirrored}
        return {"vm-web", "vm-db", "vm-spare"} <= stored == claims.keys() or None

    wait_until(migrated, UPGRADE_SECONDS / 5, "the claims to be migrated", where=members[1].name)


@pytest.mark.usefixtures("upgraded")
def test_the_members_have_one_key_for_csync2_and_nothing_is_left_to_repair(members):
    def is_healthy():
        status = ["slipway", "reconcile", "status"]
        keys = {(node.root / CSYNC2_KEY).read_text() for node in members}
        return (
            len(keys) == 1 and not any(x.run(status, check=False).status for x in members) or None
        )

    wait_until(is_healthy, UPGRADE_SECONDS / 5, "the members to be healthy", where="cluster")


@pytest.mark.matrix
@pytest.mark.usefixtures("upgraded")
def test_a_second_build_of_the_same_commit_is_installed(members: Members, builds: Path) -> None:
    first, second, _ = members
    place = ("--from", f"/srv/{REPOSITORY}")
    start = ["slipway", "upgrade", "start", *place, "--accept", "space"]
    refused = second.run(start, check=False)
    assert refused.status == 1 and "is already installed" in refused.stderr, refused
    (installed,) = read_medium_releases(builds / REPOSITORY)
    version = publish_build(builds, 2)
    run(["cp", "--recursive", builds / REPOSITORY, second.root / "srv"])
    # Guests have moved in the step before; without them this one takes half as long.
    first.run(["slipway", "ha", "remove", "web"])
    for name in ("web", "db", "card"):
        first.run(["virsh", "destroy", name])
    lives = [node.life for node in members]
    second.run(start)
    wait_for_steps(members, ["done", "done", "done"])
    assert [read_versions(node) for node in members] == [["2", version, version]] * 3
    assert not {*lives} & {node.life for node in members}
    refused = second.run([*start, installed.name], check=False)
    assert refused.status == 1 and "is older than" in refused.stderr, refused
