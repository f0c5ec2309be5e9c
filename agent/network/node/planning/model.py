"""The network part of the plan: NetworkManager profiles as data."""

from __future__ import annotations

from typing import Literal

from agent.core.errors import SlipwayError
from agent.core.model import Model
from agent.node.ovs.model import OvsConfig

# "link-local" applies to IPv6: the interface has only its link-local address.
IpMethod = Literal["auto", "manual", "disabled", "link-local"]
ProfileType = Literal["ethernet", "bond", "vlan", "bridge", "generic"]


class NetworkPlanError(SlipwayError):
    """The [network] table is inconsistent or cannot be applied to this server."""

    def __init__(self, message: str, *, hint: str | None = None) -> None:
        super().__init__(message, where="[network]", hint=hint)


class IpConfig(Model):
    """The IPv4 or IPv6 settings of a profile. Addresses are CIDR; routes use keyfile syntax."""

    method: IpMethod
    addresses: tuple[str, ...] = ()
    gateway: str = ""
    dns: tuple[str, ...] = ()
    search: tuple[str, ...] = ()
    routes: tuple[str, ...] = ()
    never_default: bool = False


class ConnectionProfile(Model):
    """A NetworkManager connection profile, stored as a file in system-connections.

    Attributes:
        id: The name of the profile and of its file.
        interface: The interface name; empty if `mac` selects the NIC.
        cloned_mac: The MAC address to assign to the interface.
        controller: The UUID of the profile that this one is a port of.
        port_type: The type of the controller.
        vlan_parent: The parent's name, or its profile's UUID if that selects a NIC by MAC address.
        vlans: The tagged VLANs of a VLAN-aware bridge or of its port, such as "2-4094".
        ipv4: None for a port.
        ipv6: None for a port.
    """

    id: str
    uuid: str
    type: ProfileType
    interface: str = ""
    mac: str = ""
    cloned_mac: str = ""
    mtu: int | None = None
    controller: str = ""
    port_type: str = ""
    bond: dict[str, str] = {}
    vlan_id: int | None = None
    vlan_parent: str = ""
    vlan_filtering: bool = False
    vlans: str = ""
    ipv4: IpConfig | None = None
    ipv6: IpConfig | None = None


class PinnedNicName(Model):
    """A fixed name for the NIC with this MAC address."""

    mac: str
    name: str


class NetworkPlan(Model):
    """The node's FQDN and network configuration.

    Attributes:
        management_nics: The names of the NICs that carry the management interface.
        addresses: The management addresses in CIDR notation. In a dynamic plan, they include those
            of the installer's lease, if any.
        dynamic: Whether the addresses may change after the installation.
        ovs: The Open vSwitch settings, if a bridge is of that kind.
        dhcp4_links: The interfaces that use DHCP and on which the installer got an IPv4 lease.
        ntp_servers: The NTP servers of a lease that becomes static.
        unlock_parameters: The kernel parameters for the management network in the initrd.
    """

    fqdn: str
    management_interface: str
    management_nics: tuple[str, ...] = ()
    addresses: tuple[str, ...]
    dynamic: bool
    profiles: tuple[ConnectionProfile, ...]
    ovs: OvsConfig | None = None
    dhcp4_links: tuple[str, ...] = ()
    pins: tuple[PinnedNicName, ...] = ()
    ntp_servers: tuple[str, ...] = ()
    unlock_parameters: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    summary: str
