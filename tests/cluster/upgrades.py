"""Builds of this checkout, and their installation on nodes in namespaces."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY
from agent.lifecycle.upgrade.restore import restore
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from image.core.chroot import mount_overlay
from image.core.site_keys import SiteKeys
from image.core.version import compose_version, read_source_date
from image.packaging import agent_deb, repository
from image.packaging.metapackage import Metapackage, build_metapackage
from image.tryout.wait import wait_until
from tests.cluster.busy import UNITS
from tests.cluster.members import Members, read_json
from tests.cluster.node import Node
from tests.cluster.tree import TOP, layers

AGENT = """[Service]
ExecStart=
ExecStart=/usr/bin/python3 -I /root/start_agent.py
"""
AGENT_SCRIPT = Path(__file__).with_name("start_agent.py")
UPGRADE_SECONDS = 1500.0
MARKER_RULE = "etc/tmpfiles.d/old-system.conf"
# The folders in which packages have files or records.
PACKAGE_FOLDERS = (
    "etc",
    "usr",
    "var/cache/debconf",
    "var/lib/apt",
    "var/lib/dpkg",
    "var/lib/systemd",
)
# Stands for a package of Debian that gets a security update.
FIXED = "example-daemon"


def build_fixed_package(folder: Path, number: int) -> Path:
    """Build a version of the package FIXED, and return its file."""
    package = Metapackage(FIXED, str(number), "has security updates")
    return build_metapackage(package, ["libc6"], TOP, folder)


def publish_build(folder: Path, number: int) -> str:
    """Add a release of this checkout to a repository, and return its packages' version.

    Two builds differ as after a refresh: in Debian's date and in one package. The nodes have all of
    Debian's others.
    """
    keys, made = SiteKeys(Path(os.environ["SLIPWAY_KEYS"])), folder / f"build{number}"
    version = compose_version(read_source_date(TOP), number, keys.read_date())
    agent_deb.build_node_debs(
        TOP, TOP / "image/stacks/kvm-ha.toml", keys, made, version, layers()[1]
    )
    build_fixed_package(made, number)
    debs = sorted(made.glob("*.deb"))
    repository.build_release(repository.derive_release_name(debs), debs, keys, made, "trixie")
    repository.publish_release(made, folder / REPOSITORY)
    return version


def start_agent(node: Node, debs: Iterable[Path] = (), script: Path = AGENT_SCRIPT) -> None:
    """Install packages, and start the stand-in for the agent that reports the node as ready."""
    place = node.root / "etc/systemd/system/slipway-agent.service.d/laboratory.conf"
    place.parent.mkdir()
    place.write_text(AGENT)
    shutil.copy(script, node.root / "root")
    for deb in debs:
        shutil.copy(deb, node.root / "root")
        node.run(["dpkg", "--install", f"/root/{deb.name}"])
    node.run(["systemctl", "enable", "--now", "slipway-agent.service", *UNITS])
    # Only old releases have this unit.
    if (node.root / "usr/lib/systemd/system/slipway-overview.socket").exists():
        node.run(["systemctl", "enable", "--now", "slipway-overview.socket"])


def wait_for_steps(members: Members, wanted: list[str]) -> None:
    """Nodes that restart meanwhile get their power back."""

    def reached() -> bool | None:
        for node in members:
            if node.ended():
                node.boot()
        try:
            nodes = read_json(members[1], "upgrade", "status")["nodes"]
        except Exception:  # noqa: BLE001 - this one may be the node that restarts
            return None
        steps = [one["step"] for one in nodes.values()]
        assert "failed" not in steps, nodes
        return steps == wanted or None

    wait_until(reached, UPGRADE_SECONDS, f"the steps {wanted}", where=members[1].name, interval=8)


def copy_packages(node: Node) -> None:
    """Stand in for the snapshot of the root, which a node in namespaces cannot take."""
    (node.folder / "old").mkdir()
    upper = node.folder / "upper"
    changed = [name for name in PACKAGE_FOLDERS if (upper / name).exists()]
    run(["cp", "--archive", "--parents", *changed, node.folder / "old"], cwd=upper)
    # The new release's service tells the members that the node can roll back. The package starts
    # it before the reboot, when the last node of an upgrade would otherwise close the old ports.
    (node.root / MARKER_RULE).write_text(f"f {ROLLBACK_SNAPSHOT_MARKER} 0600 - - - 0\n")
    drop_in = node.root / "etc/systemd/system/slipway-api.service.d/old-system.conf"
    drop_in.parent.mkdir(exist_ok=True)
    drop_in.write_text(f"[Service]\nExecStartPre=-systemd-tmpfiles --create /{MARKER_RULE}\n")


def roll_back(node: Node) -> None:
    """Drain a node, and return it to its `copy_packages` with the program of a real rollback."""
    node.run(["slipway", "maintenance", "on", node.name], timeout=UPGRADE_SECONDS)
    node.shut_down()
    with mount_overlay([node.folder / "old", *node.lower], node.folder / "snapshot") as (old, _):
        restore(old, node.root, node.root / "root/replaced")
    for path in (MARKER_RULE, ROLLBACK_SNAPSHOT_MARKER.relative_to("/")):
        (node.root / path).unlink()
    node.boot()
    node.run(["slipway", "status", "--json", "--wait"])
    node.run(["slipway", "maintenance", "off", node.name], timeout=UPGRADE_SECONDS)
