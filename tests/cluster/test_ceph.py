"""Three nodes of a kit create one Ceph pool at once, and a VM on it survives the loss of a node."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from agent.ceph.model import CLIENT, PARTITION_TYPE, POOL, STORAGE, CephStatus
from agent.core.process import run
from agent.storages.model import secret_id
from image.tryout.wait import wait_until
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, laboratory, record
from tests.cluster.members import start_hosts
from tests.cluster.node import Node
from tests.lab import writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
SECONDS = 300


@contextmanager
def ceph_partition(image: Path) -> Iterator[Path]:
    """Yield the partition of a disk that is prepared as the installer does it."""
    run(["truncate", "--size=6G", image])
    run(["sfdisk", "--quiet", image], input=f"label: gpt\ntype={PARTITION_TYPE}\n")
    disk = run(["losetup", "--find", "--show", "--partscan", image]).stdout.strip()
    try:
        run(["partx", "--update", disk])
        yield Path(disk)
    finally:
        run(["losetup", "--detach", disk])


def plug(node: Node, disk: Path) -> None:
    """Create the device files, as udev would."""
    for name in (disk.name, f"{disk.name}p1"):
        major, minor = Path("/sys/class/block", name, "dev").read_text().strip().split(":")
        node.run(["mknod", "--mode=600", f"/dev/{name}", "b", major, minor])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Laboratory, list[Node]]]:
    with ExitStack() as stack, laboratory("ceph", ceph=True) as lab:
        nodes = [lab.machine(number) for number in (1, 2, 3)]
        for node in nodes:
            plug(node, stack.enter_context(ceph_partition(lab.folder / f"{node.name}.disk")))
        start_hosts(nodes)
        lab.form(nodes, lab.kit([1, 2, 3]))
        print(time.strftime("%T"), "formed", flush=True)
        for node in nodes:
            node.run(["systemctl", "start", "slipway-configuration.path"])
            node.run(["systemctl", "start", "--no-block", "slipway-ceph.service"])
        yield lab, nodes


def is_whole(node: Node) -> CephStatus | None:
    result = node.run(["slipway", "ceph", "status", "--json"], check=False)
    status = None if result.status else CephStatus.model_validate_json(result.stdout)
    return status if status and 0 < status.clean_groups == status.placement_groups else None


def test_the_pool_forms(cluster: tuple[Laboratory, list[Node]]) -> None:
    nodes, begin = cluster[1], time.monotonic()
    for node in nodes:
        argv = ["virsh", "vol-list", STORAGE]
        wait_until(lambda: not node.run(argv, check=False).status or None, SECONDS, "the storage")
    status = wait_until(lambda: is_whole(nodes[0]), SECONDS, "three copies")
    record(ceph_formed_seconds=round(time.monotonic() - begin))
    print(nodes[0].run(["slipway", "ceph", "status"]).stdout)
    names = [node.name for node in nodes]
    assert [each.name for each in status.monitors if each.in_quorum] == names
    assert sorted(each.node for each in status.osds if each.up) == names


def test_no_write_is_lost_with_another_node(
    cluster: tuple[Laboratory, list[Node]], tmp_path: Path
) -> None:
    lab, nodes = cluster
    first, shell = nodes[0], Shell(nodes[0])
    shell.copy(writers.make_disk(tmp_path / "disk"), "/root/writer")
    first.run(["rbd", "import", "/root/writer", f"{POOL}/writer"])
    hosts = "".join(f"<host name='{node.addresses[0]}'/>" for node in nodes)
    auth = f"<auth username='{CLIENT}'><secret type='ceph' uuid='{secret_id(STORAGE)}'/></auth>"
    source = f"<source protocol='rbd' name='{POOL}/writer'>{hosts}{auth}</source>"
    disk = writers.DISK.format(kind="network", form="raw", source=source)
    writers.define_machine(shell, "writer", disk)
    first.run(["virsh", "start", "writer"])
    writers.next_write([shell], "writer")
    lab.switch.cut(3, connected=False)
    nodes[2].power_off()
    begin = time.monotonic()
    # A write may have been acknowledged just before the cut.
    for _ in range(2):
        writers.next_write([shell], "writer")
    record(ceph_pause_seconds=round(time.monotonic() - begin, 1))
    assert writers.starts([shell], "writer") == [1]
