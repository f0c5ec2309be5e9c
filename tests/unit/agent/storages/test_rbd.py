"""What qemu-img does with RBD volumes, on a real Ceph cluster in a network of its own."""

import pytest

from agent.core.command_plan import format_plan, run_plan
from agent.core.process import run
from agent.storages import registry
from agent.storages.model import Rbd
from agent.storages.volumes.model import MIB, RAW, Image, plan_copy
from agent.storages.volumes.network import RbdVolume
from agent.storages.volumes.query import inspect_existing
from tests.lab.storage_servers import ACCOUNT, LOOPBACK, SHARE, ceph
from tests.unit.agent.own_node import own_folders, own_network

pytestmark = pytest.mark.lab
SERVER = Rbd(monitors=(LOOPBACK,), pool=SHARE, username=ACCOUNT)


@pytest.fixture
def key(tmp_path, tmp_path_factory):
    with own_network(), own_folders(tmp_path_factory.mktemp("node")):
        run(["ip", "link", "set", "lo", "up"])
        with ceph(tmp_path, LOOPBACK) as secret:
            registry.save("ceph", SERVER, secret.strip())
            yield secret.strip()


def test_a_volume_is_filled_grown_and_rolled_back(key, tmp_path):
    volume, data = RbdVolume(storage="ceph", name="web", server=SERVER), tmp_path / "data"
    assert volume.inspect() is None
    run(["rbd", "--conf", tmp_path / "ceph.conf", "create", "--size", "1M", f"{SHARE}/web"])
    data.write_bytes(b"first".ljust(MIB, b"."))
    plan = (plan_copy(Image(str(data), RAW), volume.image, ""), *volume.plan_snapshot("one"))
    assert key not in format_plan(plan)
    run_plan((*plan, *volume.plan_grow(inspect_existing(volume), 2 * MIB)))
    image = volume.image
    run(["qemu-io", *image.options, "-f", RAW, "-c", "write 0 4k", image.location])
    seen = inspect_existing(volume)
    assert (seen.size, seen.snapshots) == (2 * MIB, ("one",))
    run_plan(volume.plan_rollback(seen, "one"))
    run(["qemu-img", "compare", *image.options, "-f", RAW, "-F", RAW, image.location, data])
    run_plan(volume.plan_delete_snapshot(inspect_existing(volume), "one"))
    seen = inspect_existing(volume)
    assert (seen.size, seen.snapshots) == (MIB, ())
