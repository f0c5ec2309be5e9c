"""What the planner knows about a server."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Protocol

from agent.core.model import Model


class NetworkInterface(Model):
    """A physical NIC. `link_up` is None if the driver does not report the link state."""

    name: str
    mac: str
    driver: str = ""
    pci_path: str = ""
    link_up: bool | None = None
    speed_mbit: int | None = None
    udev: dict[str, str] = {}


class DhcpLease(Model):
    """The parts of a DHCP lease that the planner needs. `address` is in CIDR notation.

    Attributes:
        interface: Always a NIC. For a bond or VLAN of the live system, it is the NIC whose MAC
            address that interface has; `bond_mode`, `bond_ports` and `vlan` then describe the
            interface.
    """

    interface: str
    address: str
    gateway: str = ""
    dns: tuple[str, ...] = ()
    hostname: str = ""
    domain: str = ""
    bond_mode: str = ""
    bond_ports: tuple[str, ...] = ()
    vlan: int | None = None
    ntp_servers: tuple[str, ...] = ()


class Hardware(Protocol):
    """A server's NICs, and the leases that the installer has on them."""

    @property
    def interfaces(self) -> tuple[NetworkInterface, ...]:
        """The NICs."""

    @property
    def leases(self) -> tuple[DhcpLease, ...]:
        """The leases."""


class Device(Protocol):
    """A disk or a NIC."""

    @property
    def udev(self) -> Mapping[str, str]:
        """Its udev properties."""


def is_link_local(address: str) -> bool:
    """Return whether the address is link-local, and therefore not routable."""
    return address.lower().startswith(("169.254.", "fe80:"))


def format_udev_properties(device: Device, names: Iterable[str]) -> str:
    """Format the device's values of these udev properties for a message."""
    udev = device.udev
    return ", ".join(
        f'{name} is "{udev[name]}"' if name in udev else f"there is no {name}" for name in names
    )
