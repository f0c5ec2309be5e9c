"""A stopped VM migrates with its local volumes, between two real libvirt daemons."""

import subprocess
import sys
from pathlib import Path
from xml.etree.ElementTree import Element

import pytest

from agent.cluster.network import libvirt
from agent.cluster.pacemaker.crm_mon import NodeState
from agent.core.process import run
from agent.guests.vm.migration import allocation, executor, offline, plan, query
from agent.node import hypervisor
from agent.ownership.keys import OwnershipClaim
from agent.storage.images import POOL_PATH
from agent.storage.volumes.operations import FlushedVolume
from tests.places import TOP
from tests.unit.agent.guests.vm.volumes import vms
from tests.unit.agent.guests.vm.volumes.vms import list_files, make, read, write

NODES = {name: NodeState(name, True, False, False, False) for name in ("node1", "node2")}
SERVE = """import json, pathlib, sys
from agent.core.operation import load_operations
from tests.unit.agent.guests.vm.volumes.vms import open_node
with open_node(pathlib.Path(sys.argv[1]), "node2"):
    print(flush=True)
    for line in sys.stdin:
        name, values = line.split(maxsplit=1)
        operation = load_operations()[name]
        result = operation(operation.parse_request(json.loads(values)))
        print(result.model_dump_json() if result else "", flush=True)
"""


@pytest.fixture(scope="module")
def second(tmp_path_factory):
    argv = [sys.executable, "-c", SERVE, tmp_path_factory.mktemp("node2")]
    pipe = subprocess.PIPE
    with subprocess.Popen(argv, cwd=TOP, stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdout.readline() == "\n"
        yield process


@pytest.fixture(scope="module")
def node(second, tmp_path_factory):
    with vms.open_node(tmp_path_factory.mktemp("node")):
        yield


@pytest.fixture
def there(second, vm, monkeypatch):
    """Replaces the cluster, and returns the URI and the root directory of node2."""
    root = Path(f"/proc/{second.pid}/root")
    uri = f"qemu+unix:///system?socket={root}/run/libvirt/libvirt-sock"

    def call(operation, request, _node):
        print(operation.name, request.model_dump_json(), file=second.stdin, flush=True)
        answer = second.stdout.readline().strip()
        return answer and FlushedVolume.model_validate_json(answer)

    for module in (allocation, libvirt, offline, plan):
        monkeypatch.setattr(module, "member_uri", lambda _node: uri)
    members = plan.MigrationMembers("node1", frozenset(NODES), NODES)
    claim = OwnershipClaim("node1", ("1" * 64,))
    for module in (allocation, offline):
        monkeypatch.setattr(module, "router", type("Router", (), {"call": staticmethod(call)}))
    monkeypatch.setattr(executor, "read_migration_members", lambda *_: members)
    monkeypatch.setattr(query.ha, "find_guest_claim", lambda name, _: (f"vm-{name}", claim))
    monkeypatch.setattr("agent.cluster.pacemaker.cib.read_configuration", lambda _: Element("cib"))
    monkeypatch.setattr(plan, "transfer_claim", lambda *_words: None)
    return uri, root


def test_snapshots_and_detached_disks_move_too(vm, there):
    uri, root = there
    make("db", start=True)
    vm("snapshot db one")
    write("db", 2)
    assert "moves only while it is stopped" in vm("migrate db node2", 1)
    run(["virsh", "destroy", "db"])
    vm("disk add db 64M")
    vm("disk detach db vdb")
    before = {name: Path(name).read_bytes() for name in list_files()}
    assert "vol-upload" in vm("migrate db node2 --dry-run")
    vm("migrate db node2")
    assert len(before) == 3 and list_files() == [] and hypervisor.read_definition("db") is None
    assert {name: Path(f"{root}{name}").read_bytes() for name in before} == before
    assert "urn:slipway:volumes" in hypervisor.read_definition("db", uri)


def test_a_vm_that_has_run_during_the_copy_stays(vm, there, monkeypatch):
    uri, root = there
    make()
    flush = offline._flush

    def flush_and_run(*arguments):
        flush(*arguments)
        run(["virsh", "start", "--paused", "web"])
        run(["virsh", "destroy", "web"])

    monkeypatch.setattr(offline, "_flush", flush_and_run)
    assert "web has started during its migration" in vm("migrate web node2", 1)
    assert read("web") == 1 and hypervisor.read_definition("web", uri) is None
    assert not Path(f"{root}{POOL_PATH}/web.qcow2").exists()
