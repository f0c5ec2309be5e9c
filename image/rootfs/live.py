"""The live system: the installer's layer on top of the node image, the kernel and the initrd."""

from __future__ import annotations

import json
import shutil
from collections.abc import Sequence
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.core.template import TEMPLATES, render_tree
from image.core.cache import hash_file
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    UNPACKED_SIZE_FILE,
    apt_install,
    apt_install_files,
    delete_logs,
    delete_matching_paths,
    make_mksquashfs_command,
    mount_overlay,
    mount_system_filesystems,
    read_kernel_version,
    run_in_chroot,
)
from image.core.progress import OutputListener
from image.core.reproducible import normalize_files
from image.packaging.agent_deb import LIBRARY_DIR, copy_sources
from image.rootfs.zfs import format_modules_package_name
from installer.core.medium import INITRD, KERNEL

# Only the live system needs these packages; they are not installed on nodes.
PACKAGES = (
    "live-boot",
    "live-boot-initramfs-tools",
    "python3-dnspython",
    "python3-parted",
    "python3-qrcode",
    "python3-tomlkit",
    "python3-urwid",
    "squashfs-tools",
)
ZFS_PACKAGES = ("zfs-initramfs", "zfsutils-linux")
# OpenZFS's package would choose a random ID. Nodes get their own as a kernel parameter.
HOST_ID = b"slip"
# The templates that configure the live initrd. Nodes build their initrds with only the first.
INITRAMFS_TEMPLATES = ("initramfs", "initramfs-live")
INSTALLER_IMAGE = "installer.squashfs"
# The path on the ISO image. live-boot stacks this layer on the node image.
INSTALLER_FILE = f"live/20-{INSTALLER_IMAGE}"


def build_live_layer(
    packages: Path, modules: Path | None, apt: Path, folder: Path, hear: OutputListener
) -> None:
    """Fill `folder` with the kernel, the initrd and `layer`, which the live system adds.

    The initrd includes live-boot and the drivers for every supported root file system, so it boots
    both the live system and any node. A node's first update replaces it with a smaller one.

    Args:
        modules: The directory with the OpenZFS packages, or None to build without ZFS.
    """
    with mount_overlay([packages], folder / "overlay") as (root, upper):
        version = read_kernel_version(root)
        with mount_system_filesystems(root):
            if modules:
                debs = sorted(modules.glob(f"{format_modules_package_name(version)}_*.deb"))
                (root / "etc/hostid").write_bytes(HOST_ID)
                apt_install_files(root, apt, debs, hear, [*PACKAGES, *ZFS_PACKAGES])
            else:
                apt_install(root, apt, PACKAGES, hear)
            for templates in INITRAMFS_TEMPLATES:
                normalize_files(render_tree(templates, root))
            run_in_chroot(root, ["mkinitramfs", "-o", f"/tmp/{INITRD}", version], on_line=hear)
        shutil.copy(root / "boot" / f"vmlinuz-{version}", folder / KERNEL)
        shutil.copy(root / "tmp" / INITRD, folder / INITRD)
        (folder / "kernel-version").write_text(version)
        delete_matching_paths(upper, (*PACKAGING_LEFTOVERS, "boot/initrd*"))
        delete_logs(upper)
        run(["cp", "--archive", upper, folder / "layer"])
    shutil.rmtree(folder / "overlay")


def build_medium_manifest(live: Path, images: Sequence[Path]) -> dict[str, object]:
    """Return the sizes and SHA-256 digests with which the installer verifies the ISO image.

    Args:
        live: The directory with the kernel and the initrd.
        images: The squashfs images that the installer may unpack on a node.
    """
    files = {path.name: path for path in (live / KERNEL, live / INITRD, *images)}
    return {
        "version": __version__,
        "kernel_version": (live / "kernel-version").read_text(),
        "files": {name: _describe(path) for name, path in files.items()},
    }


def _describe(path: Path) -> dict[str, object]:
    unpacked = path.with_name(UNPACKED_SIZE_FILE)
    return {
        "size_bytes": path.stat().st_size,
        "sha256": hash_file(path),
        "unpacked_bytes": int(unpacked.read_text()) if unpacked.exists() else 0,
    }


def build_installer_image(
    top: Path, live: Path, images: Sequence[Path], folder: Path, hear: OutputListener
) -> None:
    """Write `folder`/installer.squashfs: the live layer with this checkout's installer."""
    layer = folder / "layer"
    run(["cp", "--archive", "--reflink=auto", live / "layer", layer])
    copy_sources(("installer",), top, layer / LIBRARY_DIR)
    compile_translations(layer / LIBRARY_DIR / "installer" / "locale")
    shutil.copytree(TEMPLATES, layer / LIBRARY_DIR / "config-templates", symlinks=True)
    rendered = render_tree("live", layer, version=__version__)
    normalize_files([*rendered, *(layer / LIBRARY_DIR).rglob("*")])
    # Without the prefix, compiled files and tracebacks would name the build host's folder.
    prefix = ("-s", layer, "-p", "/")
    run(["python3", "-m", "compileall", "-q", *prefix, layer / LIBRARY_DIR / "installer"])
    description = json.dumps(build_medium_manifest(live, images), indent=2)
    (layer / LIBRARY_DIR / "medium.json").write_text(description)
    # An empty machine-id tells systemd that this is not a first boot. Otherwise it would apply
    # Debian's presets and enable their units at every boot.
    (layer / "etc/machine-id").write_text("")
    run(make_mksquashfs_command(layer, folder / INSTALLER_IMAGE), on_line=hear)
    shutil.rmtree(layer)


def compile_translations(folder: Path) -> None:
    """Replace each .po file below the directory with its compiled .mo file."""
    for source in sorted(folder.rglob("*.po")):
        run(["msgfmt", "--check", "--output-file", source.with_suffix(".mo"), source])
        source.unlink()
