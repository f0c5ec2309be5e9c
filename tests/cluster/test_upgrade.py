"""A cluster of the first release goes to this one, and its guests run on."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent import __version__
from agent.core.command import run
from agent.upgrade.releases import REPOSITORY
from image import package, release
from image.site_keys import SiteKeys
from tests.cluster import replicas
from tests.cluster.busy import UNITS, all_are_home, busy_members
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import Members, said, wait_for_ha, wait_for_owner
from tests.cluster.released import released_package
from tests.cluster.tree import TOP
from tests.lab import writers
from tests.lab.wait import until

pytestmark = pytest.mark.lab

BACKUPS = "/srv/backups"
AGENT = """[Service]
ExecStart=
ExecStart=/usr/bin/python3 -I /root/start_agent.py
"""
UPGRADE_SECONDS = 1500.0


@pytest.fixture(scope="module")
def new_release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A release of this checkout's packages alone: the nodes have all of Debian's."""
    folder, keys = tmp_path_factory.mktemp("release"), SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    keys.make()
    stack = TOP / "image/stacks/kvm-ha.toml"
    package.make_packages(TOP, stack, keys, folder)
    release.make_release(__version__, sorted(folder.glob("*.deb")), keys, folder)
    return folder


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laboratory]:
    old = released_package("0.1.0", tmp_path_factory.mktemp("released"))
    with laboratory("upgrad", package=old) as made:
        yield made


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    with busy_members(lab) as made:
        yield made


def wait_for_steps(members: Members, wanted: list[str]) -> None:
    """Nodes that restart meanwhile get their power back."""

    def reached() -> bool | None:
        for node in members:
            if node.ended():
                node.boot()
        try:
            nodes = said(members[1], "upgrade", "status")["nodes"]
        except Exception:  # noqa: BLE001 - this one may be the node that restarts
            return None
        steps = [one["step"] for one in nodes.values()]
        assert "failed" not in steps, nodes
        return steps == wanted or None

    until(reached, UPGRADE_SECONDS, f"the steps {wanted}", where=members[1].name, interval=8)


def test_the_cluster_is_upgraded_and_its_guests_run_on(members: Members, new_release: Path) -> None:
    first, second, _ = members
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
    assert first.run(["slipway", "--version"]).stdout == "slipway 0.1.0\n"
    deb = package.package_file(new_release)
    for node in members:
        place = node.root / "etc/systemd/system/slipway-agent.service.d/laboratory.conf"
        place.parent.mkdir()
        place.write_text(AGENT)
        shutil.copy(Path(__file__).with_name("start_agent.py"), node.root / "root")
        shutil.copy(deb, node.root / "root")
        node.run(["dpkg", "--install", f"/root/{deb.name}"])
        node.run(["systemctl", "enable", "--now", "slipway-agent.service", *UNITS])
    run(["cp", "--recursive", new_release / REPOSITORY, second.root / "srv"])
    # A namespace has neither kernel nor boot loader, so there is no way back.
    place = ("--from", f"/srv/{REPOSITORY}")
    checked = second.run(["slipway", "upgrade", "check", *place], check=False)
    assert checked.status == 1
    assert all(f"{node.name} has no way back" in checked.stdout for node in members), checked
    refused = second.run(["slipway", "upgrade", "start", *place], check=False)
    assert refused.status == 1 and "--accept space" in refused.stderr
    second.run(["slipway", "maintenance", "rule", "card", "stop"])
    second.run(["slipway", "upgrade", "start", *place, "--accept", "space", "--pause"])
    wait_for_steps(members, ["done", "waiting", "waiting"])
    first.run(["slipway", "upgrade", "resume"])
    wait_for_steps(members, ["done", "done", "done"])
    wait_for_ha(second, "web", "node1")
    wait_for_owner(second, "db", "node1")
    all_are_home(members, stops=1)
    for node in members:
        shown = ["dpkg-query", "--show", "--showformat=${Version}", "slipway-node"]
        assert node.run(shown).stdout == __version__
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
