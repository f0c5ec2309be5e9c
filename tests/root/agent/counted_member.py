"""A cluster of one member with real libvirt and a CIB in a file, which counts a command's cost."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import libvirt
import pytest

from agent.__main__ import main
from agent.cluster.pacemaker import cib, corosync_conf
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import process
from agent.core.files import write_atomically
from agent.core.library_call import LibraryCall
from agent.guest_model.lxc import query
from agent.node import hypervisor
from agent.node.systemd import Systemd
from tests.unit.agent import own_node

CIB = """<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="1" num_updates="1"
admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/>
<nodes><node id="1" uname="node1"/></nodes><resources/><constraints/></configuration>
<status/></cib>"""
STATUS = """<pacemaker-result><summary><current_dc present="true" name="node1" id="1"
with_quorum="true"/></summary><nodes><node name="node1" id="1" online="true" standby="false"
maintenance="false" pending="false" unclean="false" shutdown="false" expected_up="true" is_dc="true"
resources_running="0" type="member"/></nodes><resources/></pacemaker-result>"""
COROSYNC = """totem {
    version: 2
    cluster_name: costs
    transport: knet
}
nodelist {
    node {
        ring0_addr: 127.0.0.1
        name: node1
        nodeid: 1
    }
}
quorum {
    provider: corosync_votequorum
}
"""
NODE = {"name": "node1", "nodeid": "1", "addrs": [{"addr": "127.0.0.1", "link": "0"}]}
# The programs that need a daemon other than libvirt's.
STAND_INS = {
    "corosync-quorumtool": 'echo "Ring ID:          1.5"; echo "   1  1 node1"',
    "pcs": f"echo '{json.dumps({'cluster_name': 'costs', 'nodes': [NODE]})}'",
    "crm_mon": f"echo '{STATUS}'",
    "crm_node": "echo node1",
    "crmadmin": "echo S_IDLE",
    **dict.fromkeys(("systemctl", "attrd_updater", "corosync-cfgtool", "corosync-cmapctl"), ""),
}


class Cost(NamedTuple):
    """The programs include the CIB's reads and writes. The connections are those to libvirt."""

    programs: int
    reads: int = 0
    writes: int = 0
    connections: int = 0


class CountedMember:
    """Runs commands in this process, and records what they start."""

    def __init__(self) -> None:
        self.programs: list[tuple[str, ...]] = []
        self.connections = 0

    def run(self, line: str) -> Cost:
        """Run a command of `slipway`, which must succeed."""
        self.programs, self.connections = [], 0
        execute = process.execute

        def count_program(call):
            if not isinstance(call.argv, LibraryCall):
                self.programs.append(call.argv)
            return execute(call)

        # The executor is restored after each test, so a fixture of the module cannot replace it.
        with pytest.MonkeyPatch.context() as patched:
            patched.setattr(process, "execute", count_program)
            assert main(shlex.split(line)) == 0, line
        reads, writes = (sum(map(test, self.programs)) for test in (_is_read, _is_write))
        return Cost(len(self.programs), reads, writes, self.connections)

    def check(self, line: str, limit: Cost) -> None:
        """Run a command, and fail with the list of its programs if it exceeds a limit."""
        cost = self.run(line)
        listed = "\n".join(f"  {shlex.join(argv)[:150]}" for argv in self.programs)
        is_within = all(spent <= allowed for spent, allowed in zip(cost, limit))
        assert is_within, f"slipway {line}: {cost} exceeds {limit}\n{listed}"


def _is_read(argv: tuple[str, ...]) -> bool:
    return argv[0] == "crm_mon" or (argv[0] == "cibadmin" and "--query" in argv)


def _is_write(argv: tuple[str, ...]) -> bool:
    return argv[0] in ("cibadmin", "crm_resource", "crm_attribute") and not _is_read(argv)


@contextmanager
def counted_member(folder: Path) -> Iterator[CountedMember]:
    """folder: an empty one. The member has the storage `local` and the bridge vmbr0."""
    member, connect = CountedMember(), libvirt.open

    def count_connection(uri):
        member.connections += 1
        return connect(uri)

    with (
        own_node.own_folders(folder),
        own_node.own_network(),
        own_node.libvirt(),
        pytest.MonkeyPatch.context() as patched,
    ):
        patched.setitem(process.ENVIRONMENT, "CIB_file", str(_join_cluster()))
        inactive = SimpleNamespace(active_state="inactive")
        patched.setattr(Systemd, "units", lambda _self, names: [inactive for _ in names])
        patched.setattr(Systemd, "enabled", lambda *_: False)
        patched.setattr(Systemd, "is_active", lambda *_: False)
        patched.setattr(query, "list_bridges", lambda: ["vmbr0"])
        with hypervisor.connect(hypervisor.SYSTEM_URI) as connection:
            path = "<target><path>/var/lib/libvirt/images</path></target>"
            pool = f"<pool type='dir'><name>local</name>{path}</pool>"
            connection.storagePoolDefineXML(pool).create()
        patched.setattr(libvirt, "open", count_connection)
        yield member


def _join_cluster() -> Path:
    """Return the CIB's file. Pacemaker's saved copy is a link to it, and so is always current."""
    for name, script in STAND_INS.items():
        own_node.stand_in(name, script)
    corosync_conf.PATH.write_text(COROSYNC)
    corosync_conf.PATH.with_name("authkey").write_bytes(os.urandom(256))
    write_atomically(ClusterStateDir().member, "")
    live = Path("/var/lib/live-cib.xml")
    live.write_text(CIB)
    cib.SAVED.parent.mkdir(parents=True, exist_ok=True)
    cib.SAVED.hardlink_to(live)
    return live
