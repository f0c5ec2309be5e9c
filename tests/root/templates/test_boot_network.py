"""The boot parameters ip=, bond= and vlan=, in the initrd and in the live system."""

from __future__ import annotations

import shlex

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES

UNITS = TEMPLATES / "live/etc/systemd/system"
LINKS = TEMPLATES / "initramfs/etc/initramfs-tools/scripts/slipway-links"
STATIC = "192.0.2.9::192.0.2.1:255.255.255.0::bond0.30:none"
STACK = "vlan=bond0.30:bond0 bond=bond0:eno1,eno2:lacp_rate=fast,mode=802.3ad"
# The test host may have no bonding or VLAN driver, so a folder stands for sysfs.
INITRD = f""". {LINKS}
NET=.
ip() {{ echo "ip $*"; }}
modprobe() {{ :; }}
sleep() {{ :; }}
give_up() {{ echo "$1"; exit; }}
create_links "$@"
echo "$DEVICE|$BOOTIF|$IP"
delete_links
"""


def test_the_live_system_turns_them_into_profiles(tmp_path):
    unit = (UNITS / "slipway-boot-network.service").read_text()
    assert "slipway-boot-network.service" in (UNITS / "slipway-installer.target").read_text()
    (tmp_path / "cmdline").write_text(f"boot=live {STACK} ip={STATIC}:192.0.2.53 quiet\n")
    line = unit.partition("ExecStart=")[2].replace("$$", "$").replace(" -- ", " --stdout -- ")
    shown = run(shlex.split(line.replace("/proc", str(tmp_path)))).stdout.splitlines()
    wanted = {"mode=802.3ad", "port-type=bond", "id=30", "address1=192.0.2.9/24", "dns=192.0.2.53;"}
    assert wanted <= set(shown)


def run_initrd(folder, parameters, ip=""):
    for name in ("eno1", "eno2", "bond0/bonding"):
        (folder / name).mkdir(parents=True)
    env = {"IP": ip, "BOOTIF": "01-mac"}
    argv = ["sh", "-c", INITRD, "sh", *parameters.split()]
    return run(argv, env=env, cwd=folder).stdout.splitlines()


def test_the_initrd_creates_the_links_and_deletes_them_again(tmp_path):
    done = run_initrd(tmp_path, STACK, STATIC)
    assert [line for line in done if not line.endswith((" up", " down"))] == [
        "ip link set dev eno1 master bond0",
        "ip link set dev eno2 master bond0",
        "ip link add link bond0 name bond0.30 type vlan id 30",
        f"bond0.30||{STATIC}",
        "ip link delete dev bond0.30",
        "ip link delete dev bond0",
    ]
    options = {x.name: x.read_text().strip() for x in (tmp_path / "bond0/bonding").iterdir()}
    assert options == {"mode": "802.3ad", "lacp_rate": "fast", "miimon": "100"}


@pytest.mark.parametrize(
    ("parameters", "ip", "result"),
    [
        ("boot=live", "", "|01-mac|"),
        ("boot=live", STATIC, f"|01-mac|{STATIC}"),
        ("boot=live", "eno2:dhcp", "eno2||dhcp"),
        ("vlan=vlan7:eno9", "", "this server has no network interface eno9"),
    ],
)
def test_the_initrd_without_links(tmp_path, parameters, ip, result):
    assert run_initrd(tmp_path, parameters, ip) == [result]


@pytest.mark.parametrize(
    ("netmask", "gateway", "prefix"),
    [
        ("255.255.255.255", "198.51.100.1", 32),
        ("255.255.255.0", "198.51.100.1", 24),
        ("255.255.255.0", "192.0.2.1", 24),
    ],
)
def test_the_initrd_reaches_a_gateway_outside_its_subnet(netmask, gateway, prefix):
    script = f""". {LINKS}
mount -t tmpfs run /run
ip link add eno1 up type veth peer name other && ip link set other up
/usr/lib/klibc/bin/ipconfig -t 5 "$IP" >&2
repair_routes /run/net-*.conf
ip -brief -4 address show dev eno1; ip route get 203.0.113.1"""
    env = {"IP": f"192.0.2.9::{gateway}:{netmask}::eno1:none"}
    shown = run(["unshare", "--net", "--mount", "sh", "-c", script], env=env).stdout
    assert f" 192.0.2.9/{prefix}" in shown and f"203.0.113.1 via {gateway} " in shown
