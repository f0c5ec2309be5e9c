"""The netboot tree: the files from which blank servers boot over the network.

UEFI loads Debian's signed shim, which loads GRUB from the same directory. BIOS loads iPXE. Both
load the ISO image's kernel and initrd, and the initrd fetches the live system's images.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from agent import __version__
from agent.core.template import render_tree
from image.core.cache import hash_file
from image.core.hard_links import link_or_copy
from image.media.iso import MOK_MANAGER, ROOT, SHIM, IsoContents, build_iso
from image.rootfs.live import INSTALLER_FILE
from image.serve.netboot_scripts import (
    BLANK_MENU,
    BOOT_IMAGE,
    KERNEL_PARAMETERS,
    LIVE_SUMS,
    SERIAL_LINES,
    WAIT_SECONDS,
    tree_digest,
)
from installer.core.medium import INITRD, KERNEL, NODE_IMAGE, PATHS_ON_MEDIUM

TREE_DIR = "tree"
CHECKSUMS_FILE = "SHA256SUMS"
# The boot loaders, by the file names that the firmware and shim request.
FIRMWARE_FILES = {
    "shimx64.efi": SHIM,
    "grubx64.efi": Path("/usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed"),
    "mmx64.efi": MOK_MANAGER,
    "undionly.kpxe": Path("/usr/lib/ipxe/undionly.kpxe"),
    "ipxe.efi": Path("/usr/lib/ipxe/ipxe.efi"),
}
# The images that live-boot stacks, in this order.
LIVE_IMAGES = (PATHS_ON_MEDIUM[NODE_IMAGE], INSTALLER_FILE)


def build_netboot_tree(
    files: Mapping[str, Path], folder: Path, loaders: Path = ROOT, epoch: int | None = None
) -> None:
    """Fill `folder`/tree. `files` maps paths on the ISO image to files, which are hard-linked.

    Args:
        loaders: The tree in which the boot loaders' packages are unpacked.
        epoch: The date of the ISO image for virtual media, which is left out without one.
    """
    firmware = {name: loaders / path.relative_to(ROOT) for name, path in FIRMWARE_FILES.items()}
    tree = folder / TREE_DIR
    for path, source in {**files, **firmware}.items():
        link_or_copy(source, tree / path)
    (tree / LIVE_SUMS).write_text(compute_checksum_lines(LIVE_IMAGES, tree, below="live"))
    if epoch is not None:
        _build_boot_image(tree, loaders, epoch)
    render_tree(
        "netboot/tree",
        tree,
        version=__version__,
        parameters=KERNEL_PARAMETERS,
        serial=SERIAL_LINES,
        sums_sha256=tree_digest(tree),
        seconds=WAIT_SECONDS,
    )
    paths = sorted(str(path.relative_to(tree)) for path in tree.rglob("*") if path.is_file())
    (tree / CHECKSUMS_FILE).write_text(compute_checksum_lines(paths, tree))


def _build_boot_image(tree: Path, loaders: Path, epoch: int) -> None:
    """The image has only the kernel and the initrd, because virtual media are slow."""
    (menu := tree.with_name("menu.cfg")).write_bytes(BLANK_MENU)
    files = {PATHS_ON_MEDIUM[name]: tree / PATHS_ON_MEDIUM[name] for name in (KERNEL, INITRD)}
    contents = IsoContents(files | {"boot/grub/grub.cfg": menu}, epoch, BOOT_IMAGE, loaders)
    build_iso(contents, tree / BOOT_IMAGE, lambda _: None)
    menu.unlink()


def compute_checksum_lines(paths: Iterable[str], folder: Path, below: str = "") -> str:
    """Return lines for `sha256sum -c`, with paths relative to `folder`/`below`."""
    start = Path(below)
    return "".join(
        f"{hash_file(folder / path)}  {Path(path).relative_to(start)}\n" for path in paths
    )
