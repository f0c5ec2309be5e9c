"""Calculate the LVM volume sizes in KiB, as the Proxmox installer does.

The same disk, RAM and options give the same sizes as in Proxmox, with one difference: the swap size
is rounded up to a whole extent, as LVM does, so that the plan shows the real size.
"""

from __future__ import annotations

from dataclasses import dataclass

from installer.answers.disks import LvmOptions

# LVM's default extent, and the step in which sizes are rounded.
EXTENT_KIB = 4 * 1024
KIB_PER_GIB = 2**20
DEFAULT_MAX_ROOT_KIB = 96 * KIB_PER_GIB
# A thin pool at or below this size is not worth its metadata.
MIN_POOL_KIB = 4 * KIB_PER_GIB
MIN_METADATA_KIB = 1 * KIB_PER_GIB
MAX_METADATA_KIB = 16 * KIB_PER_GIB


@dataclass(frozen=True)
class ThinPoolSize:
    """The data and metadata sizes of a thin pool. LVM also keeps a spare of the metadata."""

    data_kib: int
    metadata_kib: int


@dataclass(frozen=True)
class LvmSizes:
    """The volume sizes. `swap_kib` is 0 without swap; `pool` is None if too little space is
    left.
    """

    swap_kib: int
    root_kib: int
    pool: ThinPoolSize | None


def calculate_lvm_sizes(space_kib: int, memory_mib: int, options: LvmOptions) -> LvmSizes:
    """Divide the system partition's space among swap, root and the thin pool.

    `root_kib` is zero or negative if the options leave no space for the root volume.
    """
    if options.swapsize is None:
        swap = default_swap_kib(space_kib, memory_mib)
    else:
        swap = _round_up(_kib(options.swapsize))
    root = _round_down(min(_root_share_kib(space_kib - swap), _maximum_root(options)))
    rest = space_kib - swap - root
    rest = _round_down(rest - _free_kib(space_kib, rest, options))
    if options.maxvz is not None:
        rest = min(rest, _kib(options.maxvz))
    return LvmSizes(swap, root, calculate_thin_pool_size(rest))


def default_swap_kib(space_kib: int, memory_mib: int) -> int:
    """Return the default swap size: the RAM size, within limits that depend on the disk size."""
    disk_gib = space_kib // KIB_PER_GIB
    swap_mib = memory_mib
    if swap_mib < 4096 and disk_gib >= 64:
        swap_mib = 4096
    if swap_mib < 2048 and disk_gib >= 32:
        swap_mib = 2048
    if swap_mib >= 2048 and disk_gib <= 16:
        swap_mib = 1024
    swap_mib = min(max(swap_mib, 512), disk_gib * 128, 8192)
    return _round_down(swap_mib * 1024)


def calculate_thin_pool_size(space_kib: int) -> ThinPoolSize | None:
    """Divide the space into thin pool data and metadata. Return None if it is too small."""
    if space_kib <= MIN_POOL_KIB:
        return None
    metadata = min(max(space_kib // 100, MIN_METADATA_KIB), MAX_METADATA_KIB)
    metadata = _round_down(metadata)
    return ThinPoolSize(space_kib - 2 * metadata - EXTENT_KIB, metadata)


def _root_share_kib(space_kib: int) -> int:
    """Return root's share: all below 12 GiB, half below 48 GiB, else a quarter plus 12 GiB."""
    space_mib = space_kib // 1024
    if space_mib < 12 * 1024:
        return (space_mib - 4) // 4 * 4 * 1024
    if space_mib < 48 * 1024:
        return space_mib // 2 // 4 * 4 * 1024
    return space_mib * 256 + 12 * KIB_PER_GIB


def _maximum_root(options: LvmOptions) -> int:
    return _kib(options.maxroot) if options.maxroot else DEFAULT_MAX_ROOT_KIB


def _free_kib(space_kib: int, rest_kib: int, options: LvmOptions) -> int:
    """Return the space to leave unallocated. A minfree that does not fit is ignored."""
    if options.minfree is not None and _kib(options.minfree) < rest_kib:
        return _kib(options.minfree)
    disk_gib = space_kib // KIB_PER_GIB
    if disk_gib <= 32:
        return EXTENT_KIB
    return 16 * KIB_PER_GIB if disk_gib > 128 else disk_gib * KIB_PER_GIB // 8


def _kib(gib: float) -> int:
    return int(gib * KIB_PER_GIB)


def _round_down(kib: int) -> int:
    return kib // EXTENT_KIB * EXTENT_KIB


def _round_up(kib: int) -> int:
    return -(-kib // EXTENT_KIB) * EXTENT_KIB
