"""Builds of this checkout, and their installation on nodes in namespaces."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from agent.lifecycle.upgrade.releases import REPOSITORY
from image.core.site_keys import SiteKeys
from image.core.version import compose_version, read_source_date
from image.packaging import agent_deb, repository
from image.packaging.metapackage import Metapackage, build_metapackage
from image.tryout.wait import wait_until
from tests.cluster.busy import UNITS
from tests.cluster.members import Members, said
from tests.cluster.node import Node
from tests.cluster.tree import TOP, layers

AGENT = """[Service]
ExecStart=
ExecStart=/usr/bin/python3 -I /root/start_agent.py
"""
UPGRADE_SECONDS = 1500.0


# Stands for a package of Debian that gets a security update.
FIXED = "example-daemon"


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
    build_metapackage(Metapackage(FIXED, str(number), "has security updates"), ["libc6"], TOP, made)
    debs = sorted(made.glob("*.deb"))
    repository.build_release(repository.derive_release_name(debs), debs, keys, made, "trixie")
    repository.publish_release(made, folder / REPOSITORY)
    return version


def start_agent(node: Node, debs: Iterable[Path] = ()) -> None:
    """Install packages, and start the stand-in for the agent that reports the node as ready."""
    place = node.root / "etc/systemd/system/slipway-agent.service.d/laboratory.conf"
    place.parent.mkdir()
    place.write_text(AGENT)
    shutil.copy(Path(__file__).with_name("start_agent.py"), node.root / "root")
    for deb in debs:
        shutil.copy(deb, node.root / "root")
        node.run(["dpkg", "--install", f"/root/{deb.name}"])
    node.run(["systemctl", "enable", "--now", "slipway-agent.service", *UNITS])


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

    wait_until(reached, UPGRADE_SECONDS, f"the steps {wanted}", where=members[1].name, interval=8)
