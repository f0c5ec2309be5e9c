"""The base tree: Debian with the stack's packages. This slow step runs once per package list."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.core.template import render_tree
from agent.node.stack import SoftwareStack
from image.core import chroot
from image.core.chroot import RESOLVER_FILE, mount_system_filesystems, run_in_chroot
from image.core.debian_archive import list_stack_packages
from image.core.progress import OutputListener
from image.core.reproducible import HOST_NAME, normalize_files

# Services must not start while packages are configured in a tree.
WRITE_POLICY_RC_COMMAND = 'printf "#!/bin/sh\\nexit 101\\n" > "$1/usr/sbin/policy-rc.d"'
NO_SERVICES_HOOK = (
    f'mkdir -p "$1/usr/sbin" && {WRITE_POLICY_RC_COMMAND} && chmod 755 "$1/usr/sbin/policy-rc.d"'
)


def make_bootstrap_command(stack: SoftwareStack, apt: Path, root: Path) -> list[str]:
    """Return the command that bootstraps the tree. `apt` holds sources.list and apt.conf."""
    options = [f"--dpkgopt=path-exclude=/{pattern}" for pattern in stack.excluded]
    options += [f"--setup-hook={NO_SERVICES_HOOK}"]
    return chroot.make_mmdebstrap_command(
        stack.suite, apt, root, list_stack_packages(stack), options
    )


def build_base_tree(stack: SoftwareStack, apt: Path, folder: Path, hear: OutputListener) -> None:
    """Bootstrap `folder`/root with the stack's packages, and generate its locales."""
    root = folder / "root"
    run(make_bootstrap_command(stack, apt, root), env={"INITRD": "No"}, on_line=hear)
    normalize_files(render_tree("locale", root))
    # mmdebstrap copies these files from the build host.
    (root / "etc/hostname").write_text(f"{HOST_NAME}\n")
    (root / "etc/resolv.conf").unlink()
    (root / "etc/resolv.conf").symlink_to(f"/{RESOLVER_FILE}")
    # mdadm's package lists the build host's arrays, and the date.
    if (mdadm := root / "etc/mdadm/mdadm.conf").exists():
        run(["sed", "--in-place", "/^ARRAY/d; /^# .* auto-generated on /d", mdadm])
    with mount_system_filesystems(root):
        run_in_chroot(root, ["locale-gen"], on_line=hear)
    clamp_file_times(root)


def clamp_file_times(root: Path) -> None:
    """Date no file after the step's epoch. The tree is reused for releases with later epochs."""
    clamp = 'find "$1" -newermt "@$epoch" -exec touch --no-dereference --date="@$epoch" {} +'
    run(["sh", "-c", f'epoch=$SOURCE_DATE_EPOCH; [ -z "$epoch" ] || {clamp}', "sh", root])
