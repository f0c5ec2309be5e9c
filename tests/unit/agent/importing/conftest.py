"""A node with libvirt, a storage and two bridges."""

import pytest

from agent.core.process import run
from agent.guest_model.lxc import query
from agent.node import config, hypervisor
from agent.node.storage import Directory
from tests.unit.agent.own_node import libvirt, own_folders, own_network

SETTINGS = """fqdn = "node1.example.org"
storage = {{kind = "directory", path = "{}"}}
boot = {{esps = [], kernel_parameters = []}}
"""


@pytest.fixture(scope="module")
def storage(tmp_path_factory):
    """The directory of the storage `local`."""
    folder, devices = tmp_path_factory.mktemp("local"), tmp_path_factory.mktemp("devices")
    with (
        own_folders(tmp_path_factory.mktemp("node")),
        own_network(),
        pytest.MonkeyPatch.context() as patch,
    ):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS.format(folder))
        for bridge in ("vmbr0", "vmbr1"):
            run(["ip", "link", "add", bridge, "type", "bridge"])
            (devices / bridge / "bridge").mkdir(parents=True)
        patch.setattr(query, "SYSFS_NET_DIR", devices)
        with libvirt():
            hypervisor.register_pool("local", Directory(path=folder))
            yield folder


@pytest.fixture
def node(storage):
    """The same, without the VMs and volumes of earlier tests."""
    yield storage
    for vm in hypervisor.list_domain_definitions():
        if vm.active:
            run(["virsh", "destroy", vm.name])
        run(["virsh", "undefine", vm.name, "--nvram", "--tpm"])
    for path in storage.iterdir():
        path.unlink()
