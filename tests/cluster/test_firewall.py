"""A VM and a container keep their rules wherever they run, and a lockout is reverted.

The guests' rules are stateless, because this host's kernel may lack nf_conntrack_bridge.
"""

from __future__ import annotations

import shlex

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.guests import ADDRESS, Shell, blank_host, start_bridge
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import wait_online
from tests.cluster.members import (
    NAS,
    define,
    domain,
    paused,
    read_json,
    running,
    start_hosts,
    wait_for_ha,
    wait_for_owner,
)
from tests.lab.containers import TEMPLATE
from tests.lab.guests import FOLDER, Guests
from tests.lab.tiny_guest import pack_initrd

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

VM, CONTAINER = "10.0.2.10", "10.0.2.11"
INIT = (
    "export PATH=/usr/lib/klibc/bin; mount -t sysfs sysfs /sys; "
    "for module in /modules/*.ko; do insmod $module; done; "
    f"ipconfig -c none {VM}::::web:eth0:none; sleep 9999"
)
BOOT = f"""<kernel>{FOLDER}/kernel</kernel><initrd>{FOLDER}/initrd</initrd>
<cmdline>quiet rdinit=/bin/sh -- -c "{INIT}"</cmdline>"""
NIC = "<interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface>"
DECLARED = 'kind = "nfs"\nserver = "nas.example.org"\nexport = "/guests"\n'
COMMENT = """"; flush ruleset # <a b='c'>&amp; \\ ]]"""


def slipway(node, *lines):
    for line in lines:
        node.run(["slipway", *shlex.split(line)], timeout=600)


def wait_for(condition, what):
    wait_until(lambda: condition() or None, 240, what, where="the cluster", interval=0.5)


def format_probe(address, port):
    return ["timeout", "2", "bash", "-c", f": </dev/tcp/{address}/{port}"]


def answers(node, address, port, container=""):
    """Return whether a host accepts or refuses a connection, as opposed to dropping it."""
    inside = ["lxc-attach", "--name", container, "--"] if container else []
    result = node.run([*inside, *format_probe(address, port)], check=False)
    return result.status == 0 or "Connection refused" in result.stderr


def check_vm(node):
    wait_for(lambda: answers(node, VM, 80), "the VM to answer")
    assert not answers(node, VM, 81) and not answers(node, VM, 5432)


def check_both(node, container):
    check_vm(node)
    wait_for(lambda: answers(node, VM, 5432, container), "the container to reach the VM")
    assert answers(node, CONTAINER, 80) and not answers(node, CONTAINER, 81)
    assert not answers(node, VM, 81, container) and not answers(node, ADDRESS, 81, container)


@pytest.fixture(scope="module")
def members(lab, tmp_path_factory):
    """Both guests run on the first member before the firewall is enabled."""
    nas = lab.folder / "nas"
    nas.mkdir()
    made = [blank_host(lab, number) for number in (1, 2, 3)]
    for node in made:
        (node.root / NAS.lstrip("/")).mkdir(parents=True)
        run(["mount", "--bind", nas, node.root / NAS.lstrip("/")])
        (node.root / "etc/slipway/storages").mkdir(exist_ok=True)
        (node.root / "etc/slipway/storages/nas.toml").write_text(DECLARED)
        node.boot()
    lab.form(made, kit := lab.kit(lab.nodes, ha=True))
    start_hosts(made)
    # Closing the kit replaces Corosync's key, and holds the lock of the membership.
    wait_until_kit_is_closed(made, kit)
    wait_online(made[0], {node.name for node in made})
    first = made[0]
    initrd = pack_initrd(first.root, tmp_path_factory.mktemp("guest"))
    for node in made:
        start_bridge(node)
        Guests(Shell(node)).prepare(initrd)
        node.run(["ssh-keygen", "-A"])
        node.run(["systemctl", "enable", "--now", "lxc.service", "ssh.service"])
    define(first, domain("web", NIC, boot=BOOT, mebibytes=192))
    wait_for_owner(first, "web", first.name)
    slipway(
        first,
        "vm start web",
        f"container create app --template {TEMPLATE} --storage nas --disk 600M "
        f"--ip {CONTAINER}/24 --node node1 --start",
    )
    wait_for(lambda: answers(first, VM, 81, "app"), "the container to reach the VM")
    slipway(
        made[2],
        f"firewall address-set app {CONTAINER} --comment {shlex.quote(COMMENT)}",
        "firewall rule add accept --group web --protocol tcp --ports 80",
        "firewall guest web --no-stateful",
        "firewall guest app --no-stateful --addresses @app",
        "firewall rule add --use-group web --guest web",
        "firewall rule add --use-group web --guest app",
        "firewall rule add accept --guest web --protocol tcp --ports 5432 --source @app",
    )
    assert answers(first, VM, 81)
    slipway(made[2], "firewall enable", "firewall confirm")
    wait_for(lambda: not answers(first, VM, 81) and not answers(first, CONTAINER, 81), "the rules")
    return made


