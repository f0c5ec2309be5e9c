"""Corosync runs and Pacemaker does not: seen through the real ones, on a node of their own."""

from __future__ import annotations

from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen

from agent.cluster import view
from agent.cluster.pacemaker import corosync_conf
from agent.core.process import run
from image.tryout.wait import wait_until
from tests.unit.agent.own_node import mount, own_folders, own_network

CONFIGURATION = """totem {
    version: 2
    cluster_name: lab
    transport: knet
}
nodelist {
    node {
        ring0_addr: 192.0.2.1
        name: node1
        nodeid: 1
    }
}
quorum {
    provider: corosync_votequorum
}
"""
SECONDS = 300
# Pacemaker starts when a line comes. All are killed with unshare: to end in order it would first
# wait 20 seconds for an election.
BOTH = ("unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c")
BOTH += ("corosync -f & read -r _; pacemakerd",)


def test_whether_pacemaker_leads_anywhere(tmp_path: Path) -> None:
    with own_folders(tmp_path), own_network():
        mount("tmpfs", "/dev/shm", "tmpfs")
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"])
        corosync_conf.PATH.write_text(CONFIGURATION)
        # Nobody knows anything of the others.
        assert not view.is_pacemaker_halted()
        with Popen(BOTH, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL, bufsize=0) as both:
            try:
                wait_until(
                    lambda: view.is_pacemaker_halted() or None, SECONDS, "Corosync", where="node1"
                )
                both.stdin.write(b"\n")
                what = "Pacemaker"
                wait_until(
                    lambda: not view.is_pacemaker_halted() or None, SECONDS, what, where="node1"
                )
            finally:
                both.kill()
