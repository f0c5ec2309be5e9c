"""Corosync's key changes while the cluster runs, and no member leaves."""

import os
import re
import subprocess
import time
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.cluster.forming.member_files import render_corosync_conf
from agent.cluster.kit import generate_cluster_kit
from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.conftest import members
from tests.cluster.kits import read_corosync_key
from tests.cluster.laboratory import configuration, wait_online
from tests.cluster.network import switch

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

OPTION = "    miss_count_const: 1\n"
UNPRIVILEGED = "system {\n    sched_rr: no\n    move_to_root_cgroup: no\n}\n"
START = """for each in /etc /var/lib /var/log; do mount --bind "$0" $each/corosync; done
mount -t tmpfs tmpfs /run
exec corosync -f"""
LATE_SECONDS = 0.05
# Corosync's log loses lines during a reload, so the tests read its counters.
RELOADS = ("-g", "runtime.services.cfg.3.rx")
RETRANSMISSIONS = ("-m", "stats", "-g", "stats.srp.mcast_retx")


@dataclass
class Daemon:
    """Corosync alone in a namespace, with all its files in one folder."""

    namespace: str
    folder: Path

    def enter(self, *argv):
        return ["ip", "netns", "exec", self.namespace, *argv]

    def count(self, counter):
        return int(run(self.enter("corosync-cmapctl", *counter), timeout=60).stdout.split()[-1])

    def read_ring(self):
        """Return the ID of the membership, if it has all three nodes."""
        status = run(self.enter("corosync-quorumtool", "-s"), check=False, timeout=60).stdout
        return re.search(r"Ring ID:.*", status)[0] if re.search(r"Nodes: +3", status) else None


@pytest.fixture
def daemons(tmp_path):
    with switch("rekey") as cables, ExitStack() as stack:
        nodes = {f"node{number}": cables.addresses(number) for number in (1, 2, 3)}
        kit = generate_cluster_kit("lab", nodes, datetime.now(UTC))
        made = [Daemon(f"rekey{name}", tmp_path / name) for name in nodes]
        for number, each in enumerate(made, 1):
            cables.plug(each.namespace, number)
            stack.callback(cables.unplug, each.namespace, number)
            each.folder.mkdir()
            (each.folder / "corosync.conf").write_text(render_corosync_conf(kit)[0] + UNPRIVILEGED)
            (each.folder / "authkey").write_text(kit.key)
            argv = each.enter("sh", "-ec", START, each.folder)
            process = stack.enter_context(subprocess.Popen(argv, stderr=subprocess.DEVNULL))
            stack.callback(process.terminate)
        for each in made:
            wait_until(each.read_ring, 60, "three members", where=each.namespace)
        yield made


def reload(daemons, initiator, meanwhile=lambda: None):
    """Afterwards, every member has read its files, and the initiator all earlier messages."""
    wanted = initiator.count(RELOADS) + 1
    with subprocess.Popen(initiator.enter("corosync-cfgtool", "-R"), stdout=subprocess.DEVNULL):
        meanwhile()

    def is_done():
        return all(each.count(RELOADS) == wanted for each in daemons) or None

    wait_until(is_done, 30, "the reload on all members", where=initiator.namespace, interval=0.05)


def change_key(daemons, initiator, slow):
    """The slow member reads its new key from a pipe."""
    key, pipe = os.urandom(256), slow.folder / "authkey"
    for each in daemons:
        (each.folder / "authkey").write_bytes(key)
    pipe.unlink()
    os.mkfifo(pipe)

    def write_late():
        with pipe.open("wb") as stream:
            time.sleep(LATE_SECONDS)
            pipe.unlink()
            pipe.write_bytes(key)
            stream.write(key)

    reload(daemons, initiator, write_late)


# If its predecessor initiates, the slow member has the token before any peer uses the new key.
@pytest.mark.parametrize("initiator", [1, 2], ids=["itself", "successor"])
def test_a_member_that_loads_the_key_late_stays(daemons, initiator):
    """As in an older cluster, the option arrives with the key. Not every change loses a message."""
    slow = daemons[1]
    ring, text = slow.read_ring(), (slow.folder / "corosync.conf").read_text()

    def configure(text):
        for each in daemons:
            (each.folder / "corosync.conf").write_text(text)

    def has_lost_messages():
        configure(text.replace(OPTION, ""))
        reload(daemons, slow)
        configure(text)
        change_key(daemons, daemons[initiator], slow)
        reload(daemons, slow)
        assert slow.read_ring() == ring
        return sum(each.count(RETRANSMISSIONS) for each in daemons) >= 10 or None

    wait_until(has_lost_messages, 300, "ten lost messages", where=slow.namespace, interval=0.1)


def test_an_older_cluster_gets_the_option_with_its_next_key(lab, first):
    nodes = first, *members(lab, first, 2, 3)
    wait_online(first, {node.name for node in nodes})
    for node in nodes:
        assert OPTION in configuration(node)
        node.run(["sed", "-i", "/miss_count_const/d", "/etc/corosync/corosync.conf"])
    first.run(["corosync-cfgtool", "-R"])
    in_force = ["corosync-cmapctl", "-g", "runtime.config.totem.miss_count_const"]
    assert first.run(in_force).stdout.endswith("= 5\n")
    key = read_corosync_key(first)
    first.run(["slipway", "cluster", "remove", "node3"], timeout=600)
    for node in nodes[:2]:
        assert node.run(in_force).stdout.endswith("= 1\n")
        assert read_corosync_key(node) != key
        assert configuration(node) == configuration(first)
    wait_online(first, {"node1", "node2"})
