"""The package is removed: what belongs to people stays, and the node's other packages go on."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from tests.places import TOP
from tests.unit.agent.own_node import own_folders

PACKAGE = TOP / "config-templates/package"
STATE = Path("/var/lib/slipway")
THEIRS = ("storages/nas/web.qcow2", "pools/fast/db.qcow2", "definitions/vm-web.xml", "cluster/key")
OURS = ("journal.json", "reserve", "templates/debian.tar", "secrets/password")


@pytest.fixture
def node(tmp_path_factory):
    """Slipway's folders, with an NFS storage and a pool mounted below."""
    folder = tmp_path_factory.mktemp("node")
    # It stays: another process may mount its own there now.
    STATE.mkdir(exist_ok=True)
    with own_folders(folder):
        run(["mount", "--types", "tmpfs", "tmpfs", STATE])
        for mount in ("storages/nas", "pools/fast"):
            (STATE / mount).mkdir(parents=True)
            run(["mount", "--types", "tmpfs", "tmpfs", STATE / mount])
        for name in (*THEIRS, *OURS):
            (STATE / name).parent.mkdir(exist_ok=True)
            (STATE / name).write_text("content")
        Path("/etc/slipway").mkdir()
        Path("/etc/slipway/node.toml").touch()
        yield


def test_purge_takes_nothing_that_belongs_to_people(node):
    run(["sh", PACKAGE / "DEBIAN/postrm", "purge"])
    assert all((STATE / name).read_text() == "content" for name in THEIRS)
    assert not [name for name in OURS if (STATE / name).exists()]
    assert not Path("/etc/slipway").exists()


@pytest.mark.parametrize(
    "hook",
    [
        "kernel/postinst.d/zz-slipway-boot",
        "kernel/postrm.d/zz-slipway-boot",
        "initramfs/post-update.d/slipway-boot",
    ],
)
def test_kernels_can_be_installed_without_slipway(node, hook):
    """`apt remove` leaves the hooks, as they are configuration, and takes the command."""
    run(["sh", PACKAGE / "etc" / hook, "6.12.1"])
