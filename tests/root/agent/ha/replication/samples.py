"""Inputs and helpers that several modules share."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker import corosync_conf, guard, sbd
from agent.cluster.pacemaker.cib import PREFIX, Cib
from agent.core.template import TEMPLATES
from agent.ha.replication import ssh_keys
from agent.node import config
from tests.places import DATA, TOP
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import PROGRAMS, install, own_folders, stand_in

HERE, THERE = Path("/etc/zfs/node1/tank"), Path("/etc/zfs/node2/tank")
GUARD = Path("/etc/slipway/guard")
READ_CONFIGURATION = "agent.cluster.pacemaker.cib.read_configuration"
EMPTY = """<cib dc-uuid="1">
<configuration><crm_config/><resources/><constraints/></configuration></cib>"""
SETTINGS = """fqdn = "node1.example.org"
[storage]
kind = "zfs"
dataset = "tank"
[boot]
esps = []
kernel_parameters = []
"""
# What all members know of who sends which disks, as Pacemaker writes it.
TOLD = """
<nvpair id="slipway-disks-vm-web-text" name="slipway-disks-vm-web" value="node1:tank/web"/>
"""
# Slipway on the other node, whose ZFS is another: see ssh.
SLIPWAY = f"""#!/usr/bin/python3
import os, sys
sys.path.insert(0, "{TOP}")
from agent.__main__ import main
from agent.core.process import ENVIRONMENT
ENVIRONMENT["ZFS"] = os.environ["ZFS"]
sys.exit(main(sys.argv[1:]))
"""
MACHINE = """<domain type='kvm'><name>web</name><devices><disk type='block' device='disk'>
<source dev='/dev/zvol/tank/web'/><target dev='vda'/></disk></devices></domain>"""


def build_configuration(shared: Memory) -> ElementTree.Element:
    """Return a CIB with these records, and without HA-managed guests."""
    root = ElementTree.fromstring(EMPTY)
    for name, text in shared.texts().items():
        guard.add_property(root[0][0], PREFIX + name, text)
    return root


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Memory]:
    """This is node1 of three; its machine `web` has a disk on ZFS. node3 is off."""
    with own_folders(tmp_path):
        shared = Memory()
        for name in ("texts", "commit", "delete"):
            monkeypatch.setattr(Cib, name, getattr(shared, name))
        monkeypatch.setattr(READ_CONFIGURATION, lambda _known: build_configuration(shared))
        monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(1, quorate=True))
        monkeypatch.setattr(sbd, "read_sbd_state", lambda _: sbd.SbdState(True, True, 10, 30))
        install("crm_mon", "ssh", "systemctl", "zfs", "zpool")
        # syncoid looks for a process that writes to the same dataset: those of other tests do.
        stand_in("ps", "")
        corosync = corosync_conf.PATH
        kept = corosync_conf.KEPT / f"{hashlib.sha256(b'three nodes').hexdigest()}.json"
        files = {
            corosync: "three nodes",
            kept: (DATA / "cluster/config.json").read_text(),
            config.PATH: SETTINGS,
            Path("/etc/slipway/crm_mon.xml"): (DATA / "cluster/crm_mon.xml").read_text(),
            GUARD: (TEMPLATES / f"package{ssh_keys.FORCED_COMMAND}").read_text(),
            Path("/var/lib/pacemaker/cib/cib.xml"): TOLD,
            PROGRAMS / "slipway": SLIPWAY,
            Path("/etc/libvirt/qemu/web.xml"): MACHINE,
            ssh_keys.HOST_KEY: "ssh-ed25519 AAAAhost root@node1\n",
            HERE / "web/data": "first",
        }
        for path, text in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        (PROGRAMS / "slipway").chmod(0o755)
        shared.replace("guest-vm-web__1", "node1:" + "1" * 64)
        yield shared
