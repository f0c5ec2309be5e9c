"""Who writes to a thin pool that is full stands still, and goes on when it has space again."""

from __future__ import annotations

import pytest

from tests.lab.conftest import RunningNode

pytestmark = pytest.mark.lab

# Linux by itself has a minute's patience: that it is over is what is waited for.
WRITE_TOO_MUCH = """cd /var/tmp
truncate --size 64M small.img
loop=$(losetup --find --show small.img)
trap 'vgremove --force small; losetup --detach $loop; rm small.img written' EXIT
vgcreate small $loop
lvcreate --type thin-pool --size 8M --poolmetadatasize 4M --name data small
lvcreate --virtualsize 16M --thinpool small/data --name disk
head --bytes 16M /dev/urandom >written
dd if=written of=/dev/small/disk bs=1M oflag=direct &
timeout 75 tail --pid $! --follow /dev/null || lvextend --size 24M small/data
wait $!
cmp written /dev/small/disk
"""


def test_the_kernel_is_told_to_wait(node: RunningNode) -> None:
    assert node.ssh.output("cat", "/sys/module/dm_thin_pool/parameters/no_space_timeout") == "0"


@pytest.mark.matrix
def test_no_write_fails(node: RunningNode) -> None:
    node.ssh.run(["sh", "-ec", WRITE_TOO_MUCH], limit=600)
