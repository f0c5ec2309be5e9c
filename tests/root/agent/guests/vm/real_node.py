"""A node with real libvirt, for the operations on VMs."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.core.process import run
from agent.guest_model.lxc import query as containers
from agent.node import config, hypervisor
from agent.node.storage import Directory
from tests.places import TOP
from tests.unit.agent import own_node

POOL = Path("/var/lib/libvirt/images")
SMALL = ("--no-kvm", "--memory", "64M", "--disk", "8M", "--boot", "disk")
SETTINGS = f"""fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{POOL}"
[boot]
esps = []
kernel_parameters = []
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    sysfs = tmp_path_factory.mktemp("sysfs")
    with own_node.own_folders(tmp_path_factory.mktemp("node")), own_node.own_network():
        own_node.mount("sysfs", sysfs, "sysfs")
        for bridge in ("vmbr0", "vmbr1"):
            run(["ip", "link", "add", bridge, "up", "type", "bridge"])
        run(["ip", "link", "set", "lo", "up"])
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        own_node.stand_in("slipway", f'cd {TOP} && exec python3 -m agent "$@"')
        hook = Path("/etc/libvirt/hooks/qemu.d/slipway")
        hook.parent.mkdir(parents=True)
        text = (TOP / "config-templates/package" / hook.relative_to("/")).read_text()
        hook.write_text(text.replace("/usr/bin/slipway", f"{own_node.PROGRAMS}/slipway"))
        hook.chmod(0o755)
        with own_node.libvirt(), pytest.MonkeyPatch.context() as patched:
            patched.setattr(containers, "SYSFS_NET_DIR", sysfs / "class/net")
            hypervisor.register_pool("local", Directory(path=POOL))
            yield


@pytest.fixture
def vm(node, capsys):
    """Runs `slipway vm`, checks its exit status, and returns what it has printed."""

    def call(*words, status=0):
        capsys.readouterr()
        seen = main(["vm", *map(str, words)])
        printed = capsys.readouterr()
        assert seen == status, printed
        return printed.out if "--json" in words else printed.out + printed.err

    call.show = lambda name: json.loads(call("show", name, "--json"))
    yield call
    for each in hypervisor.list_vms():
        run(["virsh", "destroy", each.name], check=False)
        run(["virsh", "undefine", each.name, "--nvram", "--tpm"], check=False)
    for path in list_files():
        path.unlink()


def list_files():
    return sorted(path for path in POOL.rglob("*") if path.is_file())
