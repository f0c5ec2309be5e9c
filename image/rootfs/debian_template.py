"""The Debian container template, which lets a new node create a container offline.

mmdebstrap builds it from the same archive as the node. The ISO image carries it as a layer that
contains the node's template store with this one template.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from agent.core.process import run
from agent.core.template import render_tree
from agent.guests.templates.store import STORE_DIR, TemplateStore
from agent.node.stack import SoftwareStack
from image.core import chroot
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    delete_logs,
    delete_matching_paths,
    write_squashfs,
)
from image.core.progress import OutputListener
from image.core.reproducible import normalize_files
from image.rootfs.node import set_public_debian_mirror
from installer.core.medium import TEMPLATE_IMAGE

PACKAGES = (
    "ca-certificates",
    "dbus",
    "iproute2",
    "iputils-ping",
    "less",
    "nano",
    "netbase",
    "procps",
    "systemd",
    "systemd-resolved",
    "systemd-sysv",
)
ENABLED_UNITS = ("systemd-networkd.service",)
# These units need privileges that a container lacks, and would be reported as failed.
MASKED_UNITS = ("sys-kernel-config.mount", "sys-kernel-debug.mount", "systemd-modules-load.service")
DELETED_PATHS = (
    *PACKAGING_LEFTOVERS,
    *("etc/hostname", "etc/resolv.conf.dpkg*", "etc/.resolv.conf.*.bak"),
    *("dev/*", "run/*"),
)
# Level 9 is 14 % larger than level 19, and 30 times as fast.
COMPRESSION = "zstd -9 -T0"


def make_bootstrap_command(stack: SoftwareStack, apt: Path, root: Path) -> list[str]:
    """Return the command that bootstraps the template. `apt` holds sources.list and apt.conf."""
    return chroot.make_mmdebstrap_command(stack.suite, apt, root, PACKAGES)


def make_tar_command(root: Path, epoch: int, output: Path) -> list[str]:
    """Return a reproducible tar command. File times are clamped to `epoch`, in seconds."""
    return [
        *("tar", "--create", "--numeric-owner", "--xattrs", "--xattrs-include=*"),
        "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime",
        *("--sort=name", f"--mtime=@{epoch}", "--clamp-mtime", f"--directory={root}"),
        *(f"--use-compress-program={COMPRESSION}", f"--file={output}", "."),
    ]


def build_debian_template(
    stack: SoftwareStack, apt: Path, epoch: int, folder: Path, hear: OutputListener
) -> None:
    """Write `folder`/debian-template.squashfs, a template store with the Debian template."""
    root, archive, layer = folder / "root", folder / "archive", folder / "layer"
    run(make_bootstrap_command(stack, apt, root), on_line=hear)
    normalize_files(render_tree("debian-template", root))
    set_public_debian_mirror(root)
    run(["systemctl", f"--root={root}", "enable", *ENABLED_UNITS], on_line=hear)
    run(["systemctl", f"--root={root}", "mask", *MASKED_UNITS], on_line=hear)
    delete_matching_paths(root, DELETED_PATHS)
    delete_logs(root)
    run(make_tar_command(root, epoch, archive), on_line=hear)
    store = TemplateStore(layer / STORE_DIR.relative_to("/"))
    store.keep(f"debian/{read_debian_version(root)}/amd64", ".tar.zst", archive)
    delete_matching_paths(store.folder, [".lock"])
    write_squashfs(layer, folder / TEMPLATE_IMAGE, hear)
    for tree in (root, layer):
        shutil.rmtree(tree)


def read_debian_version(root: Path) -> str:
    """Return the Debian version of a tree, such as "13"."""
    lines = (root / "etc/os-release").read_text().splitlines()
    return next(line.partition("=")[2].strip('"') for line in lines if "VERSION_ID=" in line)
