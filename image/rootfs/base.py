"""The base tree: Debian with the stack's packages. This slow step runs once per package list."""

from __future__ import annotations

from pathlib import Path

from agent.core.command import run
from agent.core.template import render_tree
from agent.node.stack import Stack
from image.core import chroot
from image.core.chroot import run_inside, system_mounts
from image.core.debian_archive import package_names
from image.core.progress import Listener
from image.rootfs.zfs import SOURCE as ZFS_SOURCE

# Services must not start while packages are configured in a tree.
NO_SERVICES = 'printf "#!/bin/sh\\nexit 101\\n" > "$1/usr/sbin/policy-rc.d"'
NO_SERVICES_HOOK = f'mkdir -p "$1/usr/sbin" && {NO_SERVICES} && chmod 755 "$1/usr/sbin/policy-rc.d"'


ZFS_VERSION = "zfs-version"


def mmdebstrap_arguments(stack: Stack, apt: Path, root: Path) -> list[str]:
    """Return the command that bootstraps the tree. `apt` holds sources.list and apt.conf."""
    # The package lists are kept so that later steps install matching versions. The .deb files are
    # kept for upgrades; see image.packaging.repository.
    kept = [f"--skip={step}" for step in ("essential/unlink", "cleanup/apt")]
    options = [*kept, f"--setup-hook={NO_SERVICES_HOOK}"]
    return chroot.mmdebstrap_arguments(stack.suite, apt, root, package_names(stack), options)


def make_packages(stack: Stack, apt: Path, folder: Path, hear: Listener) -> None:
    """Bootstrap `folder`/root with the stack's packages, and generate its locales.

    Also writes `folder`/zfs-version, the OpenZFS version that the archive offers for this tree.
    """
    root = folder / "root"
    run(mmdebstrap_arguments(stack, apt, root), env={"INITRD": "No"}, on_line=hear)
    render_tree("locale", root)
    with system_mounts(root):
        run_inside(root, ["locale-gen"], on_line=hear)
        about = run_inside(root, ["apt-cache", "show", "--no-all-versions", ZFS_SOURCE]).stdout
    version = next(line for line in about.splitlines() if line.startswith("Version:"))
    (folder / ZFS_VERSION).write_text(version.removeprefix("Version:").strip())
