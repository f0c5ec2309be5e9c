"""A plain Debian 13 installs the built release, is adopted, joins a cluster and runs a container.

The tests follow docs/adopt.md in order, on one host.
"""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest

from agent.core.process import run
from image.serve.paths import OUT
from image.tryout.wait import wait_until
from tests.cluster import guests
from tests.cluster.laboratory import wait_online
from tests.cluster.plain_debian import HOSTNAME, OWN_FILES, install_plain_debian
from tests.cluster.tree import disarm_fencing, template

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
REPOSITORY = "/srv/repository"
ADOPT = ["slipway", "adopt", "--fqdn", "node2.example.org", "--nat", "10.42.0.1/24"]
SSH = {"tcp 22"}


def read_uplink(node):
    links = json.loads(node.run(["ip", "-j", "-4", "address"]).stdout)
    addresses = {x["ifname"]: x["addr_info"] for x in links if x["ifname"].startswith("eth")}
    settings = node.run(["sysctl", "--pattern", "ipv6.conf.eth", "--all"]).stdout
    return addresses, settings, node.run(["ip", "route", "show", "default"]).stdout


def list_open_ports(node):
    """Return the ports that listen on anything but loopback and the guests' bridge."""
    rows = map(str.split, node.run(["ss", "--no-header", "-lntu"]).stdout.splitlines())
    sockets = ((row[0], *row[4].rsplit(":", 1)) for row in rows)
    local = ("127.", "[::1]", "10.42.0.1")
    return {f"{kind} {port}" for kind, address, port in sockets if not address.startswith(local)}


def check_untouched(node, uplink):
    assert read_uplink(node) == uplink
    assert {name: (node.root / name).read_text() for name in OWN_FILES} == OWN_FILES
    assert "/etc/ssh/keys/%u" in node.run(["sshd", "-T", "-C", "user=root"]).stdout


def restart(node):
    node.shut_down()
    # The network namespace outlives the node, but no bridge survives a real reboot.
    run(["ip", "-n", node.namespace, "link", "delete", guests.BRIDGE], check=False)
    node.boot()


@pytest.fixture(scope="module")
def host(lab):
    node = install_plain_debian(lab, 2)
    node.boot()
    node.run(["ip", "route", "add", "default", "via", "10.99.0.254"])
    return node


@pytest.fixture(scope="module")
def uplink(host):
    return read_uplink(host)


@pytest.fixture(scope="module")
def installed(host, uplink):
    """The host with the packages, and every port that was open while apt ran."""
    run(["cp", "--archive", "--reflink=auto", OUT / "repository", host.folder / "repository"])
    (place := host.root / REPOSITORY.lstrip("/")).mkdir()
    run(["mount", "--bind", host.folder / "repository", place])
    restart(host)
    sources = (place / "slipway.sources").read_text().replace("REPOSITORY", f"file:{REPOSITORY}")
    (host.root / "etc/apt/sources.list.d/slipway.sources").write_text(sources)
    host.run(["apt-get", "update", "--error-on=any"])
    # As a unit, apt lacks the capabilities that reach beyond the namespaces.
    unit = ["systemd-run", "--wait", "--pipe", "-E", "DEBIAN_FRONTEND=noninteractive"]
    apt = ["-E", "INITRD=No", "apt-get", "--yes", "--no-install-recommends", "install"]
    log, ports = host.folder / "apt.log", set()
    with host.start([*unit, *apt, "slipway-node"], log) as process:

        def watch():
            ports.update(list_open_ports(host))
            return process.poll() is not None or None

        wait_until(watch, 3600, "apt", where=host.name, interval=5)
    assert process.returncode == 0, log.read_text()[-5000:]
    return ports


def test_the_packages_alone_change_neither_uplink_nor_boot_loader_nor_ports(
    host, uplink, installed
):
    assert installed == SSH
    # Guests need a writable /sys, and their own disk.
    host.shut_down()
    host.guests = True
    guests.add_disk(host)
    host.boot()
    assert list_open_ports(host) == SSH
    check_untouched(host, uplink)
    assert host.run(["systemctl", "is-active", "NetworkManager"], check=False).status != 0
    assert host.run(["dpkg-query", "--status", "shim-signed"], check=False).status != 0


def test_a_dry_run_changes_nothing(host, installed):
    host.run(["hostname", HOSTNAME])
    listing = ["find", "/etc", "-printf", "%p %T@\n"]
    before = host.run(listing).stdout
    shown = host.run([*ADOPT, "--dry-run"])
    assert "/etc/slipway/node.toml" in shown.stdout and "cannot be rolled back" in shown.stderr
    assert host.run(listing).stdout == before
    assert "the host keeps them" not in shown.stderr


def test_an_interrupted_adoption_is_repeated_and_the_node_becomes_ready(host, uplink, installed):
    # A directory in the place of a late file makes the first attempt fail halfway.
    with ExitStack() as stack:
        (obstacle := host.root / "etc/apt/preferences.d/slipway-adopted").mkdir()
        stack.callback(obstacle.rmdir)
        assert host.run(ADOPT, check=False).status == 1
    assert not (host.root / "etc/slipway/node.toml").exists()
    for _ in range(2):
        assert "node2.example.org: ready" in host.run(ADOPT, timeout=1800).stdout
    check_untouched(host, uplink)
    # DHCP answers only on the guests' bridge.
    assert list_open_ports(host) - {"udp 67"} == SSH | {"tcp 9090"}


def test_the_boot_loader_stays_debians(host, installed):
    assert "Debian maintains" in host.run(["slipway", "boot", "sync"]).stdout
    host.run(["/etc/kernel/postinst.d/zz-slipway-boot"])
    refused = host.run(["slipway", "disk", "replace", "missing", "/dev/null"], check=False)
    assert refused.status == 1 and "was adopted" in refused.stderr
    checked = host.run(["slipway", "upgrade", "check", "--from", REPOSITORY], check=False)
    assert "cannot be rolled back: it was adopted" in checked.stdout + checked.stderr
    assert "would remove" not in checked.stdout + checked.stderr


def test_it_joins_a_cluster_and_runs_a_container_after_a_reboot(lab, host, uplink, installed):
    disarm_fencing(host.root)
    host.run(["systemctl", "daemon-reload"])
    first = lab.create(1)
    joined = lab.join(host, lab.token(first, "--node", host.name))
    assert joined.status == 0, joined.stdout + joined.stderr
    run(["unsquashfs", "-quiet", "-no-progress", "-force", "-dest", host.root, template()])
    guests.without_limits(host.root / "usr/lib/slipway/config-templates/agent/container/config.j2")
    restart(host)
    host.run(["slipway", "status", "--wait"], timeout=900)
    wait_online(first, {"node1", "node2"})
    host.run(["slipway", "container", "create", "web", "--template", "debian/13"])
    host.run(["slipway", "guest", "start", "web"])
    wait_until(
        lambda: "10.42.0." in host.run(["lxc-info", "-iH", "web"]).stdout or None,
        300,
        "DHCP",
        where="web",
    )
    wait_until(
        lambda: "web" in first.run(["slipway", "guest", "list", "--cluster"]).stdout or None,
        300,
        "the other member to know the container",
        where=first.name,
    )
    check_untouched(host, uplink)


def test_purging_the_packages_keeps_the_hosts_own_files(host, uplink, installed):
    host.run(["dpkg", "--purge", "slipway-node", "slipway"])
    check_untouched(host, uplink)
    assert "slipway" not in host.run(["dpkg-divert", "--list"]).stdout
