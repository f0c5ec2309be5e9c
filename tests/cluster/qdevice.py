"""A quorum device, and the commands that add it."""

from __future__ import annotations

import os
import shutil
from contextlib import chdir
from pathlib import Path

import pytest

from agent.cluster.view import parse_device_vote
from image.core.debian_archive import fetch_package_lists
from image.tryout.wait import wait_until
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.cluster.tree import TOP

UNIT = "corosync-qnetd.service"
VOTE_SECONDS = 120.0


@pytest.fixture(scope="module")
def server(lab: Laboratory, tmp_path_factory: pytest.TempPathFactory) -> Node:
    """The device's server."""
    folder = tmp_path_factory.mktemp("qnetd")
    package = fetch("corosync-qnetd", folder)
    node = lab.machine(9)
    shutil.copy(package, node.root / "root/qnetd.deb")
    node.run(["dpkg", "--install", "/root/qnetd.deb"])
    node.run(["systemctl", "restart", UNIT])
    return node


def fetch(package: str, folder: Path) -> Path:
    """Download a package from Debian's archive."""
    with fetch_package_lists(Path(os.environ["SLIPWAY_CACHE"], "apt"), []) as lists, chdir(folder):
        lists.run("apt-get", "--option=APT::Sandbox::User=root", "download", package)
    (found,) = folder.glob("*.deb")
    return found


def certificates(server: Node) -> str:
    """What the server makes for the cluster, by the commands in the documentation."""
    text = (TOP / "docs/cluster.md").read_text().partition("## Quorum device\n")[2]
    commands = text.partition("```sh\n")[2].partition("```")[0]
    server.run(["bash", "-eu", "-c", commands])
    return server.run(["cat", "lab.pem"]).stdout


def device_votes(node: Node) -> bool | None:
    output = node.run(["corosync-quorumtool", "-s"], check=False).stdout
    return parse_device_vote(output) or None


def wait_for_vote(node: Node) -> None:
    wait_until(lambda: device_votes(node), VOTE_SECONDS, "the device's vote", where=node.name)


def add(node: Node, server: Node, text: str, *, status: int = 0) -> str:
    """Add the device, and what was said."""
    argv = ["slipway", "cluster", "qdevice", "add", server.addresses[0]]
    done = node.run(argv, input=text, check=False, timeout=900)
    assert done.status == status, done.stdout + done.stderr
    return done.stdout + done.stderr
