"""Read the server's NICs and their DHCP leases."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_interface, ip_network
from pathlib import Path
from typing import Any

from agent.network.node.planning.hardware import DhcpLease, NetworkInterface, is_link_local
from installer.inventory.udev import UdevDevice

ON_LINK_ROUTE_PATTERN = re.compile(r"dst = ([0-9a-f:]+/[0-9]+), nh = ::,")
# The records of `ip -json -details link show` by name.
IpLinkRecords = Mapping[str, Mapping[str, Any]]


def read_interfaces(devices: Iterable[UdevDevice], sys: Path) -> tuple[NetworkInterface, ...]:
    """Return the physical NICs among udev's devices. `sys` is the mount point of sysfs."""
    links = [
        _read_interface(device, sys)
        for device in devices
        if device.properties.get("SUBSYSTEM") == "net" and not device.is_virtual
    ]
    return tuple(sorted(links, key=lambda link: (len(link.name), link.name)))


def _read_interface(device: UdevDevice, sys: Path) -> NetworkInterface:
    name = device.properties["INTERFACE"]
    folder = sys / "class/net" / name
    carrier = _read(folder / "carrier")
    speed = _read(folder / "speed")
    return NetworkInterface(
        name=name,
        # A bond replaces the MAC address of its ports with its own.
        mac=_read(folder / "bonding_slave/perm_hwaddr") or _read(folder / "address"),
        driver=device.properties.get("ID_NET_DRIVER", ""),
        pci_path=device.properties.get("ID_PATH", ""),
        link_up=carrier == "1" if carrier else None,
        # A link that is down has the speed -1.
        speed_mbit=int(speed) if speed.isdigit() else None,
        udev=device.properties,
    )


def _read(path: Path) -> str:
    # The kernel refuses to read some of these files while the link is administratively down.
    try:
        return path.read_text().strip()
    except OSError:
        return ""


def parse_leases(nmcli: str, ip_link: str = "[]") -> tuple[DhcpLease, ...]:
    """Parse the leases from the output of `nmcli --terse --fields all device show`.

    A lease has the interface's IPv4 address, from DHCP or the boot parameter ip=, or else its IPv6
    address.

    Args:
        ip_link: The output of `ip -json -details link show`, which describes bonds and VLANs.
    """
    links = {link["ifname"]: link for link in json.loads(ip_link)}
    leases = (_parse_lease(record, links) for record in nmcli.strip().split("\n\n"))
    return tuple(lease for lease in leases if lease is not None)


def _parse_lease(record: str, links: IpLinkRecords) -> DhcpLease | None:
    fields: dict[str, list[str]] = {}
    dhcp: dict[str, str] = {}
    for line in record.splitlines():
        key, _, value = line.partition(":")
        fields.setdefault(key.partition("[")[0], []).append(value)
        if key.startswith("DHCP4.OPTION"):
            name, _, content = value.partition(" = ")
            dhcp[name] = content
    # A link-local address, such as that of a BMC's USB NIC, is not a lease.
    version = "IP4" if any(map(_is_global, fields.get("IP4.ADDRESS", ()))) else "IP6"
    address = next(filter(_is_global, fields.get(f"{version}.ADDRESS", ())), "")
    if not address:
        return None
    lease = DhcpLease(
        interface=fields["GENERAL.DEVICE"][0],
        address=_with_announced_prefix(address, fields.get("IP6.ROUTE", ())),
        gateway=_first(fields.get(f"{version}.GATEWAY", ())),
        dns=tuple(fields.get(f"{version}.DNS", ())),
        hostname=dhcp.get("host_name", ""),
        domain=dhcp.get("domain_name") or _first(fields.get(f"{version}.DOMAIN", ())),
        ntp_servers=tuple(dhcp.get("ntp_servers", "").split()),
    )
    return _trace_to_nic(lease, links) if fields.get("GENERAL.IS-SOFTWARE") == ["yes"] else lease


def _with_announced_prefix(address: str, routes: Iterable[str]) -> str:
    """DHCPv6 gives addresses without a prefix length; the router announces the on-link prefix."""
    if not address.endswith("/128"):
        return address
    own = ip_interface(address).ip
    on_link = (
        ip_network(found[1]) for route in routes if (found := ON_LINK_ROUTE_PATTERN.match(route))
    )
    lengths = [x.prefixlen for x in on_link if own in x and 0 < x.prefixlen < 128]
    return f"{own}/{max(lengths, default=128)}"


def _trace_to_nic(lease: DhcpLease, links: IpLinkRecords) -> DhcpLease | None:
    """Attribute the lease of a VLAN or bond to its NIC. Return None for other virtual devices."""
    link = links.get(lease.interface, {})
    info = link.get("linkinfo", {})
    match info.get("info_kind"):
        case "vlan" if lease.vlan is None and link.get("link") in links:
            lower = links[link["link"]]
            lease = lease.model_copy(
                update={"interface": lower["ifname"], "vlan": info["info_data"]["id"]}
            )
            virtual = lower.get("linkinfo", {}).get("info_kind")
            return _trace_to_nic(lease, links) if virtual else lease
        case "bond":
            ports = [x for x in links.values() if x.get("master") == lease.interface]
            ports.sort(key=lambda port: port.get("permaddr", port["address"]) != link["address"])
            names = tuple(port["ifname"] for port in ports)
            bond = {"bond_mode": info["info_data"]["mode"], "bond_ports": names}
            return lease.model_copy(update={"interface": names[0], **bond}) if names else None
    return None


def _is_global(address: str) -> bool:
    return not (is_link_local(address) or address.startswith("::1/"))


def _first(values: Sequence[str]) -> str:
    return values[0] if values else ""
