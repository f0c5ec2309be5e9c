"""A node in namespaces that carries guests: on btrfs, without hardware virtualization.

Machines are emulated by QEMU on this host, so they start faster than in an emulated node. What a
kernel may lack is not used: limits of memory and processors, which belong to cgroup v1 on some
hosts, VLANs, bonds, Open vSwitch.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import ProcessResult, run
from image.core.chroot import mount_system_filesystems, run_in_chroot
from image.packaging.agent_deb import LIBRARY_DIR
from image.tryout.answers import PASSWORD
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.cluster.tree import template
from tests.lab.host import Host

IMAGES = "/var/lib/libvirt/images"
DISK = "disk.img"
DISK_SIZE = "16G"
BRIDGE, ADDRESS, LEASES = "vmbr0", "10.0.2.2", "10.0.2.100,10.0.2.200"
LIMITS = "lxc.cgroup2."


@dataclass(frozen=True)
class Shell:
    """Root's way into the node, see image.tryout.ssh.SshLogin."""

    node: Node
    patience: float = 1.0

    def run(
        self, argv: Sequence[str], *, check: bool = True, limit: float = 120, input: str = ""
    ) -> ProcessResult:
        return self.node.run(argv, check=check, input=input, timeout=limit)

    def output(self, *argv: str) -> str:
        return self.run(argv).stdout.strip()

    def copy(self, file: Path, target: str) -> None:
        shutil.copy(file, self.node.root / target.lstrip("/"))


def start_host(lab: Laboratory, logs: Path) -> Host:
    """Install and start the node. logs: a folder."""
    node = blank_host(lab, 1)
    node.boot()
    start_bridge(node)
    # Where virt-install and Cockpit plug a new machine in.
    node.run(["ip", "route", "add", "default", "dev", BRIDGE])
    listen = [f"--interface={BRIDGE}", "--bind-interfaces", "--except-interface=lo", "--port=0"]
    node.run(["dnsmasq", *listen, f"--dhcp-range={LEASES}"])
    start_libvirt(node)
    node.run(["systemctl", "enable", "--now", "cockpit.socket"])
    node.run(["chpasswd"], input=f"root:{PASSWORD}\n")
    web_address = f"https://{node.addresses[0]}:9090/"
    return Host(ssh=Shell(node), web_address=web_address, layout="btrfs", logs=logs, limits=False)


def blank_host(lab: Laboratory, number: int, *, stores_limits: bool = False) -> Node:
    """A node that was never started, with a disk for guests and the template of containers.

    stores_limits: containers have limits that are not enforced, and cannot start at boot.
    """
    node = lab.blank(number, guests=True)
    add_disk(node)
    run(["unsquashfs", "-quiet", "-no-progress", "-force", "-dest", node.root, template()])
    if stores_limits:
        ignore_limits_at_start(node.root)
    else:
        without_limits(node.root / LIBRARY_DIR / "config-templates/agent/container/config.j2")
    return node


def start_bridge(node: Node) -> None:
    """Start the bridge of the guests."""
    node.run(["ip", "link", "add", BRIDGE, "type", "bridge"])
    node.run(["ip", "address", "add", f"{ADDRESS}/24", "dev", BRIDGE])
    node.run(["ip", "link", "set", BRIDGE, "up"])


def start_libvirt(node: Node) -> None:
    """Start libvirt with the pool `local`, as the agent does."""
    node.run(["systemctl", "enable", "--now", "libvirtd.service"])
    node.run(["virsh", "pool-define-as", "local", "dir", "--target", IMAGES])
    for action in ("pool-start", "pool-autostart"):
        node.run(["virsh", action, "local"])


def add_disk(node: Node) -> None:
    """Give the node a disk with btrfs, where its guests lie."""
    run(["truncate", f"--size={DISK_SIZE}", node.root / DISK])
    with mount_system_filesystems(node.root):
        run_in_chroot(node.root, ["mkfs.btrfs", "--quiet", f"/{DISK}"])
    # The kernel reads no disk from an overlay.
    place = node.root / IMAGES.lstrip("/")
    run(["mount", "-o", "loop", node.folder / "upper" / DISK, place])
    run_in_chroot(node.root, ["btrfs", "quota", "enable", IMAGES])


def ignore_limits_at_start(root: Path) -> None:
    """Wrap lxc-start, so that it clears the limits after it has read the configuration."""
    wrapper = root / "usr/bin/lxc-start"
    shutil.move(wrapper, root / "opt")
    wrapper.write_text('#!/bin/sh\nexec /opt/lxc-start --define lxc.cgroup2= "$@"\n')
    wrapper.chmod(0o755)


def without_limits(configuration: Path) -> None:
    """Leave out of the template for containers what LXC refuses to start them with."""
    lines = configuration.read_text().splitlines(keepends=True)
    configuration.write_text("".join(line for line in lines if not line.startswith(LIMITS)))
