"""The node image: the configured base tree, without anything that must differ between nodes."""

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

# mmdebstrap's copy of the build's sources.list.
BUILD_SOURCES = "etc/apt/sources.list.d/0000sources.list"
# Slipway's package has its own files for these.
REPLACED = (BUILD_SOURCES, "etc/cockpit/disallowed-users")
# Build leftovers that a node does not need.
REMOVED = (
    *PACKAGING,
    "usr/sbin/policy-rc.d",
    "var/cache/ldconfig/*",
    "var/cache/debconf/*-old",
    "var/lib/systemd/random-seed",
    "var/tmp/*",
    # SysV init scripts. If a unit has one, systemctl enables and disables both, and reloads all
    # units an extra time. pcs triggers that several times while a node joins.
    "etc/init.d/*",
    "etc/rc?.d/*",
)
# The tree's dpkg configuration excludes documentation. These options let Slipway's own through.
MANUAL = "--path-include=/usr/share/man*"
DOCUMENTS = "--path-include=/usr/share/doc/slipway/*"
# The installer copies the kernel and the initrd from the ISO image, which saves 55 of 235 MB.
EXCLUDED = ("boot/vmlinuz*", "boot/initrd*", "proc/*", "sys/*", "dev/*", "run/*")


def make_node(stack: Stack, packages: Path, deb: Path, folder: Path, hear: Listener) -> None:
    """Write `folder`/node.squashfs from the base tree and the `slipway` package.

    `folder`/layer keeps the differences from the base tree, for layers that build on the node.
    """
    with overlay([packages], folder / "overlay") as (root, upper):
        render_tree("image", root, version=__version__)
        remove(root, REPLACED)
        install(deb, root, hear)
        for metapackage in sorted(deb.parent.glob("slipway-node_*.deb")):
            install(metapackage, root, hear)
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
    """Delete the AppArmor profiles that confine nothing.

    Debian ships about 75 of them, for desktop programs on kernels that restrict user namespaces. A
    node would compile them all at its first boot, before starting anything else.
    """
    for profile in (root / "etc/apparmor.d").iterdir():
        if profile.is_file() and "flags=(unconfined)" in profile.read_text():
            profile.unlink()


def mark_updated(root: Path) -> None:
    """Mark /etc and /var as up to date, so that systemd rebuilds no caches at boot.

    See systemd-update-done(8).
    """
    markers = [root / folder / ".updated" for folder in ("etc", "var")]
    run(["touch", "--reference", root / "usr", *markers])


def install(deb: Path, root: Path, hear: Listener) -> None:
    """Install a .deb file in the tree, including Slipway's man pages and manual."""
    shutil.copy(deb, root / "tmp" / deb.name)
    with system_mounts(root):
        run_inside(root, ["dpkg", MANUAL, DOCUMENTS, "--install", f"/tmp/{deb.name}"], on_line=hear)


def use_public_archive(root: Path) -> None:
    """Point a tree's apt at Debian's public archive instead of the build's mirror."""
    (root / BUILD_SOURCES).unlink()
    shutil.copy(root / PUBLIC_ARCHIVE, root / "etc/apt/sources.list.d")


def disable(stack: Stack, root: Path, hear: Listener) -> None:
    """Disable the units and PAM profiles that packages enabled but the stack does not want."""
    units = [unit for role in stack.roles for unit in role.disabled]
    run(["systemctl", f"--root={root}", "disable", *units], on_line=hear)
    profiles = [profile for role in stack.roles for profile in role.disabled_pam]
    run_inside(root, ["pam-auth-update", "--disable", *profiles], on_line=hear)
