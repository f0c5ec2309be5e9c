"""Debian's lxcbr0 is created only on a node where a guest uses it."""

from __future__ import annotations

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES

PACKAGE = TEMPLATES / "package"
SCRIPT = "/usr/lib/slipway/lxc-bridge-is-used"
CONTAINER = "lxc.net.0.type = veth\nlxc.net.0.link = {}\n"
VM = "<interface type='bridge'>\n  <source bridge='{}'/>\n</interface>\n"
FRESH = {
    "etc/default/lxc-net": 'USE_LXC_BRIDGE="true"\n',
    "etc/lxc/default.conf": CONTAINER.format("lxcbr0"),
    "etc/lxc/lxc-usernet": "# USERNAME veth lxcbr0 10\n",
    "etc/libvirt/qemu/networks/default.xml": "<bridge name='virbr0'/>",
}


@pytest.mark.parametrize(
    ("files", "used"),
    [
        ({}, False),
        ({"var/lib/lxc/web/config": CONTAINER.format("vmbr0")}, False),
        ({"var/lib/lxc/web/config": CONTAINER.format("lxcbr01")}, False),
        ({"var/lib/lxc/web/config": "# lxc.net.0.link = lxcbr0\n"}, False),
        ({"etc/libvirt/qemu/db.xml": "<title>was on lxcbr0</title>" + VM.format("vmbr0")}, False),
        ({"var/lib/lxc/my web/config": CONTAINER.format("lxcbr0")}, True),
        ({"var/lib/lxc/web/config": "lxc.net.1.link=lxcbr0"}, True),
        ({"etc/libvirt/qemu/db.xml": VM.format("lxcbr0")}, True),
        ({"etc/libvirt/qemu/networks/nat.xml": '<bridge name="lxcbr0"/>'}, True),
        ({"var/lib/slipway/definitions/vm-db.xml": VM.format("lxcbr0")}, True),
        ({"var/lib/slipway/definitions/container-web.conf": CONTAINER.format("lxcbr0")}, True),
        ({"etc/lxc/lxc-usernet": "ada veth lxcbr0 10\n"}, True),
        ({"sys/class/net/lxcbr0/brif/vnet0": ""}, True),
        (
            {"etc/default/lxc-net": "LXC_BRIDGE=nat", "etc/libvirt/qemu/a.xml": VM.format("nat")},
            True,
        ),
    ],
)
def test_the_bridge_is_needed_only_by_its_guests(tmp_path, files, used):
    for name, text in (FRESH | files).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert run([f"{PACKAGE}{SCRIPT}", tmp_path], check=False).status == (0 if used else 1)


def test_the_package_makes_it_the_condition_of_lxc_net():
    drop_in = PACKAGE / "usr/lib/systemd/system/lxc-net.service.d/slipway.conf"
    assert f"ExecCondition={SCRIPT}" in drop_in.read_text().splitlines()
