"""Replaces a member's address on one cluster link: on the node, and in the cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from ipaddress import ip_address, ip_interface

from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.core.command_plan import Command, plan_call, plan_described_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.progress import report_note
from agent.network.node import operations as network
from agent.network.node.dependents import list_addresses
from agent.network.node.query import select_responding
from agent.runtime.dispatch.router import call


def plan_link_move(
    node: str, old: str, new: str, set_links: Callable[[tuple[str, ...], bool], object]
) -> Iterator[Command]:
    """Plan the steps that are still to do. Raises SlipwayError.

    `set_links(addresses, dry_run)` changes the member's addresses in the cluster.
    """
    found = call(network.read_network, Request(), node)
    links = next(x.addresses for x in require_corosync_conf().nodes if x.name == node)
    if old not in links and new not in links:
        raise _refuse(f"{old} is not a cluster address of {node}", f"It has: {', '.join(links)}")
    if found.changed:
        hint = f"See: slipway node network list --node {node}"
        raise _refuse(f"{node} has pending network changes", hint)
    owners = list_addresses(found.interfaces)
    if old not in owners or old == new:
        hint = f"See: slipway node network list --node {node}"
        raise _refuse(f"{node} has no static address {old} to replace", hint)
    name = owners[old]
    addresses = [ip_interface(each) for each in found.interfaces[name].addresses or ()]
    subnet = next(each.network for each in addresses if str(each.ip) == old)
    if ip_address(new) not in subnet or owners.get(new, name) != name:
        hint = 'For another network, see "Change a member\'s IP addresses" in docs/cluster.md.'
        raise _refuse(f"{new} is not a free address of {subnet}", hint)
    links = tuple(new if each == old else each for each in links)
    set_links(links, True)
    cidr = f"{new}/{subnet.prefixlen}"
    if new not in owners:
        if select_responding([new]):
            raise _refuse(f"another host has {new}", "Choose a free address.")
        yield _plan_addresses(node, name, (*map(str, addresses), cidr))
    yield plan_call(partial(set_links, links, False), "cluster", "links", "set", node, *links)
    final = (cidr if str(x.ip) == old else str(x) for x in addresses if str(x.ip) != new)
    yield _plan_addresses(node, name, tuple(final))


def _plan_addresses(node: str, name: str, addresses: tuple[str, ...]) -> Command:
    description = f"give {name} of {node} the addresses {', '.join(addresses)}"

    def change() -> None:
        report_note(description)
        call(network.set_interface, network.SetRequest(name=name, addresses=addresses), node)
        try:
            call(network.apply_changes, network.ApplyRequest(unattended=True), node)
        except SlipwayError:
            call(network.revert_changes, Request(), node)
            raise

    return plan_described_call(change, description)


def _refuse(message: str, hint: str) -> SlipwayError:
    return SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)
