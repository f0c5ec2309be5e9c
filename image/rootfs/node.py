"""The node image: the configured base tree, without anything that must differ between nodes."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.core.template import render_tree
from agent.node.stack import SoftwareStack
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    PUBLIC_SOURCES_FILE,
    delete_logs,
    delete_matching_paths,
    mount_overlay,
    mount_system_filesystems,
    run_in_chroot,
    write_squashfs,
)
from image.core.progress import OutputListener
from image.core.reproducible import normalize_files
from image.packaging.metapackage import UPGRADE_GUARD
from installer.core.medium import NODE_IMAGE

# mmdebstrap's copy of the build's sources.list.
BUILD_SOURCES = "etc/apt/sources.list.d/0000sources.list"
# Slipway's package has its own files for these.
REPLACED_PATHS = (BUILD_SOURCES, "etc/cockpit/disallowed-users")
# Build leftovers that a node does not need.
DELETED_PATHS = (
    *PACKAGING_LEFTOVERS,
    "usr/sbin/policy-rc.d",
    "var/lib/systemd/random-seed",
    "var/tmp/*",
    # SysV init scripts. If a unit has one, systemctl enables and disables both, and reloads all
    # units an extra time. pcs triggers that several times while a node joins.
    "etc/init.d/*",
    "etc/rc?.d/*",
)
# Tells the package's preinst that the tree is no Debian of a user's.
FOR_IMAGE = "SLIPWAY_IMAGE=1"
# The tree's dpkg configuration excludes documentation. These options let Slipway's own through.
INCLUDE_MAN_PAGES = "--path-include=/usr/share/man*"
INCLUDE_MANUAL = "--path-include=/usr/share/doc/slipway/*"
# The installer copies the kernel and the initrd from the ISO image, which saves 55 of 235 MB.
EXCLUDED_PATHS = ("boot/vmlinuz*", "boot/initrd*", "proc/*", "sys/*", "dev/*", "run/*")


def build_node_image(
    stack: SoftwareStack, packages: Path, deb: Path, folder: Path, hear: OutputListener
) -> None:
    """Write `folder`/node.squashfs from the base tree, `deb` and the packages beside it.

    `folder`/layer keeps the differences from the base tree, for layers that build on the node.
    """
    with mount_overlay([packages], folder / "overlay") as (root, upper):
        normalize_files(render_tree("image", root, version=__version__))
        delete_matching_paths(root, REPLACED_PATHS)
        install_deb(deb, root, hear, *sorted(set(deb.parent.glob("*.deb")) - {deb}))
        disable_unwanted_services(stack, root, hear)
        delete_matching_paths(
            root, [*DELETED_PATHS, *(path for role in stack.roles for path in role.removed)]
        )
        delete_logs(root)
        delete_unconfined_profiles(root)
        (root / "etc/machine-id").write_text("uninitialized\n")
        mark_update_done(root)
        write_squashfs(root, folder / NODE_IMAGE, hear, EXCLUDED_PATHS)
    upper.rename(folder / "layer")
    shutil.rmtree(folder / "overlay")


def delete_unconfined_profiles(root: Path) -> None:
    """Delete the AppArmor profiles that confine nothing.

    Debian ships about 75 of them, for desktop programs on kernels that restrict user namespaces. A
    node would compile them all at its first boot, before starting anything else.
    """
    for profile in (root / "etc/apparmor.d").iterdir():
        if profile.is_file() and "flags=(unconfined)" in profile.read_text():
            profile.unlink()


def mark_update_done(root: Path) -> None:
    """Mark /etc and /var as up to date, so that systemd rebuilds no caches at boot.

    See systemd-update-done(8).
    """
    markers = [root / folder / ".updated" for folder in ("etc", "var")]
    run(["touch", "--reference", root / "usr", *markers])


def install_deb(deb: Path, root: Path, hear: OutputListener, *others: Path) -> None:
    """Install .deb files together in the tree, including Slipway's man pages and manual."""
    files = [f"/tmp/{each.name}" for each in (deb, *others)]
    for each in (deb, *others):
        shutil.copy(each, root / "tmp")
    with mount_system_filesystems(root):
        for batch in order_for_dpkg(files):
            dpkg = ["dpkg", INCLUDE_MAN_PAGES, INCLUDE_MANUAL, "--install", *batch]
            run_in_chroot(root, ["env", FOR_IMAGE, *dpkg], on_line=hear)


def order_for_dpkg(files: list[str]) -> list[list[str]]:
    """Group .deb files into runs of dpkg, which needs a pre-dependency from an earlier run."""
    first = [each for each in files if Path(each).name.startswith(f"{UPGRADE_GUARD}_")]
    return [batch for batch in (first, [each for each in files if each not in first]) if batch]


def set_public_debian_mirror(root: Path) -> None:
    """Point a tree's apt at Debian's public archive instead of the build's mirror."""
    (root / BUILD_SOURCES).unlink()
    shutil.copy(root / PUBLIC_SOURCES_FILE, root / "etc/apt/sources.list.d")


def disable_unwanted_services(stack: SoftwareStack, root: Path, hear: OutputListener) -> None:
    """Disable the units and PAM profiles that packages enabled but the stack does not want."""
    if units := [unit for role in stack.roles for unit in role.disabled]:
        run(["systemctl", f"--root={root}", "disable", *units], on_line=hear)
    if profiles := [profile for role in stack.roles for profile in role.disabled_pam]:
        run_in_chroot(root, ["pam-auth-update", "--disable", *profiles], on_line=hear)
