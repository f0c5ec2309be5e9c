"""Checks the network settings and SSH keys of a guest of either kind."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import IS_DRY_RUN
from agent.core.progress import report_note
from agent.core.request_fields import Option
from agent.core.ssh_keys import check_public_key
from agent.guest_model import isolation
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.nics import list_nics
from agent.guest_model.port_policy import list_vlan_ranges
from agent.guest_model.vlan_tags import name_tag_network, split_tag
from agent.guest_model.vm import Vm
from agent.network.guest_networks.needs import list_network_needs
from agent.network.guest_networks.section import ensure_tag_network
from agent.ownership.query import read_local_definition

DEFAULT_BRIDGE = "vmbr0"
MAX_SSH_KEYS = 32
SshKeys = Annotated[
    tuple[Annotated[str, AfterValidator(check_public_key)], ...], Field(max_length=MAX_SSH_KEYS)
]
NAME_SERVERS = Option("DNS server", "ADDRESS", "nameserver", empty=("none", ""))
SEARCH_DOMAINS = Option("DNS search domain", "DOMAIN", "search-domain", empty=("none", ""))
CONNECT_COPY = Option("connect a copy's NICs, although it has the IP addresses of its original")


def disconnect_vm_copy(vm: Vm) -> Vm:
    """Disconnect a copy from its networks, and report how to connect it."""
    nics = (nic.name for nic in list_nics(vm) if nic.connected)
    _report_disconnected(vm.name, [f"vm nic set {vm.name} {nic} --connected" for nic in nics])
    return isolation.disconnect(vm)


def disconnect_container_copy(name: str, config: ContainerConfig) -> ContainerConfig:
    """Like `disconnect_vm_copy`."""
    ports = {n: split_tag(x.bridge, x.vlan) for n, x in parse_nics(config).items() if x.bridge}
    commands = [
        f"container nic set {name} net{n} --bridge {bridge}" + f" --vlan {vlan}" * bool(vlan)
        for n, (bridge, vlan) in ports.items()
    ]
    _report_disconnected(name, commands)
    return isolation.disconnect_container(config)


def _report_disconnected(name: str, commands: list[str]) -> None:
    if commands:
        reason = "because it has the IP addresses of its original"
        report_note(f"{name} is disconnected, {reason}. To connect it, run:")
    for each in commands:
        report_note(f"  slipway {each}")


def check_bridge(bridge: str, vlan: int = 0) -> None:
    """Raise SlipwayError unless this node has the bridge, and the bridge can carry the VLAN."""
    query.check_bridge(bridge)
    # Such a bridge would ignore the tag, and connect the guest to the untagged network.
    if vlan and not query.is_vlan_aware(bridge):
        raise SlipwayError(
            f"the bridge {bridge} is not VLAN-aware, so it cannot carry VLAN {vlan}",
            hint="See 'VLANs on a bridge' in docs/network.md.",
            code=ErrorCode.INVALID,
            field="vlan",
        )


def check_trunks(bridge: str, trunks: str) -> None:
    """Raise SlipwayError if a NIC on the bridge in its definition cannot use these VLANs."""
    parent, vlan = split_tag(bridge, 0)
    if vlan and list_vlan_ranges(trunks):
        raise SlipwayError(
            f"the bridge {parent} is not VLAN-aware, so a NIC cannot have both a VLAN and trunks",
            hint=f"Use --vlan 0, and add {vlan} to --trunks.",
            code=ErrorCode.INVALID,
            field="trunks",
        )


def check_new_tag(bridge: str, vlan: int, trunks: str) -> None:
    """Like `check_trunks`, before `provide_vlan` has created anything for this bridge and VLAN."""
    query.check_bridge(bridge)
    needs_network = vlan > 1 and not query.is_vlan_aware(bridge)
    check_trunks(name_tag_network(bridge, vlan) if needs_network else bridge, trunks)


def provide_vlan(bridge: str, vlan: int) -> tuple[str, int]:
    """Return the bridge and VLAN for a NIC's definition, and create the network of a tag if needed.

    Raises SlipwayError.
    """
    query.check_bridge(bridge)
    if vlan > 1 and not query.is_vlan_aware(bridge):
        if network := ensure_tag_network(bridge, vlan, dry_run=IS_DRY_RUN.get()):
            return network, 0
    check_bridge(bridge, vlan)
    return bridge, vlan


def provide_tag_networks(key: str) -> None:
    """Create the networks of a local guest's tags, which its backup does not contain."""
    for need in list_network_needs(key, read_local_definition(key) or ""):
        bridge, vlan = split_tag(need.name, need.vlan)
        if bridge != need.name:
            ensure_tag_network(bridge, vlan, dry_run=False)
