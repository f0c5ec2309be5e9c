"""Ceph: its metapackage, and the layers for nodes that give disks to the cluster.

A layer holds whole files, among them dpkg's database and the linker's cache, so the ZFS layer and
the Ceph layer overwrite each other's. A node with both gets a third layer with those files.
"""

from __future__ import annotations

import filecmp
import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from agent import __version__
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.ceph_packages import ALL_PACKAGES, METAPACKAGE
from agent.node.stack import CLUSTER, HYPERVISOR, SoftwareStack
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    apt_install_files,
    delete_logs,
    delete_matching_paths,
    mount_overlay,
    mount_system_filesystems,
    write_squashfs,
)
from image.core.progress import OutputListener
from image.packaging.metapackage import Metapackage, build_metapackage
from image.rootfs import zfs
from installer.core.medium import CEPH_IMAGE, ZFS_CEPH_IMAGE, ZFS_IMAGE

# Large files that a node does not run. An upgrade of their package brings them back.
UNUSED_PATHS = (
    "usr/bin/ceph-syn",
    "usr/bin/radosgw-admin",
    "usr/lib/x86_64-linux-gnu/librgw.so.*",
)


def list_ceph_packages(stack: SoftwareStack) -> list[str]:
    """Return Ceph's packages, or none if the stack's nodes run no guests in a cluster."""
    return list(ALL_PACKAGES) if stack.has_role(HYPERVISOR) and stack.has_role(CLUSTER) else []


def build_ceph_deb(top: Path, folder: Path) -> None:
    """Build the metapackage for Ceph's daemons and commands."""
    about = Metapackage(METAPACKAGE, __version__, "Ceph of a Slipway node")
    build_metapackage(about, ALL_PACKAGES, top, folder)


def build_ceph_layer(
    lower: Sequence[Path], debs: Path, apt: Path, folder: Path, hear: OutputListener
) -> None:
    """Write `folder`/ceph.squashfs, the layer that adds Ceph to the node in `lower`.

    `folder`/layer keeps the unpacked layer.

    Args:
        debs: The output directory of `build_ceph_deb`.
    """
    with mount_overlay(lower, folder / "overlay") as (root, upper):
        with mount_system_filesystems(root):
            _mask_tmpfiles(root)
            apt_install_files(root, apt, sorted(debs.glob("*.deb")), hear)
        delete_matching_paths(root, (*PACKAGING_LEFTOVERS, *UNUSED_PATHS))
        delete_logs(root)
        write_squashfs(upper, folder / CEPH_IMAGE, hear)
    upper.rename(folder / "layer")
    shutil.rmtree(folder / "overlay")


def _mask_tmpfiles(root: Path) -> None:
    """Mask all rules of systemd-tmpfiles while the tree's /run is mounted.

    ceph-common's postinst applies every rule, which would also change the host's /dev and /sys.
    """
    masks = root / "run/tmpfiles.d"
    masks.mkdir()
    for rules in root.glob("usr/lib/tmpfiles.d/*.conf"):
        (masks / rules.name).symlink_to("/dev/null")


def build_zfs_ceph_layer(
    lower: Sequence[Path],
    modules: Path,
    zfs_layer: Path,
    apt: Path,
    folder: Path,
    hear: OutputListener,
) -> None:
    """Write `folder`/zfs-ceph.squashfs, which is unpacked after the Ceph layer and the ZFS layer.

    It has the files that differ from the ZFS layer's when ZFS is installed on a node with Ceph.

    Args:
        lower: The node with Ceph.
        modules, zfs_layer: The output directories of `build_zfs_debs` and `build_zfs_layer`.
    """
    plain = folder / "overlay/plain"
    with mount_overlay(lower, folder / "overlay") as (root, upper):
        zfs.install_zfs(root, modules, apt, hear)
        run(["unsquashfs", "-quiet", "-no-progress", "-dest", plain, zfs_layer / ZFS_IMAGE])
        identical = list(find_identical_files(plain, root, upper))
    for name in identical:
        (upper / name).unlink(missing_ok=True)
    write_squashfs(upper, folder / ZFS_CEPH_IMAGE, hear)
    shutil.rmtree(folder / "overlay")


def find_identical_files(layer: Path, root: Path, upper: Path) -> Iterator[Path]:
    """Yield the relative paths of the layer's files that are the same in the overlay at `root`.

    Raises:
        SlipwayError: The overlay's upper directory would not replace one of the other files.
    """
    for path in sorted(layer.rglob("*")):
        name = path.relative_to(layer)
        if path.is_dir() and not path.is_symlink():
            continue
        if _is_same_file(path, root / name):
            yield name
        elif not os.path.lexists(upper / name):
            raise SlipwayError("the ZFS layer cannot be combined with Ceph's", where=f"/{name}")


def _is_same_file(one: Path, other: Path) -> bool:
    if not os.path.lexists(other):
        return False
    if len({(x.st_mode, x.st_uid, x.st_gid) for x in (one.lstat(), other.lstat())}) > 1:
        return False
    if one.is_symlink():
        return one.readlink() == other.readlink()
    return filecmp.cmp(one, other, shallow=False)
