"""Select the installed kernels that can boot the node."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.encryption.names import ROOT_PARAMETER, read_parameter

ZFS_MODULE = re.compile(r"/zfs\.ko(\.\w+)?$", re.MULTILINE)
UNLOCK_FILES = tuple(
    re.compile(pattern, re.MULTILINE) for pattern in (r"/unlock-root$", r"/dm-crypt\.ko(\.\w+)?$")
)


def installed_kernels(root: Path) -> list[str]:
    """Return the versions of the kernels in root/boot that have an initrd, newest first. Empty
    files, which a power failure can leave behind, do not count.
    """
    found = [path for path in (root / "boot").glob("vmlinuz-*") if path.stat().st_size]
    versions = (path.name.removeprefix("vmlinuz-") for path in found)
    return newest_first([each for each in versions if _has_content(_initrd(root, each))])


def newest_first(versions: Sequence[str]) -> list[str]:
    """Sort kernel versions in the order of the boot menu."""
    # linux-version sorts lines with their newlines, so the last line needs one too.
    lines = "".join(f"{version}\n" for version in versions)
    return run(["linux-version", "sort", "--reverse"], input=lines).stdout.split()


def list_bootable_kernels(root: Path, parameters: Sequence[str]) -> list[str]:
    """Return the kernels that can mount the node's root and pools, given its kernel parameters.

    Debian can publish a kernel before the site has built ZFS for it; the node then keeps using its
    older kernels. Raises SlipwayError if no kernel qualifies, so that the ESPs stay unchanged.
    """
    kernels = installed_kernels(root)
    if not kernels:
        raise SlipwayError(
            "there is no kernel with an initrd; nothing was changed",
            where=str(root / "boot"),
            hint="apt install --reinstall linux-image-amd64, or run: update-initramfs -u -k all",
        )
    if not (kernels := select_unlocking(root, kernels, parameters)):
        raise SlipwayError(
            "no kernel has an initrd that can unlock the encrypted disks; nothing was changed",
            where=str(root / "boot"),
            hint="apt install --reinstall slipway, then run: update-initramfs -u -k all",
        )
    if not any(parameter.startswith("root=ZFS=") for parameter in parameters):
        # A node with any ZFS pool has the ZFS host ID among its kernel parameters.
        pools = any(parameter.startswith("spl.spl_hostid=") for parameter in parameters)
        able = select_with_zfs(root, kernels)
        return able if pools and able else kernels
    startable = [version for version in kernels if _has_zfs(_initrd(root, version))]
    if not startable:
        raise SlipwayError(
            "no kernel has an initrd with ZFS, which the root needs; nothing was changed",
            where=str(root / "boot"),
            hint="apt install --reinstall slipway-zfs, then run: update-initramfs -u -k all",
        )
    return startable


def select_unlocking(root: Path, kernels: Sequence[str], parameters: Sequence[str]) -> list[str]:
    """Return the kernels whose initrd can unlock the root; all of them if it is not encrypted."""
    if not read_parameter(parameters, ROOT_PARAMETER):
        return list(kernels)
    listings = {each: _list_files(_initrd(root, each)) for each in kernels}
    return [each for each in kernels if all(x.search(listings[each]) for x in UNLOCK_FILES)]


def select_with_zfs(root: Path, kernels: Sequence[str]) -> list[str]:
    """Return the kernels for which the ZFS module is installed."""
    modules = root / "usr/lib/modules"
    return [each for each in kernels if next((modules / each).glob("**/zfs.ko*"), None)]


def _has_content(path: Path) -> bool:
    return path.exists() and path.stat().st_size > 0


def _initrd(root: Path, version: str) -> Path:
    return root / f"boot/initrd.img-{version}"


def _has_zfs(initrd: Path) -> bool:
    return ZFS_MODULE.search(_list_files(initrd)) is not None


def _list_files(initrd: Path) -> str:
    return run(["lsinitramfs", initrd]).stdout
