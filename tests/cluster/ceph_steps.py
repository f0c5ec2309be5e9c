"""Steps that the tests of a cluster with Ceph and a writing VM share."""

import shutil
import time

from image.tryout.wait import wait_until
from tests.cluster import ceph, upgrades
from tests.cluster.ceph import Writer, wait_until_healthy
from tests.cluster.laboratory import record, wait_online
from tests.cluster.members import wait_for_ha, wait_for_owner


def sh(node, line):
    return node.run(["sh", "-ec", line], timeout=900).stdout.strip()


def wait(node, condition):
    def holds():
        return node.run(["sh", "-ec", condition], check=False).status == 0 or None

    wait_until(holds, 180, condition, where=node.name, interval=1)


def start_cluster(rack, profile="fast"):
    nodes = ceph.form(rack, (1, 2, 3))
    formed = time.monotonic()
    for node in nodes:
        ceph.wait_for_storage(node)
    record(test="ceph", seconds_to_storage=round(time.monotonic() - formed))
    return start_writer(rack, profile)


def start_writer(rack, profile):
    nodes = list(rack.lab.nodes.values())
    wait_until_healthy(nodes[0], 3)
    if profile:
        nodes[0].run(["slipway", "ceph", "set", "--profile", profile])
    writer = Writer(rack, "writer")
    writer.start_on(nodes[0])
    wait_for_owner(nodes[1], writer.name, "node1")
    nodes[0].run(["slipway", "ha", "add", writer.name])
    wait_for_ha(nodes[0], writer.name, "node1")
    return writer


def recover(rack, writer, disks=3):
    nodes = list(rack.lab.nodes.values())
    wait_online(nodes[0], {node.name for node in nodes}, ceph.SECONDS)
    status = wait_until_healthy(nodes[0], disks)
    for node in nodes:
        ceph.wait_for_storage(node)
    writer.check_writes()
    return status


def start_with_command(rack):
    sh(rack[2], "slipway upgrade start --from=/srv/repository --accept=space")


def upgrade(rack, writer, tmp_path, start=start_with_command):
    members = _, second, _ = tuple(rack.lab.nodes.values())
    version = upgrades.publish_build(tmp_path, int(time.time()))
    for node in members:
        upgrades.start_agent(node)
    shutil.copytree(tmp_path / "repository", second.root / "srv/repository")
    lives = {node.life for node in members}
    with writer.timing() as pause:
        start(rack)
        upgrades.wait_for_steps(members, ["done"] * 3)
    record(test="ceph", upgrade=True, seconds_without_write=pause[0])
    shown = ["dpkg-query", "--show", "--showformat=${Version}", "slipway"]
    assert [node.run(shown).stdout for node in members] == [version] * 3
    assert not lives & {node.life for node in members}
    recover(rack, writer)
