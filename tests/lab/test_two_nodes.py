"""Two servers get a mirror from their answer files, and lose no write that a VM has seen confirmed.

The tests are steps. The cluster has no quorum device, so only node1 can survive alone. The second
link carries the replication.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass, field, replace
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread

import pytest

from agent.core.errors import CommandTimeout
from image.tryout.fleet import install_fleet_from_iso, make_fleet_answers, make_fleet_specs
from image.tryout.layouts import DiskLayout
from image.tryout.spec import DiskSpec
from image.tryout.wait import wait_until
from tests.lab import writers
from tests.lab.conftest import empty_folder
from tests.lab.storage_servers import ADDRESS

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MIRROR = {"name": "mirror", "layout": "drbd", "disk-list": ["vdb"], "network": "10.77.1.0/24"}
LAYOUT = DiskLayout(("vda",), {"filesystem": "ext4", "data": [MIRROR]})
DATA_DISKS = (DiskSpec("vdb", 1 << 30), DiskSpec("vdc", 1 << 30))
# In the nodes' own time.
SECONDS = 300
WHOLE = "grep 'Primary/Primary ds:UpToDate/UpToDate C r' /proc/drbd"
SERVES = "attrd_updater --query --name slipway-mirror-mirror | grep 'value=\"1\"'"
RUNS = "virsh list --state-running --name | grep writer"
# A log on the node would lose its last lines with the power, so the console is on this host.
MACHINE = """<domain type='qemu'><name>writer</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='q35'>hvm</type></os><features><acpi/></features><devices>
<serial type='tcp'><source mode='connect' host='{}' service='{}'/></serial></devices></domain>"""


def sh(node, line, **options):
    return node.ssh.run(["sh", "-ec", line], limit=SECONDS, **options).stdout


def holds(node, condition):
    try:
        return node.ssh.run(["sh", "-ec", condition], check=False, limit=30).status == 0
    except CommandTimeout:
        return False


def wait(node, condition):
    limit = SECONDS * node.installed.spec.slowness
    wait_until(
        lambda: holds(node, condition) or None, limit, condition, where=node.name, interval=8
    )


def wait_until_whole(nodes):
    for node in nodes:
        wait(node, f"{WHOLE}; {SERVES}")


def refuse(node, line):
    done = node.ssh.run(["slipway", *line.split()], check=False, limit=SECONDS)
    assert done.status == 1 and "Traceback" not in done.stderr, done
    return done.stderr


@dataclass
class Writer:
    """The numbers that the VM has confirmed. It repeats one if a write was lost."""

    numbers: list[int] = field(default_factory=list)
    boots: int = 0

    def check(self):
        before = len(self.numbers)
        wait_until(lambda: len(self.numbers) > before + 2 or None, 1200, "writes", where="writer")
        assert self.numbers == sorted(set(self.numbers))


@pytest.fixture(scope="module")
def nodes(built_iso, accelerator, key):
    folder, answers = empty_folder("two-nodes"), make_fleet_answers(2, key.public, LAYOUT)
    specs = [replace(x, disks=(*x.disks, *DATA_DISKS)) for x in make_fleet_specs(2, "bios", LAYOUT)]
    try:
        with install_fleet_from_iso(specs, answers, built_iso, key, accelerator, folder) as made:
            yield made
    finally:
        for spec in specs:
            shutil.rmtree(folder / spec.name / "disks", ignore_errors=True)


@pytest.fixture(scope="module")
def writer(nodes, tmp_path_factory):
    class Console(StreamRequestHandler):
        def handle(self):
            for word in map(bytes.strip, self.rfile):
                heard.boots += word == b"+"
                heard.numbers += [int(word, 16)] if len(word) == 4 else []

    heard, first = Writer(), nodes[0]
    with ThreadingTCPServer(("127.0.0.1", 0), Console) as server:
        server.daemon_threads = True
        Thread(target=server.serve_forever, daemon=True).start()
        sh(
            first,
            "virsh define /dev/stdin",
            input=MACHINE.format(ADDRESS, server.server_address[1]),
        )
        first.ssh.copy(writers.make_disk(tmp_path_factory.mktemp("writer") / "disk"), "/root/disk")
        sh(first, "slipway vm disk add writer 4M --storage mirror --bus virtio")
        sh(first, "virsh start --paused writer")
        sh(first, "dd if=/root/disk of=/dev/drbd-mirror/writer-vda conv=fsync,nocreat")
        sh(first, "virsh resume writer; slipway ha add writer")
        yield heard
        server.shutdown()


def test_the_mirror_forms_without_a_command(nodes):
    wait_until_whole(nodes)
    copies = json.loads(sh(nodes[1], "slipway drbd status --json"))["copies"]
    found = [(each["address"], each["condition"]["what"]) for each in copies]
    assert found == [("10.77.1.1", "is in sync"), ("10.77.1.2", "is in sync")]
    assert "in use" in refuse(nodes[0], "storage create drbd more node1:vdc node2:vdb --wipe --yes")
    assert not sh(nodes[0], "wipefs /dev/vdc")


def test_a_live_migration(nodes, writer):
    writer.check()
    sh(nodes[0], "slipway migrate writer node2")
    writer.check()
    assert holds(nodes[1], RUNS) and writer.boots == 1


def test_the_guests_node_loses_power(nodes, writer):
    first, second = nodes
    second.pull_power()
    wait(first, "grep 'ds:UpToDate/Outdated C r' /proc/drbd")
    second.switch_on()
    wait(first, "slipway watch show | grep 'only current copy'")
    writer.check()
    assert holds(first, RUNS) and writer.boots == 2
    wait_until_whole(nodes)


def test_the_replication_link_is_cut(nodes, writer):
    first, second = nodes
    second.machine.plug_cable(second.machine.spec.nics[2], plugged=False)
    second.machine.wait_for_reset(SECONDS)
    second.pull_power()
    writer.check()
    assert writer.boots == 2 and "fencing node2" in sh(first, "journalctl -t slipway-drbd")


def test_both_lose_power_and_the_outdated_node_boots_first(nodes, writer):
    first, second = nodes
    first.pull_power()
    second.switch_on()
    # It gets quorum alone, as it would from a quorum device. Its CIB knows nothing of its fencing.
    wait(second, "corosync-quorumtool -e 1; corosync-quorumtool -s")
    wait(second, "grep 'Secondary/Unknown ds:Consistent' /proc/drbd")
    wait(second, "slipway drbd promote mirror 2>&1 | grep 'would discard the writes'")
    sh(second, "crm_resource --wait")
    assert not holds(second, RUNS) and writer.boots == 2
    first.switch_on()
    wait_until_whole(nodes)
    writer.check()


def test_a_disk_fails_and_is_replaced(nodes, writer):
    host, boots = next(each for each in nodes if holds(each, RUNS)), writer.boots
    host.machine.qmp.monitor("drive_del vdb")
    wait(host, "grep ds:Diskless/UpToDate /proc/drbd")
    writer.check()
    sh(host, "slipway disk replace drbd:mirror /dev/vdc --yes")
    assert holds(host, f"{WHOLE}; ls /sys/block/vdc/vdc1/holders | grep drbd")
    writer.check()
    assert writer.boots == boots


def test_a_mirror_is_deleted_and_created_with_one_command(nodes, writer):
    first = nodes[0]
    assert "writer" in refuse(first, "storage delete mirror --all-nodes --yes")
    for line in ("vm stop writer --force", "vm delete writer --yes"):
        sh(first, f"slipway {line}")
    sh(first, "slipway storage delete mirror --all-nodes --yes")
    for node in nodes:
        wait(node, "test ! -e /dev/drbd100")
    said = sh(first, "slipway storage create drbd again node1:vdc node2:vdc --wipe --yes 2>&1")
    assert "If node1 fails, node2 stops too" in " ".join(said.split())
    wait(first, "slipway storage list | grep 'again *drbd *in use'")
