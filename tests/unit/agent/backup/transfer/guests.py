"""Backs up and restores through the operations, and writes to disks as their guest would."""

import os
import re
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.backup import operations
from agent.backup.restore import operations as restore_operations
from agent.backup.transfer import operations as contents
from agent.backup.transfer import saving
from agent.core.process import run
from tests.unit.agent.backup.vms import IMAGES

MIB = 1 << 20
DISK = """<disk type='file' device='disk'><driver name='qemu' type='{}' discard='unmap'/>
<source file='{}'/><target dev='{}' bus='virtio'/>{}</disk>"""


def make_disk(name, target, form, size, *pieces, more=""):
    """Create a disk with 1 MiB of random data at each of these MiB, and return its XML."""
    path, raw = IMAGES / f"{name}.{target}", IMAGES / "new"
    with raw.open("wb") as file:
        file.truncate(size)
        for piece in pieces:
            os.pwrite(file.fileno(), os.urandom(min(MIB, size - piece * MIB)), piece * MIB)
    run(["qemu-img", "convert", "-f", "raw", "-O", form, raw, path])
    raw.unlink()
    return DISK.format(form, path, target, more)


def guest_io(name, request, number=0):
    """Send a request of qemu-io through the guest's own block device."""
    line = f'qemu-io -d /machine/peripheral/virtio-disk{number}/virtio-backend "{request}"'
    assert not run(["virsh", "qemu-monitor-command", name, "--hmp", line]).stdout.strip()


def copy_disk(path, form, copy: Path):
    run(["qemu-img", "convert", "--force-share", "-f", form, "-O", "raw", path, copy])
    return copy


def back_up(name, target="vault"):
    operations.create_backups(operations.BackupRequest(target=target, guests=(name,)))


def restore(guest, name=None, target="vault", **options):
    request = restore_operations.RestoreRequest(guest=guest, target=target, name=name, **options)
    return restore_operations.restore_backup(request)


def list_times(target="vault"):
    return [x.time for x in operations.list_target_backups(operations.TargetRequest(target=target))]


def read_mib(messages):
    """Return how much the last backup has read."""
    return float(re.findall(r"read ([\d.]+) MiB", "\n".join(messages))[-1])


def assert_restored(name, target, expected):
    restored = IMAGES / f"{name}-{target}.qcow2"
    assert str(restored) in run(["virsh", "domblklist", name]).stdout
    assert copy_disk(restored, "qcow2", expected.with_name("restored")).stat().st_size == (
        expected.stat().st_size
    )
    run(["cmp", expected.with_name("restored"), expected])


def list_files(guest, path):
    return contents.list_files(contents.FilesRequest(guest=guest, target="vault", path=path))


def extract(guest, path, output):
    request = contents.ExtractRequest(guest=guest, target="vault", path=path, output=output)
    contents.extract_file(request)


@contextmanager
def meanwhile(action):
    """Act after the backup's instant, and before restic reads anything."""
    store = saving.Destination.store
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(saving.Destination, "store", lambda *x: (action(), store(*x)))
        yield
