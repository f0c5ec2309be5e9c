"""The node image: the packages' tree, configured, without anything that must differ per node."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent import __version__
from agent.core.command import run
from agent.core.template import render_tree
from agent.node.stack import Stack
from image.core.chroot import (
    PACKAGING,
    PUBLIC_ARCHIVE,
    overlay,
    remove,
    run_inside,
    system_mounts,
    write_image,
)
from image.core.progress import Listener
from installer.core.medium import NODE_IMAGE

# What mmdebstrap makes of the build's sources.list.
BUILD_SOURCES = "etc/apt/sources.list.d/0000sources.list"
# Slipway's package has its own files for these.
REPLACED = (BUILD_SOURCES, "etc/cockpit/disallowed-users")
# Left by building, of no use on a node.
REMOVED = (
    *PACKAGING,
    "usr/sbin/policy-rc.d",
    "var/cache/ldconfig/*",
    "var/cache/debconf/*-old",
    "var/lib/systemd/random-seed",
    "var/tmp/*",
    # Scripts for another init. While a unit has one, systemctl enables and disables both, and reads
    # all units once more for it; pcs does so several times while a node joins.
    "etc/init.d/*",
    "etc/rc?.d/*",
)
# The tree's dpkg configuration excludes documentation. These options let Slipway's own through.
MANUAL = "--path-include=/usr/share/man*"
DOCUMENTS = "--path-include=/usr/share/doc/slipway/*"
# The installer copies the kernel and the initrd from the ISO image, which saves 55 of 235 MB.
EXCLUDED = ("boot/vmlinuz*", "boot/initrd*", "proc/*", "sys/*", "dev/*", "run/*")


def make_node(stack: Stack, packages: Path, deb: Path, folder: Path, hear: Listener) -> None:
    """Write folder/node.squashfs from the packages' tree and Slipway's own package.

    folder/layer keeps what differs from the packages' tree, for layers on top of the node.
    """
    with overlay([packages], folder / "overlay") as (root, upper):
        render_tree("image", root, version=__version__)
        remove(root, REPLACED)
        install(deb, root, hear)
        for needing_it in sorted(deb.parent.glob("slipway-node_*.deb")):
            install(needing_it, root, hear)
        # mdadm's package lists the arrays of the build host.
        run(["sed", "--in-place", "/^ARRAY/d", root / "etc/mdadm/mdadm.conf"])
        disable(stack, root, hear)
        remove(root, [*REMOVED, *(path for role in stack.roles for path in role.removed)])
        remove_idle_profiles(root)
        (root / "etc/machine-id").write_text("uninitialized\n")
        mark_updated(root)
        write_image(root, folder / NODE_IMAGE, hear, EXCLUDED)
    upper.rename(folder / "layer")
    shutil.rmtree(folder / "overlay")


def remove_idle_profiles(root: Path) -> None:
    """Remove AppArmor profiles that confine nothing.

    Debian ships some 75 of them, for desktop programs under kernels that restrict user
    namespaces; a node would compile them all before anything else at its first boot.
    """
    for profile in (root / "etc/apparmor.d").iterdir():
        if profile.is_file() and "flags=(unconfined)" in profile.read_text():
            profile.unlink()


def mark_updated(root: Path) -> None:
    """Say that /etc and /var fit /usr, see systemd-update-done(8): nothing is rebuilt at boot."""
    markers = [root / folder / ".updated" for folder in ("etc", "var")]
    run(["touch", "--reference", root / "usr", *markers])


def install(deb: Path, root: Path, hear: Listener) -> None:
    """Install one package file in the tree."""
    shutil.copy(deb, root / "tmp" / deb.name)
    with system_mounts(root):
        run_inside(root, ["dpkg", MANUAL, DOCUMENTS, "--install", f"/tmp/{deb.name}"], on_line=hear)


def use_public_archive(root: Path) -> None:
    """Have a tree take Debian's packages from the archive itself, not from where they came."""
    (root / BUILD_SOURCES).unlink()
    shutil.copy(root / PUBLIC_ARCHIVE, root / "etc/apt/sources.list.d")


def disable(stack: Stack, root: Path, hear: Listener) -> None:
    """Switch off what packages switched on by themselves."""
    units = [unit for role in stack.roles for unit in role.disabled]
    run(["systemctl", f"--root={root}", "disable", *units], on_line=hear)
    profiles = [profile for role in stack.roles for profile in role.disabled_pam]
    run_inside(root, ["pam-auth-update", "--disable", *profiles], on_line=hear)
