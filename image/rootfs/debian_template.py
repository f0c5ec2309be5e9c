"""The Debian template: what the first container is made from, without any network.

mmdebstrap makes it like the node, from the same archive. It lies on the medium as a layer that
holds the node's store of templates with this one in it.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from agent.core.command import run
from agent.core.template import render_tree
from agent.guests.templates.store import FOLDER, Store
from agent.node.stack import Stack
from image.core import chroot
from image.core.chroot import PACKAGING, remove, write_image
from image.core.progress import Listener
from image.rootfs.node import use_public_archive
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
ENABLED = ("systemd-networkd.service",)
# What a container's root may not do, and would be told as failed.
MASKED = ("sys-kernel-config.mount", "sys-kernel-debug.mount", "systemd-modules-load.service")
REMOVED = (
    *PACKAGING,
    *("etc/hostname", "etc/resolv.conf.dpkg*", "etc/.resolv.conf.*.bak"),
    *("var/cache/ldconfig/*", "dev/*", "run/*"),
)
# 14 % larger than level 19, and made in a thirtieth of its time.
COMPRESSION = "zstd -9 -T0"


def mmdebstrap_arguments(stack: Stack, apt: Path, root: Path) -> list[str]:
    """mmdebstrap's command line. apt: the folder with sources.list and apt.conf."""
    return chroot.mmdebstrap_arguments(stack.suite, apt, root, PACKAGES)


def tar_arguments(root: Path, epoch: int, output: Path) -> list[str]:
    """tar's command line; same tree, same bytes. epoch: no file is newer, in seconds."""
    return [
        *("tar", "--create", "--numeric-owner", "--xattrs", "--xattrs-include=*"),
        *("--sort=name", f"--mtime=@{epoch}", "--clamp-mtime", f"--directory={root}"),
        *(f"--use-compress-program={COMPRESSION}", f"--file={output}", "."),
    ]


def make_debian_template(stack: Stack, apt: Path, epoch: int, folder: Path, hear: Listener) -> None:
    """Write folder/debian-template.squashfs: the store of templates with Debian's in it."""
    root, archive, layer = folder / "root", folder / "archive", folder / "layer"
    run(mmdebstrap_arguments(stack, apt, root), on_line=hear)
    render_tree("debian-template", root)
    use_public_archive(root)
    run(["systemctl", f"--root={root}", "enable", *ENABLED], on_line=hear)
    run(["systemctl", f"--root={root}", "mask", *MASKED], on_line=hear)
    remove(root, REMOVED)
    run(tar_arguments(root, epoch, archive), on_line=hear)
    store = Store(layer / FOLDER.relative_to("/"))
    store.keep(f"debian/{debian_version(root)}/amd64", ".tar.zst", archive)
    remove(store.folder, [".lock"])
    write_image(layer, folder / TEMPLATE_IMAGE, hear)
    for made in (root, layer):
        shutil.rmtree(made)


def debian_version(root: Path) -> str:
    """Debian's version number in a tree: "13"."""
    lines = (root / "etc/os-release").read_text().splitlines()
    return next(line.partition("=")[2].strip('"') for line in lines if "VERSION_ID=" in line)
