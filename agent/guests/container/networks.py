"""Turns the requested network settings into NICs, and into the files inside a container."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from agent.core.command_plan import Command
from agent.core.errors import ContainerError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import model, nics, query
from agent.guest_model.lxc.model import MAX_NICS, ContainerNetwork
from agent.guest_model.port_policy import PortPolicy, check_shared_macs
from agent.guest_model.spellings import has_network_files
from agent.guest_model.vlan_tags import split_tag
from agent.guests import networking
from agent.guests.container import rootfs
from agent.guests.container.definition import Container, plan_change, prepare_offline_change
from agent.guests.container.dns import DnsSettings, read_dns
from agent.guests.container.model import NicSettings

# The lowest bit of the first byte would make it a multicast address.
MAC_PATTERN = re.compile(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}")


def make_nic(
    settings: NicSettings, used: Mapping[int, ContainerNetwork], index: int | None = None
) -> ContainerNetwork:
    """Return a new NIC beside those in `used`. Raises SlipwayError."""
    if index is None:
        names = {nic.name for nic in used.values()}
        index = next((n for n in range(MAX_NICS) if n not in used and f"eth{n}" not in names), None)
    if index is None:
        raise ContainerError(f"a container can have at most {MAX_NICS} NICs")
    if index in used:
        raise ContainerError(f"the container already has the NIC net{index}")
    new = ContainerNetwork("", query.generate_mac(), index=index, name=f"eth{index}")
    bridge = settings.bridge or networking.DEFAULT_BRIDGE
    new = change_nic(new, settings.model_copy(update={"bridge": bridge}))
    check_conflicts(new, used)
    return new


def renew_nic(nic: ContainerNetwork) -> ContainerNetwork:
    """Return a clone's NIC: it has a new MAC address and no exceptions, and uses DHCP."""
    return replace(nic, mac=query.generate_mac(), addresses=(), gateways=(), policy=PortPolicy())


def change_nic(nic: ContainerNetwork, settings: NicSettings) -> ContainerNetwork:
    """Return the NIC with the settings that are given. Raises SlipwayError."""
    nic = _with_addresses(nic, settings)
    policy = nic.policy.with_change(settings.trunks, settings.guard, settings.vlan)
    values = settings.model_dump(include={"rate", "mtu"}, exclude_none=True)
    if given := settings.model_dump(include={"bridge", "vlan"}, exclude_none=True):
        bridge, vlan = split_tag(nic.bridge, nic.vlan)
        networking.check_new_tag(
            given.get("bridge", bridge), given.get("vlan", vlan), policy.trunks
        )
        values["bridge"], values["vlan"] = networking.provide_vlan(
            given.get("bridge", bridge), given.get("vlan", vlan)
        )
    nic = replace(nic, name=settings.interface or nic.name, policy=policy, **values)
    networking.check_trunks(nic.bridge, policy.trunks)
    return nic


def _with_addresses(nic: ContainerNetwork, settings: NicSettings) -> ContainerNetwork:
    if settings.mac is not None:
        nic = replace(nic, mac=settings.mac.lower())
        if not MAC_PATTERN.fullmatch(nic.mac) or not nic.mac.strip("0:"):
            raise ContainerError(
                f"invalid MAC address: {settings.mac!r}",
                hint="give a unicast address, such as 02:00:00:12:34:56",
                field="mac",
            )
    if settings.addresses:
        nic = replace(nic, addresses=model.parse_addresses(settings.addresses))
    if settings.addresses or settings.gateways:
        nic = replace(nic, gateways=model.parse_gateways(settings.gateways, nic.addresses))
    return nic


def with_name_servers(nic: ContainerNetwork, dns: DnsSettings) -> ContainerNetwork:
    """Give a NIC the container's DNS settings. The node's servers take the place of DHCP's."""
    servers = dns.nameservers
    if not servers and (nic.addresses or dns.search_domains):
        servers = query.list_name_servers()
    return replace(nic, name_servers=servers, search_domains=dns.search_domains)


def check_conflicts(nic: ContainerNetwork, used: Mapping[int, ContainerNetwork]) -> None:
    """Raise SlipwayError if the NIC's name or MAC address conflicts with another interface's."""
    others = [x for x in used.values() if x.index != nic.index]
    check_shared_macs((x.mac, x.policy) for x in (nic, *others))
    if nic.name in ("lo", *(x.name for x in others)):
        raise ContainerError(
            f"the container already has an interface named {nic.name}", field="interface"
        )


def plan_change_with_network_files(
    container: Container, config: ContainerConfig, *, dry_run: bool
) -> list[Command]:
    """Plan to store a configuration, and to write its network settings into the container."""
    if not has_network_files(config):
        return plan_change(container, config)
    if not container.seen.is_active:
        container = prepare_offline_change(container, dry_run=dry_run)
    root, before = container.disks[0], _render_files(container.config)
    # The first DNS settings of a container with DHCP replace what its DHCP client has written.
    has_new_dns = read_dns(config) != read_dns(container.config)
    replaced = {rootfs.RESOLVER_FILE} - before.keys() if has_new_dns else set()
    write = rootfs.plan_update_files(before, _render_files(config), root.path, replaced)
    *change, announce = plan_change(container, config)
    return [*change, *root.plan_open(), write, *root.plan_close(), announce]


def _render_files(config: ContainerConfig) -> dict[str, str]:
    dns = read_dns(config)
    bridged = [with_name_servers(x, dns) for x in nics.parse_nics(config).values() if x.bridge]
    return rootfs.render_network_files(bridged)
