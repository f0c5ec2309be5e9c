"""OpenZFS for the node: compiled once per kernel, signed by the site, and laid on nodes that have a
ZFS pool. Nodes without one stay without its tools.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.command import run
from agent.core.template import render_tree
from image.core.chroot import (
    ARCHIVES,
    PACKAGING,
    apt_install,
    apt_install_files,
    kernel_version,
    overlay,
    remove,
    run_inside,
    system_mounts,
    write_image,
)
from image.core.progress import Listener
from image.core.site_keys import SiteKeys
from image.packaging.deb import MAINTAINER, make_deb
from image.packaging.metapackage import Metapackage, make_metapackage
from installer.core.medium import ZFS_IMAGE

TOOLS = (
    "zfsutils-linux",
    "zfs-zed",
    "zfs-initramfs",
    "libvirt-daemon-driver-storage-zfs",
    "sanoid",
)
SOURCE = "zfs-dkms"
# Of the layer: what else than the tools of the node's own would be the same on every node.
REMOVED = (*PACKAGING, "etc/hostid")
# Beside the layer: the files of its packages, which upgrades need.
ARCHIVED = "archives"


def make_zfs_modules(packages: Path, apt: Path, folder: Path, hear: Listener) -> None:
    """Compile the module in a throwaway tree; folder/modules gets it."""
    with overlay([packages], folder / "overlay") as (root, _):
        kernel = kernel_version(root)
        with system_mounts(root):
            apt_install(root, apt, [f"linux-headers-{kernel}", SOURCE], hear)
        shutil.copytree(root / modules_folder(kernel), folder / "modules")
    shutil.rmtree(folder / "overlay")


def modules_folder(kernel: str) -> str:
    """Where DKMS puts its modules, below a root."""
    return f"usr/lib/modules/{kernel}/updates/dkms"


def add_modules(modules: Path, root: Path, kernel: str) -> None:
    """Put compiled modules into a tree."""
    shutil.copytree(modules / "modules", root / modules_folder(kernel), dirs_exist_ok=True)
    run_inside(root, ["depmod", kernel])


@dataclass(frozen=True)
class Compiled:
    """packages: the tree that it was compiled for; folder: what `make_zfs_modules` filled;
    version: of OpenZFS.
    """

    packages: Path
    folder: Path
    version: str


def make_zfs_packages(
    compiled: Compiled, keys: SiteKeys, apt: Path, top: Path, folder: Path
) -> None:
    """Write the package with the modules, signed, and one that needs it and the tools."""
    # Modules that are signed with a newer certificate replace those of the same OpenZFS.
    version = f"{compiled.version}+{keys.read_certificate_date()}"
    with overlay([compiled.packages], folder / "overlay") as (root, _):
        kernel = kernel_version(root)
        tree = folder / "tree"
        place = tree / f"usr/lib/modules/{kernel}/updates/slipway"
        shutil.copytree(compiled.folder / "modules", place)
        with system_mounts(root):
            apt_install(root, apt, [f"linux-kbuild-{kernel.partition('-')[0]}"], lambda _: None)
            sign_modules(place, root, keys)
    shutil.rmtree(folder / "overlay")
    name = modules_package(kernel)
    values = {"name": name, "version": version, "kernel": kernel, "maintainer": MAINTAINER}
    render_tree("zfs-modules", tree, **values)
    make_deb(tree, top, folder / f"{name}_{version}_amd64.deb")
    # A newer kernel makes a newer package, and with it comes that kernel's module.
    newest = Metapackage(
        "slipway-zfs", f"{kernel}+{version}".replace("-", "+"), "OpenZFS of a Slipway node"
    )
    make_metapackage(newest, (f"{name} (= {version})", *TOOLS), top, folder, "zfs")


def modules_package(kernel: str) -> str:
    """The name of the package with the modules for a kernel."""
    return f"slipway-zfs-{kernel}"


def sign_modules(folder: Path, root: Path, keys: SiteKeys) -> None:
    """Sign compressed modules with the kernel's own program. root: a tree with that and /run."""
    (program,) = root.glob("usr/lib/linux-kbuild-*/scripts/sign-file")
    inside = root / "run/signing"
    # In memory: the tree lies in a cache that others may read.
    inside.mkdir(mode=0o700)
    for file in (keys.key, keys.certificate):
        shutil.copy(file, inside)
    signer = [f"/run/signing/{file.name}" for file in (keys.key, keys.certificate)]
    for packed in folder.glob("*.ko.xz"):
        run(["unxz", packed])
        module = packed.with_suffix("")
        shutil.copy(module, inside)
        place = f"/run/signing/{module.name}"
        run_inside(root, [f"/{program.relative_to(root)}", "sha256", *signer, place])
        shutil.copy(inside / module.name, module)
        # What the kernel itself can unpack.
        run(["xz", "--check=crc32", "--lzma2=dict=1MiB", module])


def make_zfs_layer(
    lower: Sequence[Path], modules: Path, apt: Path, folder: Path, hear: Listener
) -> None:
    """Write folder/zfs.squashfs: what a node with ZFS has beyond the node in `lower`.

    modules: the folder that `make_zfs_packages` filled.
    """
    with overlay(lower, folder / "overlay") as (root, upper):
        with system_mounts(root):
            apt_install_files(root, apt, sorted(modules.glob("*.deb")), hear)
        shutil.copytree(upper / ARCHIVES, folder / ARCHIVED)
        remove(root, REMOVED)
        write_image(upper, folder / ZFS_IMAGE, hear)
    shutil.rmtree(folder / "overlay")