def test_running_guests_are_filtered(members):
    first = members[0]
    check_both(first, "app")
    assert (
        read_json(first, "firewall", "show")["settings"]["address_set"]["app"]["comment"] == COMMENT
    )
    inside = ["lxc-attach", "--name", "app", "--", "ip"]
    route = ["route", "replace", f"{VM}/32", "dev", "eth0", "src"]
    first.run([*inside, "address", "add", "10.0.2.12/24", "dev", "eth0"])
    first.run([*inside, *route, "10.0.2.12"])
    assert not answers(first, VM, 80, "app")
    first.run([*inside, *route, CONTAINER])
    assert answers(first, VM, 80, "app")


def test_rules_follow_a_rename_and_a_migration(members):
    first, second, _ = members
    slipway(first, "container stop app", "container rename app new", "container start new")
    check_both(first, "new")
    # Only the hooks can then filter the arriving guests.
    with paused(second, "firewall"):
        slipway(first, "migrate web node2", "container migrate new node2")
        assert running(second) == ["new", "web"]
        check_both(second, "new")
    slipway(second, "container stop new")


def test_a_hot_plugged_nic_is_filtered(members):
    second = members[1]
    slipway(second, "vm stop web --force", "vm rename web www", "vm rename www web", "vm start web")
    check_vm(second)
    second.run(["virsh", "attach-interface", "web", "bridge", "vmbr0", "--model=virtio", "--live"])
    listing = ["nft", "list", "table", "bridge", "slipway_guests"]
    wait_for(lambda: '"web net1"' in second.run(listing).stdout, "the new NIC's rules")


def test_a_lockout_through_config_apply_is_reverted(members):
    first, second, third = members

    def reaches(node):
        probe = format_probe(node.addresses[0], 22)
        return run(["ip", "netns", "exec", first.lab + "-admin", *probe], check=False).status == 0

    first.switch.plug(first.lab + "-admin", 99)
    try:
        before = first.run(["slipway", "config", "export"]).stdout
        lockout = f'{before}\n[[firewall.rule]]\naction = "drop"\n'
        (first.root / "root/lockout.toml").write_text(lockout)
        assert reaches(third)
        slipway(first, "config apply --yes /root/lockout.toml")
        wait_for(lambda: not reaches(third), "the lockout")
        assert not reaches(first) and answers(second, third.addresses[0], 22)
        slipway(third, "vm show web")
        wait_for(lambda: all(map(reaches, members)), "the rollback")
        assert read_json(third, "firewall", "show")["settings"]["rule"] == []
    finally:
        first.switch.unplug(first.lab + "-admin", 99)


def test_rules_follow_a_failover_and_survive_a_reboot(members):
    first, second, third = members
    slipway(second, "ha add web")
    wait_for_ha(first, "web", second.name)
    second.power_off()
    wait_for(lambda: "web" in running(first) + running(third), "the failover")
    check_vm(first if "web" in running(first) else third)
    second.boot()
    assert second.run(["systemctl", "is-active", "slipway-firewall-node.service"]).status == 0
    assert "policy drop" in second.run(["nft", "list", "table", "inet", "slipway_node"]).stdout
    wait_online(first, {node.name for node in members}, 240)
