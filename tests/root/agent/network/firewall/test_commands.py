"""`slipway firewall` on a standalone node, with the real nft and the real hooks."""

import json
import shlex
import subprocess
import time
from ipaddress import ip_network
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.cluster.network import firewall as cluster_firewall
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import node as configuration
from agent.configuration import read_section
from agent.configuration.operations import HistoryRequest, list_history
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.guests.settings import events
from agent.network.firewall import enforcement, operations, query
from agent.network.firewall.confirmation import could_lock_out
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.section import SECTION
from agent.ownership.identity import GuestId
from tests.firewall_wire import VM, wire
from tests.unit.agent.own_node import own_folders, stand_in


@pytest.fixture
def stations(tmp_path):
    with own_folders(tmp_path), wire(2) as made:
        stand_in("systemctl", "")
        stand_in("lxc-ls", "")
        yield made


def firewall(*lines):
    for line in lines:
        assert main(["firewall", *shlex.split(line)]) == 0, line


def list_tables():
    return run(["nft", "list", "tables"]).stdout.splitlines()


def start_vm(station, **more):
    xml = VM.format(mac=station.mac, port=station.port)
    operations.filter_vm(operations.FilterVmRequest(xml=xml, **more))


def test_nothing_changes_until_the_firewall_is_enabled(stations, capsys):
    firewall("rule add drop", "rule add drop --guest web", "enable --dry-run", "sync")
    assert "there is no guest web yet" in capsys.readouterr().err
    assert list_tables() == [] and not enforcement.FOLDER.exists()
    firewall("enable", "confirm")
    assert list_tables() and enforcement.GUEST_NAMES.read_text() == "web\n"
    firewall("disable")
    assert list_tables() == [] and list(enforcement.FOLDER.iterdir()) == []


@pytest.mark.parametrize("level", ["guest", "pool"])
def test_the_first_accepting_rule_warns_that_the_rest_is_dropped(stations, capsys, level):
    add = f"rule add accept --protocol tcp --ports 80 --{level}"
    for line in (f"{add} web --dry-run", f"{add} web"):
        firewall(line)
        assert f"slipway firewall {level} web --policy-in accept" in capsys.readouterr().err
    firewall(f"{add} web", f"{level} db --policy-in accept", f"{add} db")
    firewall(f"{level} mail --policy-in drop", f"{add} mail")
    assert "--policy-in" not in capsys.readouterr().err


def test_a_lockout_is_reverted_unless_it_is_confirmed(stations, capsys, monkeypatch):
    node, admin, _ = stations
    firewall("enable", "confirm", "set --management 198.51.100.0/24")
    assert "reverted in 60 seconds" in capsys.readouterr().err
    assert admin.is_blocked(node, 22)
    later = time.time() + 61
    monkeypatch.setattr(time, "time", lambda: later)
    configuration.apply_section(SECTION)
    admin.connect(node, 22)
    assert main(["firewall", "confirm"]) == 1
    firewall("set --management 198.51.100.0/24", "confirm")
    later += 61
    configuration.apply_section(SECTION)
    assert admin.is_blocked(node, 22)
    # This is what the next boot loads.
    run(["nft", "flush", "ruleset"])
    run(["nft", "--file", enforcement.BOOT_RULES])
    assert admin.is_blocked(node, 22)


def test_replacing_a_rule_keeps_its_place_and_needs_confirmation(stations, capsys):
    firewall("rule add accept --protocol tcp --ports 80", "rule add drop", "enable", "confirm")
    web, drop = read_section(SECTION).rule
    capsys.readouterr()
    firewall("rule replace 1 accept --protocol tcp --ports 80 --disabled")
    assert "reverted in 60 seconds" in capsys.readouterr().err
    assert read_section(SECTION).rule == (web.model_copy(update={"enabled": False}), drop)
    firewall("confirm", "rule replace 1 accept --protocol tcp --ports 80 --position 2")
    assert read_section(SECTION).rule == (drop, web)
    with pytest.raises(SlipwayError, match="has changed meanwhile"):
        operations.remove_firewall_rule(operations.RemoveRuleRequest(number=1, expected=web))
    assert read_section(SECTION).rule == (drop, web)


