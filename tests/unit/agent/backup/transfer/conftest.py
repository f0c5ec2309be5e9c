"""A node with libvirt and the storage `local`."""

import pytest

from agent.core.process import run
from agent.core.progress import listening
from agent.node import config, hypervisor
from tests.unit.agent.backup.vms import IMAGES, SETTINGS, images
from tests.unit.agent.own_node import libvirt, own_folders


@pytest.fixture(scope="module")
def libvirt_node(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        run(["virsh", "pool-create-as", "local", "dir", "--target", IMAGES])
        yield


@pytest.fixture
def node(libvirt_node):
    yield
    for each in hypervisor.list_domain_definitions():
        run(["virsh", "destroy", each.name], check=False)
        run(["virsh", "undefine", each.name, "--nvram", "--tpm"], check=False)
    for path in images():
        path.unlink()


@pytest.fixture
def messages():
    """The texts of everything that is reported, except progress."""
    texts = []
    with listening(lambda each: each.kind == "progress" or texts.append(each.text)):
        yield texts
