"""OpenZFS: the kernel modules, their signed packages, and the layer for nodes with a ZFS pool.

The modules are compiled once per kernel. Nodes without a ZFS pool do not get the layer.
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
# Deleted from the layer. The host ID must not be the same on every node.
REMOVED = (*PACKAGING, "etc/hostid")
# The directory next to the layer that holds its .deb files, for upgrades.
ARCHIVED = "archives"


def make_zfs_modules(packages: Path, apt: Path, folder: Path, hear: Listener) -> None:
    """Compile the kernel modules in a temporary overlay, and copy them to `folder`/modules."""
    with overlay([packages], folder / "overlay") as (root, _):
        kernel = kernel_version(root)
        with system_mounts(root):
            apt_install(root, apt, [f"linux-headers-{kernel}", SOURCE], hear)
        shutil.copytree(root / modules_folder(kernel), folder / "modules")
    shutil.rmtree(folder / "overlay")


def modules_folder(kernel: str) -> str:
    """Return the directory, relative to the root, where DKMS installs modules."""
    return f"usr/lib/modules/{kernel}/updates/dkms"


def add_modules(modules: Path, root: Path, kernel: str) -> None:
    """Copy compiled modules into a tree, and run depmod there."""
    shutil.copytree(modules / "modules", root / modules_folder(kernel), dirs_exist_ok=True)
    run_inside(root, ["depmod", kernel])


@dataclass(frozen=True)
class Compiled:
    """Compiled OpenZFS kernel modules.

    Attributes:
        packages: The base tree that they were compiled for.
        folder: The output directory of `make_zfs_modules`.
        version: The OpenZFS version.
    """

    packages: Path
    folder: Path
    version: str


def make_zfs_packages(
    compiled: Compiled, keys: SiteKeys, apt: Path, top: Path, folder: Path
) -> None:
    """Build the package of signed modules, and a metapackage for it and the ZFS tools."""
    # Modules that are signed with a newer certificate replace those of the same OpenZFS.
    version = f"{compiled.version}+{keys.read_certificate_date()}"
    with overlay([compiled.packages], folder / "overlay") as (root, _):
        kernel = kernel_version(root)
        tree = folder / "tree"
        target = tree / f"usr/lib/modules/{kernel}/updates/slipway"
        shutil.copytree(compiled.folder / "modules", target)
        with system_mounts(root):
            apt_install(root, apt, [f"linux-kbuild-{kernel.partition('-')[0]}"], lambda _: None)
            sign_modules(target, root, keys)
    shutil.rmtree(folder / "overlay")
    name = modules_package(kernel)
    values = {"name": name, "version": version, "kernel": kernel, "maintainer": MAINTAINER}
    render_tree("zfs-modules", tree, **values)
    make_deb(tree, top, folder / f"{name}_{version}_amd64.deb")
    # The version includes the kernel's, so that an upgrade installs the new kernel's modules.
    newest = Metapackage(
        "slipway-zfs", f"{kernel}+{version}".replace("-", "+"), "OpenZFS of a Slipway node"
    )
    make_metapackage(newest, (f"{name} (= {version})", *TOOLS), top, folder, "zfs")


def modules_package(kernel: str) -> str:
    """Return the name of the package with the modules for a kernel."""
    return f"slipway-zfs-{kernel}"


def sign_modules(folder: Path, root: Path, keys: SiteKeys) -> None:
    """Sign the compressed modules. `root` must have the kernel's sign-file, and /run mounted."""
    (program,) = root.glob("usr/lib/linux-kbuild-*/scripts/sign-file")
    signing_dir = root / "run/signing"
    # The key is copied to a tmpfs, because other users may be able to read the cache.
    signing_dir.mkdir(mode=0o700)
    for file in (keys.key, keys.certificate):
        shutil.copy(file, signing_dir)
    signer = [f"/run/signing/{file.name}" for file in (keys.key, keys.certificate)]
    for packed in folder.glob("*.ko.xz"):
        run(["unxz", packed])
        module = packed.with_suffix("")
        shutil.copy(module, signing_dir)
        target = f"/run/signing/{module.name}"
        run_inside(root, [f"/{program.relative_to(root)}", "sha256", *signer, target])
        shutil.copy(signing_dir / module.name, module)
        # The kernel's own decompressor supports only these xz settings.
        run(["xz", "--check=crc32", "--lzma2=dict=1MiB", module])


def make_zfs_layer(
    lower: Sequence[Path], modules: Path, apt: Path, folder: Path, hear: Listener
) -> None:
    """Write `folder`/zfs.squashfs, the layer that adds ZFS to the node in `lower`.

    Args:
        modules: The output directory of `make_zfs_packages`.
    """
    with overlay(lower, folder / "overlay") as (root, upper):
        with system_mounts(root):
            apt_install_files(root, apt, sorted(modules.glob("*.deb")), hear)
        shutil.copytree(upper / ARCHIVES, folder / ARCHIVED)
        remove(root, REMOVED)
        write_image(upper, folder / ZFS_IMAGE, hear)
    shutil.rmtree(folder / "overlay")
