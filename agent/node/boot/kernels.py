"""Which of the installed kernels the node may start."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from agent.core.command import run
from agent.core.errors import SlipwayError

ZFS_MODULE = re.compile(r"/zfs\.ko(\.\w+)?$", re.MULTILINE)


def installed_kernels(root: Path) -> list[str]:
    """Versions of the kernels below root/boot that have an initrd, the newest first. After a power
    cut either may be an empty file.
    """
    found = [path for path in (root / "boot").glob("vmlinuz-*") if path.stat().st_size]
    versions = (path.name.removeprefix("vmlinuz-") for path in found)
    return newest_first([each for each in versions if _has_content(_initrd(root, each))])


def newest_first(versions: Sequence[str]) -> list[str]:
    """Kernel versions in the order of the boot menu."""
    # It moves each line with its end, so the last needs one too.
    lines = "".join(f"{version}\n" for version in versions)
    return run(["linux-version", "sort", "--reverse"], input=lines).stdout.split()


def startable_kernels(root: Path, parameters: Sequence[str]) -> list[str]:
    """Those that can mount the node's root and its pools. parameters: the kernel's.

    Debian may have a kernel before the site has ZFS for it; the node goes on with those that it
    has. Raises SlipwayError when none is left: an ESP keeps what it has then.
    """
    kernels = installed_kernels(root)
    if not kernels:
        raise SlipwayError(
            "there is no kernel with an initrd; nothing was changed",
            where=str(root / "boot"),
            hint="apt install --reinstall linux-image-amd64, or run: update-initramfs -u -k all",
        )
    if not any(parameter.startswith("root=ZFS=") for parameter in parameters):
        # Nodes with any pool of ZFS have its host id among the parameters.
        pools = any(parameter.startswith("spl.spl_hostid=") for parameter in parameters)
        able = select_with_zfs(root, kernels)
        return able if pools and able else kernels
    startable = [version for version in kernels if _has_zfs(_initrd(root, version))]
    if not startable:
        raise SlipwayError(
            "no kernel has an initrd with ZFS, which the root lies on; nothing was changed",
            where=str(root / "boot"),
            hint="apt install --reinstall slipway-zfs, then run: update-initramfs -u -k all",
        )
    return startable


def select_with_zfs(root: Path, kernels: Sequence[str]) -> list[str]:
    """Return the kernels for which the ZFS module is installed."""
    modules = root / "usr/lib/modules"
    return [each for each in kernels if next((modules / each).glob("**/zfs.ko*"), None)]


def _has_content(path: Path) -> bool:
    return path.exists() and path.stat().st_size > 0


def _initrd(root: Path, version: str) -> Path:
    return root / f"boot/initrd.img-{version}"


def _has_zfs(initrd: Path) -> bool:
    return ZFS_MODULE.search(run(["lsinitramfs", initrd]).stdout) is not None
