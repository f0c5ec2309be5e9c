"""Maps RBD images with the kernel's own client, so nodes need no Ceph programs.

See Documentation/ABI/testing/sysfs-bus-rbd in the kernel's source.
"""

from __future__ import annotations

import errno
from contextlib import suppress
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.storage import registry
from agent.storage.ceph.model import POOL
from agent.storage.ceph_kernel import resolve_monitors
from agent.storage.model import Rbd, needs_secret

BUS = Path("/sys/bus/rbd")
DEVICES = Path("/dev")
# The option and port of messenger version 2, and of version 1. The kernel's default port is always
# the latter.
PROTOCOLS = (("ms_mode=prefer-crc", 3300), ("ms_mode=legacy", 6789))
TIMEOUT_SECONDS = 30


def map_image(storage: str, server: Rbd, image: str) -> Path:
    """Return the image's block device, after mapping it if necessary. Raises SlipwayError."""
    if find_device(server.pool, image) is None:
        if not BUS.exists():
            run(["modprobe", "rbd"])
        _add(storage, server, image)
    device = find_device(server.pool, image)
    if device is None:
        raise SlipwayError(f"the kernel has no device for the RBD image {server.pool}/{image}")
    wait_until(device.exists, TIMEOUT_SECONDS, f"the device {device}", pause=0.1)
    return device


def unmap_image(pool: str, image: str) -> bool:
    """Unmap the image if it is mapped. Return False while the device is still in use."""
    if (device := find_device(pool, image)) is not None:
        try:
            _write("remove", device.name.removeprefix("rbd"))
        except OSError as error:
            if error.errno != errno.EBUSY:
                raise
            return False
    return True


def find_device(pool: str, image: str) -> Path | None:
    """Return the block device of a mapped image."""
    for folder in (BUS / "devices").glob("*"):
        # Another container's image may be unmapped at any time.
        with suppress(OSError):
            found = [(folder / x).read_text().strip() for x in ("pool", "name", "current_snap")]
            if found == [pool, image, "-"]:
                return DEVICES / f"rbd{folder.name}"
    return None


def _add(storage: str, server: Rbd, image: str) -> None:
    options = f"name={server.username}"
    # A client that the kernel shares would keep its capabilities from before this pool existed.
    options += ",noshare" if server.pool.startswith(f"{POOL}-") else ""
    if needs_secret(server):
        options += f",secret={registry.secret_path(storage).read_text().strip()}"
    addresses, reason = resolve_monitors(server.monitors), ""
    for protocol, port in PROTOCOLS:
        monitors = ",".join(f"{address}:{port}" for address in addresses)
        try:
            _write("add", f"{monitors} {options},{protocol} {server.pool} {image} -")
        except OSError as error:
            reason = reason or str(error.strerror)
        else:
            return
    raise SlipwayError(
        f"the kernel cannot map the RBD image {server.pool}/{image}: {reason}",
        hint="For the kernel's reason, run: journalctl --dmesg --grep 'rbd|libceph'",
        code=ErrorCode.UNAVAILABLE,
    )


def _write(action: str, text: str) -> None:
    # With the module's default, single_major=Y, the other files reject every write.
    single = BUS / f"{action}_single_major"
    with (single if single.exists() else BUS / action).open("wb", buffering=0) as file:
        file.write(text.encode())
