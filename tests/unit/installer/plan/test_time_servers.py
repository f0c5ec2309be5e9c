"""The time servers of a DHCP lease stay when its address becomes static."""

from __future__ import annotations

import pytest

from installer.inventory.network import parse_leases
from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import nic
from tests.unit.installer.plan.storage.machines import disk, machine

NMCLI = """\
GENERAL.DEVICE:eno1
IP4.ADDRESS[1]:192.0.2.7/24
IP4.GATEWAY:192.0.2.1
DHCP4.OPTION[1]:ip_address = 192.0.2.7
DHCP4.OPTION[2]:ntp_servers = 192.0.2.5 192.0.2.6
DHCP4.OPTION[3]:requested_ntp_servers = 1
"""


@pytest.mark.parametrize(
    ("source", "system", "expected"),
    [
        ("from-dhcp", {}, ["192.0.2.5", "192.0.2.6"]),
        ("from-dhcp", {"ntp-servers": ["ntp.example.org"]}, ["ntp.example.org"]),
        # NetworkManager gives chrony those of each new lease.
        ("dhcp", {}, []),
    ],
)
def test_the_servers_that_chrony_gets(source, system, expected) -> None:
    network = {"interfaces": (nic(1),), "leases": parse_leases(NMCLI)}
    answer = load(MINIMAL | {"network": {"source": source}, "system": system}).answer
    files = make_plan(answer, machine(disk("sda")).model_copy(update=network)).files
    lines = "".join(x.content for x in files if x.path.startswith("/etc/chrony/")).splitlines()
    assert [line.split()[1] for line in lines if line.startswith("server ")] == expected