def test_enabling_is_reverted_although_the_disk_was_full(stations, monkeypatch):
    def fail(*_):
        raise OSError("No space left on device")

    monkeypatch.setattr(enforcement, "write_atomically", fail)
    with pytest.raises(OSError):
        enforcement.apply_firewall(FirewallConfig(enabled=True), "node1")
    assert list_tables()
    enforcement.apply_firewall(FirewallConfig(), "node1")
    assert list_tables() == []


def test_ssh_is_open_to_every_address_in_the_clusters_table(stations, monkeypatch):
    node, member, other = stations
    conf = SimpleNamespace(nodes=[SimpleNamespace(addresses=["198.51.100.1"])])
    monkeypatch.setattr(enforcement, "read_corosync_conf", lambda: conf)
    firewall("set --management ''", "enable", "confirm")
    assert member.is_blocked(node, 22) and member.is_blocked(node, 2224)
    links = [cluster_firewall.ClusterLink(node.address(), (member.address(),))]
    cluster_firewall.write_rules([ip_network("192.0.2.0/24")], links=links)
    firewall("sync")
    for port in (22, 2224):
        member.connect(node, port)
    assert other.is_blocked(node, 22)


ACCEPT, DROP = ({"action": x, "protocol": "tcp", "ports": [2222]} for x in ("accept", "drop"))
NETWORK = {"addresses": ["192.0.2.0/24"]}


@pytest.mark.parametrize(
    ("old", "new", "is_risky"),
    [
        ({"enabled": False}, {}, True),
        ({}, {"enabled": False}, False),
        ({}, {"rule": [ACCEPT]}, False),
        ({"rule": [ACCEPT]}, {}, True),
        ({}, {"rule": [DROP]}, True),
        ({"rule": [DROP]}, {}, False),
        ({"rule": [DROP]}, {"rule": [ACCEPT, DROP]}, False),
        ({"rule": [ACCEPT, DROP]}, {"rule": [DROP, ACCEPT]}, True),
        ({"rule": [DROP]}, {"rule": [DROP | {"comment": "new", "log": True}]}, False),
        ({}, {"policy": "accept"}, False),
        ({"node": {"node2": {"policy": "accept"}}}, {}, True),
        ({}, {"guest": {"web": {}}, "group": {"web": {"rule": [DROP]}}}, False),
        ({"management": ["192.0.2.1"]}, {"management": ["192.0.2.1", "192.0.2.2"]}, False),
        ({}, {"management": []}, True),
        (
            {"management": ["@a"], "address-set": {"a": NETWORK}},
            {"management": ["@a"], "address-set": {"a": {}}},
            True,
        ),
    ],
)
def test_only_a_change_that_refuses_more_needs_confirmation(old, new, is_risky):
    configs = (FirewallConfig.model_validate({"enabled": True, **x}) for x in (old, new))
    assert could_lock_out(*configs) == is_risky


def test_a_vms_rules_change_while_it_runs(stations):
    node, guest, _ = stations
    firewall("guest web --no-stateful", "enable", "confirm")
    start_vm(guest)
    firewall("rule add drop --guest web --direction out --protocol tcp --ports 25")
    node.connect(guest, 82)
    firewall("rule add accept --guest web --protocol tcp --ports 80")
    node.connect(guest, 80)
    assert node.is_blocked(guest, 83)
    firewall("rule add drop --guest web --position 1")
    assert node.is_blocked(guest, 80)
    firewall("delete --guest web")
    node.connect(guest, 81)
    assert list_tables() == ["table inet slipway_node"]


