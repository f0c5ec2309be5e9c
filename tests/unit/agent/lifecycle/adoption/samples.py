"""Inputs and helpers that several modules share."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Interface, IPv4Network
from pathlib import Path

from agent.lifecycle.adoption import plan
from agent.lifecycle.adoption.host import Host, HostNetwork, HostSsh
from agent.node.storage import Directory
from image.core.stack_source import DEFAULT_STACK, find_stack_file, read_stack_source

STACK = read_stack_source(find_stack_file(DEFAULT_STACK)).stack
DIRECTORY = Directory(path=Path("/srv/guests"))
NAT = IPv4Interface("10.42.0.1/24")
NETWORK = HostNetwork("enp1s0", "192.0.2.10", (IPv4Network("10.8.0.0/16"),))
HOST = Host(
    hostname="Debian-Base",
    fqdn="Debian-Base.example.org",
    hosts="127.0.0.1 localhost\n",
    network=NETWORK,
    packages=["slipway-node"],
    init_scripts=["stunnel4.service"],
    ssh=HostSsh(["/etc/ssh/keys/%u"]),
    example_cluster=True,
)


def make_plan(storage=DIRECTORY, fqdn="", nat=None, **facts):
    return plan.plan_adoption(replace(HOST, **facts), STACK, storage, fqdn, nat)


def list_files(commands):
    return {Path(each.writes): each.input for each in commands if each.writes}
