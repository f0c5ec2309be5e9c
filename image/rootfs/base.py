"""The base tree: Debian with the stack's packages. This slow step runs once per package list."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.core.template import render_tree
from agent.node.stack import SoftwareStack
from image.core import chroot
from image.core.chroot import mount_system_filesystems, run_in_chroot
from image.core.debian_archive import list_stack_packages
from image.core.progress import OutputListener
from image.rootfs.zfs import DKMS_PACKAGE as ZFS_SOURCE

# Services must not start while packages are configured in a tree.
WRITE_POLICY_RC_COMMAND = 'printf "#!/bin/sh\\nexit 101\\n" > "$1/usr/sbin/policy-rc.d"'
NO_SERVICES_HOOK = (
    f'mkdir -p "$1/usr/sbin" && {WRITE_POLICY_RC_COMMAND} && chmod 755 "$1/usr/sbin/policy-rc.d"'
)


ZFS_VERSION_FILE = "zfs-version"


def make_bootstrap_command(stack: SoftwareStack, apt: Path, root: Path) -> list[str]:
    """Return the command that bootstraps the tree. `apt` holds sources.list and apt.conf."""
    # The package lists are kept so that later steps install matching versions. The .deb files are
    # kept for upgrades; see image.packaging.repository.
    kept = [f"--skip={step}" for step in ("essential/unlink", "cleanup/apt")]
    options = [*kept, f"--setup-hook={NO_SERVICES_HOOK}"]
    return chroot.make_mmdebstrap_command(
        stack.suite, apt, root, list_stack_packages(stack), options
    )


def build_base_tree(stack: SoftwareStack, apt: Path, folder: Path, hear: OutputListener) -> None:
    """Bootstrap `folder`/root with the stack's packages, and generate its locales.

    Also writes `folder`/zfs-version, the OpenZFS version that the archive offers for this tree.
    """
    root = folder / "root"
    run(make_bootstrap_command(stack, apt, root), env={"INITRD": "No"}, on_line=hear)
    render_tree("locale", root)
    with mount_system_filesystems(root):
        run_in_chroot(root, ["locale-gen"], on_line=hear)
        about = run_in_chroot(root, ["apt-cache", "show", "--no-all-versions", ZFS_SOURCE]).stdout
    version = next(line for line in about.splitlines() if line.startswith("Version:"))
    (folder / ZFS_VERSION_FILE).write_text(version.removeprefix("Version:").strip())