def test_the_end_of_a_migration_is_recorded(stations, monkeypatch):
    firewall("guest web --no-stateful", "enable", "confirm")
    start_vm(stations[1], arriving=True)
    firewall("sync")
    assert json.loads(enforcement.PORTS.read_text())[0]["arriving"]
    monkeypatch.setattr(query, "find_vm_ports", lambda _, found: found.running_vms.add("web"))
    firewall("sync")
    (port,) = json.loads(enforcement.PORTS.read_text())
    assert not port["arriving"] and port["arrived"]


def test_a_vm_that_cannot_be_filtered_does_not_start(stations):
    firewall("guest web --no-stateful", "enable", "confirm")
    run(["ip", "link", "set", stations[1].port, "nomaster"])
    with pytest.raises(SlipwayError, match="net0 of the guest web, because it is not connected"):
        start_vm(stations[1])


def test_a_running_container_is_held_to_its_configured_mac_address(stations):
    node, guest, other = stations
    Path("/var/lib/lxc/web").mkdir(parents=True)
    config = f"lxc.net.0.type = veth\nlxc.net.0.hwaddr = {guest.mac}\n"
    Path("/var/lib/lxc/web/config").write_text(config)
    with guest.inside():
        run(["ip", "link", "set", "eth0", "address", "52:54:00:00:00:99"])
        init = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
    with init:
        stand_in("lxc-ls", "echo web")
        stand_in("lxc-info", f"echo {init.pid}")
        firewall("guest web --no-stateful --policy-in drop", "enable", "confirm")
    assert guest.is_blocked(other, 80)
    with guest.inside():
        run(["ip", "link", "set", "eth0", "address", guest.mac])
    guest.connect(other, 80)
    assert node.is_blocked(guest, 80)
    node.connect(other, 80)


def test_the_hooks_refuse_only_filtered_guests(stations):
    firewall("guest 'w.b' --no-stateful", "enable", "confirm")
    statuses = {}
    for path, arguments in (
        ("etc/libvirt/hooks/qemu.d/slipway", ["start", "begin"]),
        ("usr/lib/slipway/lxc-firewall-hook", []),
    ):
        script = (TEMPLATES / "package" / path).read_text().replace("/usr/bin/slipway", "false")
        for name in ("w.b", "web", "w"):
            argv, env = ["sh", "-c", script, "hook", name, *arguments], {"LXC_NAME": name}
            statuses.setdefault(name, []).append(run(argv, env=env, input="", check=False).status)
    assert statuses == {"w.b": [1, 1], "web": [0, 0], "w": [0, 0]}


def test_rules_follow_a_rename(stations):
    firewall("rule add accept --guest old", "guest taken")
    with pytest.raises(SlipwayError, match="has other firewall rules"):
        with events.renaming(GuestId("vm-old"), "taken", ClusterSnapshot()):
            pytest.fail("the guest was renamed")
    rules = read_section(SECTION).guest["old"]
    with events.renaming(GuestId("vm-old"), "new", ClusterSnapshot()):
        assert read_section(SECTION).guest["new"] == read_section(SECTION).guest["old"] == rules
    assert read_section(SECTION).guest.keys() == {"new", "taken"}


def test_the_history_says_what_a_command_did(stations):
    firewall("rule add accept --protocol icmp", "rule remove 1", "enable", "confirm", "disable")
    summaries = {each.summary for each in list_history(HistoryRequest())}
    for verb in ("add a rule to", "remove rule 1 of", "enable", "disable"):
        assert f"{verb} the firewall settings of the cluster" in summaries


