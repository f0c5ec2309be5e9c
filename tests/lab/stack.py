"""The packages that guests and the cluster stand on, installed once more as a person would."""

from __future__ import annotations

from agent.lifecycle.upgrade.releases import REPOSITORY
from image.serve.paths import OUT
from tests.lab.login import Login

STACK = ("pacemaker", "corosync", "libvirt-daemon-system", "lxc")


def install_again(node: Login) -> None:
    """From the files of the newest build: no repository is within a node's reach."""
    for name in STACK:
        found = (OUT / REPOSITORY).glob(f"*/pool/{name}_*.deb")
        node.copy(max(found, key=lambda deb: deb.stat().st_mtime), f"/root/{name}.deb")
    apt = ["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "--reinstall", "--yes"]
    node.run([*apt, *(f"/root/{name}.deb" for name in STACK)], limit=900)
