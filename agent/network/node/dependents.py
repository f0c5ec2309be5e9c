"""What depends on a node's interfaces: it either forbids a change, or follows it."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from ipaddress import ip_interface
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.network import hosts
from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.configuration import read_local_section
from agent.core.command_plan import Command, plan_call, plan_replace_file
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.template import render
from agent.core.text_encoding import decode_file
from agent.guest_model.vlan_tags import split_tag
from agent.network.guest_networks.links import read_links
from agent.network.guest_networks.section import SECTION
from agent.network.guest_networks.usage import read_connections
from agent.network.node.description import NIC
from agent.network.node.model import Interface, Interfaces
from agent.network.node.plan import NetworkChange
from agent.network.node.planning.addressing import select_first_addresses
from agent.network.node.query import list_current_addresses
from agent.node import config
from agent.node.boot.operations import sync_esps
from agent.node.encryption.names import BOND_PARAMETER, IP_PARAMETER, NICS_PARAMETER, VLAN_PARAMETER
from agent.ownership.keys import format_guest_key
from agent.storage.ceph import availability
from agent.storage.ceph import query as ceph
from agent.storage.drbd.state import list_mirrors

HOSTS_SCRIPT = Path("/etc/NetworkManager/dispatcher.d/50-slipway-hosts")
UNLOCK_PARAMETERS = (NICS_PARAMETER, BOND_PARAMETER, VLAN_PARAMETER, IP_PARAMETER)


def check_dependents(old: Interfaces, new: Interfaces) -> None:
    """Raise SlipwayError if a change takes something from a guest, the cluster or Ceph."""
    own, networks = local_node_name(), read_local_section(SECTION)
    for name in sorted((new.keys() - old.keys()) & {*read_links(), *networks}):
        raise _conflict(f"this node has another interface named {name}", "Choose another name.")
    gone = {name for name, each in old.items() if "bridge" in each.kind and name not in new}
    plain = {name for name, x in old.items() if x.vlan_aware and not new.get(name, x).vlan_aware}
    for name, network in networks.items():
        if network.bridge in gone and network.is_on(own) and not split_tag(name, 0)[1]:
            hint = "See: slipway network set --help"
            raise _conflict(f"the guest network {name} needs {network.bridge}", hint)
    for each in read_connections(own) if gone or plain else ():
        bridge, hint = split_tag(each.network, 0)[0], "Connect the guest to another bridge first."
        if each.node == own and bridge in gone:
            raise _conflict(f"{format_guest_key(each.key)} is connected to {bridge}", hint)
        if each.node == own and each.vlan and bridge in plain:
            raise _conflict(f"{format_guest_key(each.key)} needs {bridge} to be VLAN-aware", hint)
    if lost := list_lost_addresses(old, new, list_current_addresses()):
        _check_addresses_unused(lost, own)


def list_lost_addresses(old: Interfaces, new: Interfaces, current: Mapping[str, str]) -> set[str]:
    """Return the static and leased addresses that a change removes. Pure."""

    def is_leased(address: str, each: Interface) -> bool:
        static = {ip_interface(x).version for x in each.addresses or ()}
        return bool(each.dhcp) and ip_interface(address).version not in static

    leases = {
        address
        for address, name in current.items()
        if is_leased(address, old.get(name, NIC)) and not is_leased(address, new.get(name, NIC))
    }
    return {*leases, *list_addresses(old)} - list_addresses(new).keys()


def list_addresses(interfaces: Interfaces) -> dict[str, str]:
    """Return the interface of each static address, which is without its prefix length."""
    pairs = ((name, x) for name, each in interfaces.items() for x in each.addresses or ())
    return {str(ip_interface(address).ip): name for name, address in pairs}


def _check_addresses_unused(lost: set[str], own: str) -> None:
    conf = read_corosync_conf()
    for node in conf.nodes if conf else ():
        for address in lost.intersection(node.addresses) if node.name == own else ():
            hint = f"To change it, run: slipway cluster links move {own} {address} NEW"
            raise _conflict(f"the cluster reaches {own} at {address}", hint)
    for name, mirror in list_mirrors().items():
        if (address := mirror.find_address(own)) in lost:
            raise _conflict(
                f"the mirror {name} uses {address}", "Keep it on one of the interfaces."
            )
    published = ceph.read_members().nodes.get(own) if availability.is_set_up() else None
    if published and published.is_server and published.address in lost:
        raise _conflict(f"Ceph's daemons use {published.address}", "See: slipway ceph set --help")


def _conflict(message: str, hint: str) -> SlipwayError:
    return SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)


def plan_dependent_files(change: NetworkChange) -> Iterator[Command]:
    """Plan the node's own name in /etc/hosts, node.toml, and the initrd's path to Tang."""
    old, new, node = change.old, change.new, config.load(config.PATH)
    addresses = select_first_addresses(new.management_settings.addresses or ())
    if addresses and addresses != select_first_addresses(old.management_settings.addresses or ()):
        yield plan_replace_file(
            hosts.PATH, _readdress(hosts.PATH.read_text(), node, addresses), 0o644
        )
    if new.management_settings.dhcp or HOSTS_SCRIPT.exists():
        script = render(
            f"node{HOSTS_SCRIPT}", interface=new.management, fqdn=node.fqdn, name=node.name
        )
        yield plan_replace_file(HOSTS_SCRIPT, script, 0o755)
    values: dict[str, object] = {}
    if new.management != old.management:
        values["management_interface"] = new.management
    others = tuple(
        x for x in node.boot.kernel_parameters if x.split("=")[0] not in UNLOCK_PARAMETERS
    )
    if others != node.boot.kernel_parameters and new.unlock_parameters != old.unlock_parameters:
        values["kernel_parameters"] = (*others, *new.unlock_parameters)
    if values:
        text = _replace_values(decode_file(config.PATH.read_bytes(), config.PATH), values)
        config.parse(text)
        yield plan_replace_file(config.PATH, text, config.PATH.stat().st_mode & 0o777)
    if "kernel_parameters" in values:
        yield plan_call(lambda: sync_esps(Request()), "boot", "sync")


def _readdress(text: str, node: config.NodeConfig, addresses: tuple[str, ...]) -> str:
    lines = text.splitlines()
    own = [line for line in lines if line.partition("#")[0].split()[1:2] == [node.fqdn]]
    names = own[0].split(None, 1)[1] if own else f"{node.fqdn} {node.name}"
    lines = [*(x for x in lines if x not in own), *(f"{each} {names}" for each in addresses)]
    return "".join(f"{line}\n" for line in lines)


def _replace_values(text: str, values: dict[str, object]) -> str:
    """Replace strings and arrays of strings in TOML, and keep the administrator's comments."""
    string = r"""(?:"(?:[^"\\]|\\.)*"|'[^']*')"""
    for key, value in values.items():
        pattern = rf"(?m)^[^#\n]*?\b({key}\s*=\s*(?:{string}|\[(?:{string}|[\s,]|#.*+)*\]))"
        line, found = f"{key} = {json.dumps(value, ensure_ascii=False)}", re.search(pattern, text)
        text = text[: found.start(1)] + line + text[found.end(1) :] if found else f"{line}\n{text}"
    return text