def test_show_lists_everything(stations, capsys):
    firewall(
        "address-set admins 192.0.2.0/24 --comment office",
        "rule add accept --group ssh --protocol tcp --ports 22 --source @admins",
        "rule add --use-group ssh --guest web",
        """rule add drop --guest web --direction out --log --comment '"a" <b>'""",
        "rule add drop --guest web --position 1",
        "rule remove 1 --guest web",
        "node node1 --policy accept",
    )
    capsys.readouterr()
    firewall("show")
    assert [line for line in capsys.readouterr().out.splitlines() if line] == [
        "The firewall is disabled.",
        "cluster: policy=drop  management=0.0.0.0/0,::/0",
        "node node1: policy=accept",
        "guest web: enabled=yes  policy-in=drop  policy-out=accept  mac-filter=yes  router=no  "
        "dhcp=yes  stateful=yes",
        "   1  group ssh",
        '   2  out drop    log=yes  comment="a" <b>',
        "group ssh",
        "   1  in accept   protocol=tcp  ports=22  source=@admins",
        "address set admins: addresses=192.0.2.0/24  comment=office",
    ]
    firewall("show --json")
    assert json.loads(capsys.readouterr().out)["settings"]["guest"]["web"]["policy_in"] == "drop"


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("rule add accept --ports 80", "needs the protocol"),
        ("rule add accept --protocol tcp --ports 90-80", "from 1 to 65535"),
        ("rule add accept --protocol tcp --ports '80 accept'", "from 1 to 65535"),
        ("rule add accept --source ''", "neither an IP address"),
        ("rule add accept --source 192.0.2.1/24", "without host bits"),
        ("rule add accept --source 'fe80::1%} accept'", "neither an IP address"),
        ("rule add accept --source @absent", "needs the address set absent"),
        ("rule add accept --interface 'a\" accept'", "interface"),
        ("rule add accept --interface 'eth0\n'", "interface"),
        ("rule add accept --guest web --interface eth0", "such as net0"),
        ("rule add accept --comment 'a\nb'", "line breaks"),
        ("rule add accept --guest 'a\nb'", "invalid guest name"),
        ("rule add accept --guest ''", "invalid guest name"),
        ("rule add accept --group 'a b'", "group"),
        ("rule add drop --direction out", "fencing and storage"),
        ("rule add --use-group absent", "needs the security group absent"),
        ("rule add --use-group used --group other", "neither another group"),
        ("rule add --use-group used --protocol tcp", "no condition"),
        ("rule remove 0", "has no rule 0"),
        ("delete --group used", "rule 1 of the cluster needs the security group used"),
        ("delete --node absent", "no settings for the node absent"),
    ],
)
def test_bad_input_changes_nothing(capsys, line, reason):
    firewall("rule add accept --group used", "rule add --use-group used")
    before = read_section(SECTION)
    assert main(["firewall", *shlex.split(line)]) == 1
    assert reason in capsys.readouterr().err and read_section(SECTION) == before


def test_a_rule_keeps_repeated_options_and_accepts_proxmox_forms(stations):
    sources = "--source 198.51.100.7 --source 192.0.2.8-192.0.2.11"
    firewall(f"rule add DROP {sources} --protocol TCP --ports 80:90,https --ports ssh")
    (rule,) = read_section(SECTION).rule
    assert (rule.action, rule.source) == ("drop", ("198.51.100.7", "192.0.2.8/30"))
    assert rule.ports == ("80-90", "443", "22")


def test_a_start_loads_only_the_chains_of_its_guest(stations, monkeypatch):
    node, one, two = stations
    firewall(f"address-set admins {node.address()}", "guest web --no-stateful")
    firewall("rule add ACCEPT --guest web --protocol TCP --ports 80:90,ssh --source @admins")
    firewall("enable", "confirm")
    start_vm(one)
    loaded, load = [], enforcement._load
    monkeypatch.setattr(enforcement, "_load", lambda text: (loaded.append(text), load(text)))
    start_vm(two)
    (script,) = loaded
    assert two.mac in script and one.mac not in script and node.address() not in script
    assert node.connect(two, 85) and node.is_blocked(two, 91) and one.is_blocked(two, 22)
    run(["nft", "flush", "ruleset"])
    start_vm(two)
    assert node.is_blocked(one, 91) and node.is_blocked(two, 91)
