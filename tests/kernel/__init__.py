"""Tests that run as root on the node's own kernel and files, in one small VM.

The VM has udev, but neither systemd nor an installation. `outside` boots it, and passes each test
to the pytest process of `inside`. The servers of its storages run on this host.
"""

import pytest

pytest.register_assert_rewrite(*(f"{__name__}.{x}" for x in ("contents", "guests", "node")))
KERNEL = [pytest.mark.lab, pytest.mark.xdist_group("kernel")]
# What both sides know: the port between them, the blank disks and the storage servers.
PORT, DISKS = "tests", 14
# The VM reaches this host's loopback at the first address, and both addresses are its own.
HOST, OTHER_HOST = "10.0.2.2", "192.0.2.9"
SAN_TARGET = "iqn.2026-11.org.example:san"
SAN_WWIDS = ("360000000000000000e00000000020001", "360000000000000000e00000000020002")
CHAP_TARGET = "iqn.2026-11.org.example:chap"
