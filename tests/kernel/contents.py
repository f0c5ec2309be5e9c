"""Writes to a volume as its guest would, and verifies all that it holds."""

import hashlib
import os
import random
from contextlib import contextmanager
from pathlib import Path

from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.core.wait import wait_until
from agent.node.storage import MOUNTS
from agent.storage.ceph.pools import DATA_POOL
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import estimate_image_data
from agent.storage.volumes.network import RbdVolume
from agent.storage.volumes.raw_files import RawFileSystem
from tests.kernel.inside import ask

MIB = 1 << 20
OBJECT_BYTES = 4 * MIB
# The index in a block device's `stat`.
DISCARDED_SECTORS = 13


def qemu_io(volume, *commands):
    run_plan(volume.plan_open())
    image, words = volume.image, [word for each in commands for word in ("-c", each)]
    options = (*image.options, "-f", image.format, "--discard=unmap", *words)
    output = run(["qemu-io", *options, image.location]).stdout
    assert "failed" not in output, output


class Blocks:
    """`data` has the byte that fills each written MiB of a block volume."""

    SIZE, LARGER = 8 * MIB, 48 * MIB

    def write(self, volume, data):
        qemu_io(volume, *(f"write -P {byte} {place}M 1M" for place, byte in data.items()))

    def check(self, volume, data):
        places = range(volume.inspect().size // MIB)
        assert set(data) <= set(places)
        qemu_io(volume, *(f"read -q -P {data.get(x, 0)} {x}M 1M" for x in places))

    def fill(self, volume):
        """Write more than the first size, which cannot be compressed."""
        with open("/run/noise", "wb") as noise:
            noise.write(random.Random(1).randbytes(MIB))
        qemu_io(volume, "write -s /run/noise 16M 32M")

    def empty(self, volume):
        qemu_io(volume, "discard 16M 32M")

    def finish(self, volume):
        pass


class Files:
    """`data` has the byte that fills each file of a file system."""

    SIZE, LARGER = 64 * MIB, 160 * MIB

    @contextmanager
    def opened(self, volume):
        run_plan(volume.plan_open())
        try:
            yield volume.path
        finally:
            run_plan(volume.plan_close())

    def write(self, volume, data):
        with self.opened(volume) as path:
            for name, byte in data.items():
                (path / str(name)).write_bytes(bytes([byte]) * MIB)

    def check(self, volume, data):
        with self.opened(volume) as path:
            found = {int(x.name): x.read_bytes() for x in path.iterdir() if x.is_file()}
        assert {x: hashlib.md5(y).digest() for x, y in found.items()} == {
            name: hashlib.md5(bytes([byte]) * MIB).digest() for name, byte in data.items()
        }

    def fill(self, volume):
        noise = random.Random(1).randbytes(MIB)
        with self.opened(volume) as path, (path / "large").open("wb") as file:
            file.writelines([noise] * 70)
            os.fsync(file)

    def empty(self, volume):
        """Nothing is trimmed: the space must return without a command."""
        with self.opened(volume) as path:
            before = count_discarded_bytes(path)
            (path / "large").unlink()
            run(["sync", "--file-system", path])
            # ext4 discards in the background, and abandons that work when it is unmounted.
            if before is not None:
                wait_until(lambda: count_discarded_bytes(path) >= before + 64 * MIB, 90, "discards")

    def finish(self, volume):
        run_plan((*volume.plan_limit(self.SIZE), *volume.plan_close()))


def count_discarded_bytes(path):
    """Return the counter of the device of an ext4 with `discard`, or None for other mounts."""
    number = path.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    options = Path("/proc/fs/ext4", device.name, "options")
    if not options.exists() or "discard" not in options.read_text().split():
        return None
    return int((device / "stat").read_text().split()[DISCARDED_SECTORS]) * 512


def count_objects(path):
    """CephFS derives a file's blocks from its size, so only the data pool shows its holes."""
    return sum(x.startswith(f"{path.stat().st_ino:x}.") for x in ask(objects=DATA_POOL))


def measure_usage(volume):
    """Return a number of bytes that falls when the storage gets space back."""
    run(["sh", "-c", "sync; [ ! -e /sys/module/zfs ] || zpool sync"])
    device = volume.find_device() if hasattr(volume, "find_device") else volume
    if isinstance(device, RbdVolume):
        # Ceph maps only whole objects. What a client has discarded reads as zeros.
        return estimate_image_data(device.image)
    if volume.shared and isinstance(volume, FileVolume | RawFileSystem):
        if (path := Path(volume.source.path)).is_relative_to(MOUNTS / "cephfs"):
            return count_objects(path) * OBJECT_BYTES
        # SMB closes a file a second late, and does not update its size until then.
        handles = ["grep", "--quiet", path.name, "/proc/fs/cifs/open_files"]
        wait_until(lambda: run(handles, check=False).status, 30, "the file to be closed")
        return int(run(["stat", "--cached=never", "--format=%b", path]).stdout) * 512
    return -volume.measure_space().free
