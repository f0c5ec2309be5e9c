"""Guests' data travels encrypted, over the dedicated network, and within the bandwidth limit."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster import nas, replicas
from tests.cluster.capture import capture
from tests.cluster.guests import Shell, blank_host, start_bridge
from tests.cluster.members import running, start_hosts, wait_for_ha, wait_for_owner
from tests.lab import writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MARKER = b"This text is on the guest's disk."
MIB = 1 << 20
SIZE, LIMIT_MIB = 24 * MIB, 2
# Random bytes keep compression from shrinking a transfer.
DATA = b"".join(MARKER + os.urandom(1024 - len(MARKER)) for _ in range(SIZE // 1024))
IMAGE = f"{writers.IMAGES}/db.qcow2"
SETTINGS = """
[transfers.migration]
network = "10.99.7.0/24"
bandwidth-mib = {0}

[transfers.replication]
network = "10.99.7.0/24"
bandwidth-mib = {0}
"""


@pytest.fixture(scope="module")
def members(lab):
    nodes = [blank_host(lab, 1), blank_host(lab, 2), lab.blank(3)]
    for node in nodes:
        node.boot()
    lab.form(nodes, lab.kit((1, 2, 3), ha=True))
    start_hosts(nodes)
    first = nodes[0]
    writers.define_machine(Shell(first), "db")
    (first.root / "root/data").write_bytes(DATA)
    first.run(["qemu-img", "resize", IMAGE, "32M"])
    first.run(["qemu-io", "-c", f"write -s /root/data 4M {SIZE}", IMAGE])
    first.run(["virsh", "start", "db"])
    wait_for_owner(first, "db", first.name)
    return nodes


def find_ends(members):
    """Return the node that has the VM `db`, and the one to which it migrates next."""
    first, second, _ = members
    has_vm = first.run(["virsh", "dominfo", "db"], check=False).status == 0
    source, target = (first, second) if has_vm else (second, first)
    wait_for_owner(source, "db", source.name)
    return source, target


def check_disk(node):
    node.run(["qemu-img", "convert", "--force-share", IMAGE, "/root/arrived"])
    assert (node.root / "root/arrived").read_bytes()[4 * MIB :][:SIZE] == DATA


@pytest.mark.parametrize("state", ["running", "back", "stopped"])
def test_a_local_disk_is_encrypted(members, state):
    source, target = find_ends(members)
    if state == "stopped":
        source.run(["virsh", "destroy", "db"])
    with capture(target, MARKER) as seen:
        done = source.run(["slipway", "migrate", "db", target.name])
    assert seen.markers == 0 and seen.sizes["eth0"] > SIZE and "not encrypted" not in done.stderr
    check_disk(target)
    if state == "stopped":
        target.run(["virsh", "start", "db"])
    assert running(target) == ["db"]


def test_qemus_key_opens_nothing_else(members):
    first, second, _ = members
    key = "/etc/pki/qemu/client-key.pem"
    assert first.run(["runuser", "-u", "nobody", "cat", key], check=False).status
    folder = first.root / "root/pki"
    folder.mkdir()
    first.run(["cp", "/etc/pki/CA/cacert.pem", "/root/pki"])
    connect = ["virsh", "--connect", f"qemu+tls://{second.name}/system?pkipath=/root/pki", "uri"]
    for name in ("clientcert.pem", "clientkey.pem"):
        first.run(["cp", key, f"/root/pki/{name}"])
    first.run(["sh", "-c", "cat /etc/pki/qemu/ca-cert.pem >>/root/pki/cacert.pem"])
    assert first.run(connect, check=False).status
    first.run(["cp", "/etc/pki/libvirt/clientcert.pem", "/root/pki"])
    first.run(["cp", "/etc/pki/libvirt/private/clientkey.pem", "/root/pki"])
    first.run(connect)


def test_a_member_whose_service_is_down_gets_no_clear_text(members):
    source, target = find_ends(members)
    migrate = ["slipway", "migrate", "db", target.name]
    target.run(["systemctl", "stop", "slipway-api.socket", "slipway-api.service"])
    try:
        refused = source.run(migrate, check=False)
        assert refused.status == 1 and "does not respond" in refused.stderr
    finally:
        target.run(["systemctl", "start", "slipway-api.service"])


@pytest.fixture(scope="module")
def dedicated(lab, members):
    """Connect the first two members by a network that is no cluster link, and configure it."""
    first, second, _ = members
    ends = ["eth7", "netns", first.namespace, "type", "veth"]
    run(["ip", "link", "add", *ends, "peer", "eth7", "netns", second.namespace])
    for number, node in enumerate((first, second), 1):
        node.run(["ip", "address", "add", f"10.99.7.{number}/24", "dev", "eth7"])
        node.run(["ip", "link", "set", "eth7", "up"])
        node.run(["ssh-keygen", "-A"])
        node.run(["systemctl", "enable", "--now", "ssh.service"])
    text = first.run(["slipway", "config", "export"]).stdout + SETTINGS.format(LIMIT_MIB)
    (first.root / "root/cluster.toml").write_text(text)
    first.run(["slipway", "config", "apply", "--yes", "/root/cluster.toml"])
    for node in (first, second):

        def is_open(node=node):
            # Other chains list all of the members' addresses, whatever they are used for.
            rules = node.run(["nft", "list chain inet slipway_cluster members"], check=False)
            return ("10.99.7.1" in rules.stdout and "10.99.7.2" in rules.stdout) or None

        wait_until(is_open, 180, "the firewall to accept the network", where=node.name)
    return members


@contextmanager
def expect_transfer(target) -> Iterator[None]:
    """Fail unless the data takes the dedicated network, encrypted and within the limit."""
    with capture(target, MARKER) as seen:
        yield
    print(dict(seen.sizes), f"{seen.measure_rate('eth7') / MIB:.2f} MiB/s")
    assert seen.markers == 0 and seen.sizes["eth7"] > 0.9 * SIZE > seen.sizes["eth0"]
    assert seen.measure_rate("eth7") < 1.5 * LIMIT_MIB * MIB


@pytest.mark.parametrize("state", ["running", "stopped"])
def test_a_vm_takes_the_dedicated_network(dedicated, state):
    source, target = find_ends(dedicated)
    if state == "stopped":
        source.run(["virsh", "destroy", "db"])
    with expect_transfer(target):
        source.run(["slipway", "migrate", "db", target.name])
    check_disk(target)


def test_a_container_takes_the_dedicated_network(dedicated):
    first, second, _ = dedicated
    for node in (first, second):
        start_bridge(node)
    writers.create_container(Shell(first), "mail")
    setting = first.run(["lxc-info", "--name", "mail", "--config", "lxc.rootfs.path"]).stdout
    data = f"{setting[setting.index('/'):].strip()}/data"
    first.run(["cp", "/root/data", data])
    wait_for_owner(first, "mail", first.name)
    with expect_transfer(second):
        first.run(["slipway", "container", "migrate", "mail", second.name], timeout=900)
    assert second.run(["stat", "--format=%s", data]).stdout == f"{SIZE}\n"


def test_replication_takes_the_dedicated_network(dedicated):
    first, second, _ = dedicated
    shutil.copy("/usr/bin/mbuffer", first.root / "usr/bin")
    replicas.replicated_machine("spare", first, second)
    replicas.replicate("spare", first)
    text = DATA.hex()[:SIZE]
    replicas.disk("spare", first).write_text(text)
    with expect_transfer(second):
        first.run(["slipway", "replicate", "run", "spare"])
    assert replicas.disk("spare", second).read_text() == text


def test_pacemaker_takes_the_dedicated_network_or_else_the_first_link(lab, dedicated):
    first, second, third = dedicated
    with nas.shared(writers.make_disk(lab.folder / "web.img"), dedicated):
        writers.define_machine(Shell(first), "web", writers.served(nas.SOCKET))
        first.run(["virsh", "start", "web"])
        wait_for_owner(first, "web", first.name)
        first.run(["slipway", "ha", "add", "web"])
        wait_for_ha(first, "web", first.name)
        with capture(second, b"SeaBIOS") as seen:
            first.run(["pcs", "resource", "move", "vm-web", second.name, "--wait=300"])
        assert seen.sizes["eth7"] > MIB // 4 and seen.markers == 0
        wait_for_owner(second, "web", second.name)
        done = second.run(["slipway", "migrate", "web", third.name])
        assert "node3 has no address in the migration network" in done.stderr
        assert writers.starts([Shell(node) for node in dedicated], "web") == [1]
        status = first.run(["slipway", "config", "status"], check=False).stdout
        assert "no address in the replication network 10.99.7.0/24" in status
        first.run(["slipway", "ha", "remove", "web"])
        third.run(["virsh", "destroy", "web"])
