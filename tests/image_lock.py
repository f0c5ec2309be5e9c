"""The lock that an NFS server keeps on a disk image for the QEMU of a failed node."""

import fcntl
from contextlib import contextmanager

# QEMU announces that it writes by a shared lock on this byte.
WRITE_BYTE = 101


@contextmanager
def holding_write_lock(image):
    with open(image, "rb") as file:
        fcntl.lockf(file, fcntl.LOCK_SH, 1, WRITE_BYTE)
        yield
