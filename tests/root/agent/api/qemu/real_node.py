"""A node with real libvirt and QEMU, for the routes of VMs."""

from pathlib import Path

import pytest

from agent.core.process import run
from agent.guest_model.lxc import query as containers
from agent.node import hypervisor
from agent.storage.images import POOL_PATH
from tests.places import TOP
from tests.unit.agent import own_node
from tests.unit.agent.guests.vm.volumes import vms

QEMU, VM = "/nodes/node1/qemu", "/nodes/node1/qemu/7100"
KEY = (
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA+/ a@example.org"
)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    sysfs, folder = tmp_path_factory.mktemp("sysfs"), tmp_path_factory.mktemp("node")
    with own_node.own_network(), vms.open_node(folder), pytest.MonkeyPatch.context() as patch:
        own_node.mount("sysfs", sysfs, "sysfs")
        run(["ip", "link", "add", "vmbr0", "up", "type", "bridge"])
        run(["ip", "link", "set", "lo", "up"])
        patch.setattr(containers, "SYSFS_NET_DIR", sysfs / "class/net")
        # The hook has its own tests, and starts Python several times for each VM.
        vms.HOOK.unlink()
        (POOL_PATH / "cloud-images").mkdir()
        run(["qemu-img", "create", "-q", "-f", "qcow2", POOL_PATH / "cloud-images/a.qcow2", "2M"])
        run(["xorrisofs", "-quiet", "-output", POOL_PATH / "a.iso", TOP / "LICENSE"])
        yield


@pytest.fixture
def client(node, api):
    yield api
    for each in hypervisor.list_vms():
        run(["virsh", "destroy", each.name], check=False)
        run(["virsh", "undefine", "--nvram", each.name], check=False)
    for path in list_volumes():
        path.unlink()


def list_volumes():
    paths = map(Path, vms.list_files())
    return [path for path in paths if path.is_file() and path.suffix != ".iso"]
