"""The check of an installed node's network, on planned profiles and a real network namespace."""

from __future__ import annotations

import pytest

from agent.core.process import run
from installer.plan.network.files import plan_network_files
from tests.lab.planned_network import PROFILES, find_unplanned
from tests.unit.installer.plan.network.machines import plan, static

AS_PLANNED = """set -e
ip link set lo up
ip link add eno1 address 52:54:00:00:00:01 type veth peer name eno2
ip link add vmbr0 address 52:54:00:00:00:01 type bridge
ip link set eno1 master vmbr0
for link in eno1 eno2 vmbr0; do ip link set $link up; done
ip address add 192.0.2.10/24 dev vmbr0
ip route add default via 192.0.2.1
ip route add 203.0.113.0/24 via 192.0.2.2
"""
LXC_NET = "ip link add lxcbr0 up type bridge; ip address add 10.0.3.1/24 dev lxcbr0"


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("true", []),
        (LXC_NET, ["lxcbr0: address 10.0.3.1/24", "lxcbr0: route to 10.0.3.0/24"]),
        ("ip address add 192.0.2.11/24 dev vmbr0", ["vmbr0: address 192.0.2.11/24"]),
        ("ip link set eno1 mtu 9000", ["eno1: MTU 9000", "vmbr0: MTU 9000"]),
        ("ip route replace default via 192.0.2.3", ["vmbr0: route to default"]),
        ("ip route add blackhole 10.0.0.0/8", ["route to 10.0.0.0/8"]),
    ],
)
def test_only_differences_from_the_plan_are_reported(change, expected):
    made = plan(static(routes=[{"to": "203.0.113.0/24", "via": "192.0.2.2"}]))
    files = {x.path: x.content for x in plan_network_files(made) if x.path.startswith(PROFILES)}

    def output(program, *arguments):
        if program == "ls":
            return "\n".join(path.rpartition("/")[2] for path in files)
        if program == "cat":
            return files[arguments[0]]
        script = f'{AS_PLANNED}{change}\n"$@"'
        return run(["unshare", "--net", "sh", "-c", script, "sh", program, *arguments]).stdout

    assert sorted(find_unplanned(output)) == expected
