"""Reject data pool names that LVM or ZFS would only reject after the disks are erased."""

from __future__ import annotations

import re
from typing import Literal

from agent.core.errors import SlipwayError
from installer.plan.storage import lvm, zfs

# libvirt's pool for images and ISOs, on every node.
LIBVIRT_POOL = "local"
# A volume group gets the directory /dev/NAME, and LVM rejects a name that already exists there.
# These are the names that Debian's kernel and udev create, with any number.
RESERVED_DEVICE_NAMES = re.compile(
    r"(autofs|block|bsg|btrfs-control|bus|char|console|core|cpu|cpu_dma_latency|cuse|disk|dma_heap"
    r"|dri|drm_dp_aux|drbd|fb|fd|full|fuse|gpiochip|hidraw|hpet|hugepages|hwrng|i2c-|iio:device"
    r"|infiniband|initctl|input|ipmi|kfd|kmsg|kvm|log|loop|loop-control|lp|mapper|mcelog|md|mei|mem"
    r"|mqueue|mtd|nbd|net|ng|null|nvme|nvme-fabrics|nvram|parport|pmem|port|ppp|pps|psaux|ptmx|ptp"
    r"|pts|ram|random|rbd|rfkill|rtc|serial|sev|sg|sgx_enclave|sgx_provision|sgx_vepc|shm|snapshot"
    r"|snd|sr|stderr|stdin|stdout|tdx_guest|tpm|tpmrm|tty|ttys|udmabuf|uhid|uinput|urandom|usb"
    r"|userfaultfd|v4l|vcs|vcsa|vcsu|vfio|vga_arbiter|vhci|vhost-net|vhost-vsock|video|watchdog"
    r"|xen|zd|zero|zfs|zram|zvol)\d*"
    r"|(hd|sd|vd|xvd)[a-z]{1,3}\d*|dm-\d+|nvme\d+n\d+(p\d+)?|mmcblk\d+(p\d+)?"
)
# A ZFS pool is mounted at /NAME. These system directories are not empty.
RESERVED_ROOT_DIRS = re.compile(
    r"bin|boot|dev|etc|lib(32|64|x32)?|proc|root|run|sbin|sys|target|tmp|usr|var"
)
# A pool name must not begin with one of these keywords of zpool create.
RESERVED_ZFS_PREFIXES = ("mirror", "raidz", "draid", "spare", "log")


def check_pool_name(
    name: str, layout: Literal["lvm-thin", "zfs", "btrfs", "ceph", "drbd"], where: str
) -> None:
    """Raises SlipwayError for a name that this kind of pool cannot have."""
    if name in (lvm.VOLUME_GROUP, zfs.ROOT_POOL, LIBVIRT_POOL):
        raise SlipwayError(f"{name} is the name of the node's own pool", where=where)
    reason = ""
    if layout == "lvm-thin" and RESERVED_DEVICE_NAMES.fullmatch(name):
        reason = f"/dev/{name} belongs to the system"
    elif layout == "zfs" and RESERVED_ROOT_DIRS.fullmatch(name):
        reason = f"/{name} is a system directory"
    elif layout == "zfs" and name.startswith(RESERVED_ZFS_PREFIXES):
        reason = "it begins with a reserved ZFS keyword"
    if reason:
        kind = {"lvm-thin": "volume group", "zfs": "ZFS pool"}[layout]
        raise SlipwayError(
            f"a {kind} cannot be called {name}", where=where, hint=f"Choose another name: {reason}."
        )
