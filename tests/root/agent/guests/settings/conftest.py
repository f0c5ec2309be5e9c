"""One node with real libvirt and real LXC."""

import shutil

import pytest

from agent.__main__ import main
from agent.backup import schedule
from agent.core.process import run
from agent.guest_model.lxc import query
from agent.guests.numbers import local
from agent.node import hypervisor
from agent.node.storage import Directory
from agent.storage.images import POOL_PATH
from tests.root.agent.guests.container.real_node import omit_host_features, real_node
from tests.unit.agent.access.conftest import accounts, create_pool, grant  # noqa: F401
from tests.unit.agent.api.conftest import api  # noqa: F401
from tests.unit.agent.own_node import libvirt


@pytest.fixture(scope="module")
def _node(tmp_path_factory):
    with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")), libvirt():
        hypervisor.register_pool("local", Directory(path=POOL_PATH))
        yield


@pytest.fixture
def node(_node, accounts, monkeypatch):  # noqa: F811
    """ann administers the pool shop."""
    omit_host_features(monkeypatch)
    create_pool("shop")
    grant("administrator", users=["ann"], pool="shop")
    yield
    for each in hypervisor.list_vms():
        run(["virsh", "destroy", each.name], check=False)
        run(["virsh", "undefine", "--nvram", each.name])
    for name in query.list_containers():
        run(["lxc-stop", "--kill", "--name", name], check=False)
        assert main(["container", "delete", name]) == 0
    for path in (*POOL_PATH.glob("*.qcow2"), *schedule.UNIT_DIR.glob("slipway-backup-*")):
        path.unlink()
    for folder in (POOL_PATH / "backup", local.STORE.folder):
        shutil.rmtree(folder, ignore_errors=True)
