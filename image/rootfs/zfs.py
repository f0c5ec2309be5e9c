"""OpenZFS: the packages with the signed kernel modules, and the layer for nodes with a ZFS pool.

Nodes without a ZFS pool do not get the layer.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import run
from agent.core.template import render_tree
from agent.node.stack import SoftwareStack
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    apt_install,
    apt_install_files,
    delete_logs,
    delete_matching_paths,
    mount_overlay,
    mount_system_filesystems,
    read_kernel_version,
    run_in_chroot,
    write_squashfs,
)
from image.core.progress import OutputListener
from image.core.site_keys import SiteKeys
from image.packaging.deb import MAINTAINER, build_deb
from image.packaging.metapackage import Metapackage, build_metapackage
from image.rootfs.zfs_modules import XZ
from installer.core.medium import ZFS_IMAGE

TOOL_PACKAGES = ("zfsutils-linux", "zfs-zed", "zfs-initramfs", "sanoid")
# Deleted from the layer. The host ID must not be the same on every node.
DELETED_PATHS = (*PACKAGING_LEFTOVERS, "etc/hostid")


def list_zfs_packages(stack: SoftwareStack) -> list[str]:
    """Return the packages, other than the modules, that a node with a ZFS pool gets."""
    return [*TOOL_PACKAGES, *(name for role in stack.roles for name in role.zfs_packages)]


@dataclass(frozen=True)
class CompiledModules:
    """Compiled OpenZFS kernel modules.

    Attributes:
        packages: The base tree that they were compiled for.
        folder: The output directory of `compile_zfs_modules`.
        version: The OpenZFS version.
    """

    packages: Path
    folder: Path
    version: str


def build_zfs_debs(
    compiled: CompiledModules,
    keys: SiteKeys,
    apt: Path,
    top: Path,
    folder: Path,
    tools: Sequence[str] = TOOL_PACKAGES,
) -> None:
    """Build the package of signed modules, and a metapackage for it and the ZFS tools."""
    # Modules that are signed with a newer certificate replace those of the same OpenZFS.
    version = f"{compiled.version}+{keys.read_certificate_date()}"
    with mount_overlay([compiled.packages], folder / "overlay") as (root, _):
        kernel = read_kernel_version(root)
        tree = folder / "tree"
        target = tree / f"usr/lib/modules/{kernel}/updates/slipway"
        shutil.copytree(compiled.folder / "modules", target)
        with mount_system_filesystems(root):
            apt_install(root, apt, [f"linux-kbuild-{kernel.partition('-')[0]}"], lambda _: None)
            sign_modules(target, root, keys)
    shutil.rmtree(folder / "overlay")
    name = format_modules_package_name(kernel)
    values = {"name": name, "version": version, "kernel": kernel, "maintainer": MAINTAINER}
    render_tree("zfs-modules", tree, **values)
    build_deb(tree, top, folder / f"{name}_{version}_amd64.deb")
    # The version includes the kernel's, so that an upgrade installs the new kernel's modules.
    newest = Metapackage(
        "slipway-zfs", f"{kernel}+{version}".replace("-", "+"), "OpenZFS of a Slipway node"
    )
    build_metapackage(newest, (f"{name} (= {version})", *tools), top, folder, "zfs")


def format_modules_package_name(kernel: str) -> str:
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
        run_in_chroot(root, [f"/{program.relative_to(root)}", "sha256", *signer, target])
        shutil.copy(signing_dir / module.name, module)
        run([*XZ, module])


def build_zfs_layer(
    lower: Sequence[Path], modules: Path, apt: Path, folder: Path, hear: OutputListener
) -> None:
    """Write `folder`/zfs.squashfs, the layer that adds ZFS to the node in `lower`.

    Args:
        modules: The output directory of `build_zfs_debs`.
    """
    with mount_overlay(lower, folder / "overlay") as (root, upper):
        install_zfs(root, modules, apt, hear)
        write_squashfs(upper, folder / ZFS_IMAGE, hear)
    shutil.rmtree(folder / "overlay")


def install_zfs(root: Path, modules: Path, apt: Path, hear: OutputListener) -> None:
    """Install the packages in `modules` and the ZFS tools in a node's tree."""
    with mount_system_filesystems(root):
        apt_install_files(root, apt, sorted(modules.glob("*.deb")), hear)
    delete_matching_paths(root, DELETED_PATHS)
    delete_logs(root)
