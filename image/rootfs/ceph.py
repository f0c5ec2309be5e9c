"""The layer with Ceph's daemons. Nodes without Ceph disks do not get it."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

from agent.core.process import run
from agent.node.stack import CEPH_PACKAGES, CEPH_UNWANTED_UNITS, CLUSTER, HYPERVISOR, SoftwareStack
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    apt_install,
    delete_logs,
    delete_matching_paths,
    mount_overlay,
    mount_system_filesystems,
    write_squashfs,
)
from image.core.progress import OutputListener
from installer.core.medium import CEPH_IMAGE

# A server that boots over the network keeps the layer in RAM, so it lacks the programs for Ceph's
# file system, object gateway and developers. An upgrade of their package brings them back.
UNUSED_PATHS = (
    "usr/bin/ceph-kvstore-tool",
    "usr/bin/ceph-osdomap-tool",
    "usr/bin/ceph-syn",
    "usr/bin/cephfs-*",
    "usr/bin/radosgw-admin",
)


def list_ceph_packages(stack: SoftwareStack) -> list[str]:
    """Return the packages of the layer. A stack without clustered guests has none."""
    return list(CEPH_PACKAGES) if stack.has_role(CLUSTER) and stack.has_role(HYPERVISOR) else []


def build_ceph_layer(lower: Sequence[Path], apt: Path, folder: Path, hear: OutputListener) -> None:
    """Write `folder`/ceph.squashfs, the layer that adds Ceph to the node in `lower`.

    `folder`/layer keeps its files, for layers that build on it.
    """
    with mount_overlay(lower, folder / "overlay") as (root, upper):
        with mount_system_filesystems(root):
            apt_install(root, apt, CEPH_PACKAGES, hear)
        run(["systemctl", f"--root={root}", "disable", *CEPH_UNWANTED_UNITS], on_line=hear)
        delete_matching_paths(root, (*PACKAGING_LEFTOVERS, *UNUSED_PATHS))
        delete_logs(root)
        write_squashfs(upper, folder / CEPH_IMAGE, hear)
    upper.rename(folder / "layer")
    shutil.rmtree(folder / "overlay")
