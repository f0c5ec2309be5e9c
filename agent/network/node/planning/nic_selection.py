"""Select NICs, and assign the names that they get on the node."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import count

from agent.network.node.planning.hardware import DhcpLease, NetworkInterface, format_udev_properties
from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.tables.links import InterfaceMatch
from agent.network.node.tables.network import InterfaceNamePinning

# The drivers of a BMC's USB NIC, which connects only to the BMC.
BMC_NIC_DRIVERS = ("cdc_ether", "cdc_eem", "rndis_host")
# Real adapters use this driver too, so the BMCs among them are known by their USB IDs: HPE's iLO,
# Dell's iDRAC, Lenovo's XCC, AMI's and Insyde's firmware, and Linux gadgets as in OpenBMC.
AMBIGUOUS_DRIVER = "cdc_ncm"
BMC_USB_IDS = ("03f0:2927", "413c:a102", "04b3:4010", "046b:*", "0b1f:*", "0525:*", "1d6b:*")
# udev types and name prefixes of interfaces that are not Ethernet or allow only one MAC address.
WIRELESS_DEVTYPES = ("wlan", "wwan")
NON_ETHERNET_PREFIXES = ("ib", "wl", "ww")
ETHERNET_MAC = re.compile(r"[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}")


@dataclass(frozen=True)
class Nic:
    """A NIC of the server.

    Attributes:
        name: The name on the installed node.
        pinned: Whether a .link file assigns that name.
        unique_mac: Whether no other NIC of the server has the same MAC address.
    """

    name: str
    pinned: bool
    unique_mac: bool
    hardware: NetworkInterface

    @property
    def bridgeable(self) -> bool:
        """Whether the NIC can be a bridge port, which excludes InfiniBand and Wi-Fi."""
        hardware = self.hardware
        return (
            bool(ETHERNET_MAC.fullmatch(hardware.mac))
            and hardware.udev.get("DEVTYPE") not in WIRELESS_DEVTYPES
            and not hardware.name.startswith(NON_ETHERNET_PREFIXES)
        )

    @property
    def is_bmc(self) -> bool:
        """Whether the NIC is known to lead only to the server's BMC."""
        udev = self.hardware.udev
        usb_id = f"{udev.get('ID_VENDOR_ID')}:{udev.get('ID_MODEL_ID')}"
        is_listed = self.is_usb and any(fnmatchcase(usb_id, glob) for glob in BMC_USB_IDS)
        return is_listed or self.hardware.driver in BMC_NIC_DRIVERS

    @property
    def is_usb(self) -> bool:
        """Whether the NIC is a USB device."""
        hardware = self.hardware
        by_driver = hardware.driver in (*BMC_NIC_DRIVERS, AMBIGUOUS_DRIVER)
        return by_driver or hardware.udev.get("ID_BUS") == "usb" or "-usb-" in hardware.pci_path

    def is_named_by(self, globs: Iterable[str]) -> bool:
        """Return whether a glob, ignoring outer `*`, is its name, MAC address, driver or path."""
        hardware = self.hardware
        mac = hardware.mac.lower()
        names = {*_names(self), mac, mac.replace(":", ""), hardware.driver, hardware.pci_path}
        words = {glob.strip("*").lower().removeprefix("enx") for glob in globs}
        return not words.isdisjoint({name.lower().removeprefix("enx") for name in names} - {""})

    def __str__(self) -> str:
        link = {True: "link up", False: "link down", None: "link unknown"}[self.hardware.link_up]
        words = (self.hardware.mac, self.hardware.driver, link)
        return f"{self.hardware.name} ({', '.join(filter(None, words))})"


def assign_nic_names(
    interfaces: Sequence[NetworkInterface], pinning: InterfaceNamePinning | None
) -> tuple[Nic, ...]:
    """Return all NICs in inventory order, with their names on the node.

    Pinned NICs that are not in the mapping become nic0, nic1 … by their index. If the mapping
    already uses that name, they get a number after the last index. A NIC that shares its MAC
    address with another cannot be pinned.

    Raises:
        NetworkPlanError: Two NICs would get the same name.
    """
    mapping = pinning.mapping if pinning and pinning.enabled else {}
    macs = Counter(interface.mac.lower() for interface in interfaces)
    numbers = map("nic{}".format, count(len(interfaces)))
    free = (name for name in numbers if name not in mapping.values())
    nics = []
    for index, hardware in enumerate(interfaces):
        mac = hardware.mac.lower()
        unique = macs[mac] == 1
        if mac in mapping and not unique:
            raise NetworkPlanError(f"{mapping[mac]} cannot be pinned: several NICs have {mac}")
        pinned = pinning is not None and pinning.enabled and unique
        name = hardware.name
        if pinned:
            place = f"nic{index}"
            name = mapping.get(mac) or (next(free) if place in mapping.values() else place)
        nics.append(Nic(name, pinned, unique, hardware))
    for name, number in Counter(nic.name for nic in nics).items():
        if number > 1:
            raise NetworkPlanError(f"interface-name-pinning gives the name {name} to {number} NICs")
    return tuple(nics)


def find_pinned_macs_without_nic(
    nics: Sequence[Nic], pinning: InterfaceNamePinning | None
) -> tuple[str, ...]:
    """Return the MAC addresses in the mapping that no NIC of this server has."""
    known = {nic.hardware.mac.lower() for nic in nics}
    return tuple(mac for mac in (pinning.mapping if pinning else {}) if mac not in known)


def filter_management_candidates(nics: Iterable[Nic], globs: Iterable[str] = ()) -> list[Nic]:
    """Return the NICs that may be selected automatically for the management bridge.

    A BMC's USB NIC is included only if one of the answer file's `globs` names it specifically.
    """
    return [nic for nic in _without_bmc(nics, tuple(globs)) if nic.bridgeable]


def list_default_candidates(nics: Sequence[Nic], leases: Iterable[DhcpLease]) -> list[Nic]:
    """Return the NICs that may become the management NIC if the answer file names none.

    A USB NIC may be an unknown BMC's. It qualifies if its lease has a gateway, or if it is the
    only NIC and has the driver of a real adapter.
    """
    routed = {lease.interface for lease in leases if lease.gateway}
    return [
        nic
        for nic in filter_management_candidates(nics)
        if not nic.is_usb
        or nic.hardware.name in routed
        or (sum(x.bridgeable for x in nics) == 1 and nic.hardware.driver != AMBIGUOUS_DRIVER)
    ]


def select_bond_or_bridge_ports(nics: Iterable[Nic], match: InterfaceMatch) -> list[Nic]:
    """The NICs that a match selects as ports of a bond or bridge.

    A wildcard never selects the BMC's USB NIC. It selects InfiniBand and Wi-Fi only if it matches
    no Ethernet NIC, because they cannot share a bond or bridge with one.
    """
    found = _without_bmc(filter_by_match(nics, match), match.globs)
    return [nic for nic in found if nic.bridgeable] or found


def _without_bmc(nics: Iterable[Nic], globs: Sequence[str]) -> list[Nic]:
    return [nic for nic in nics if not nic.is_bmc or nic.is_named_by(globs)]


def pick_nic_by_link_state(nics: Sequence[Nic]) -> Nic:
    """Return the first NIC whose link is up, else the first with unknown state, else the first."""
    order = {True: 0, None: 1, False: 2}
    return min(nics, key=lambda nic: order[nic.hardware.link_up])


def filter_by_udev(nics: Iterable[Nic], filter_: Mapping[str, str]) -> list[Nic]:
    """NICs, in the order of their names, with a udev property that matches any one entry."""
    return sorted(
        (nic for nic in nics if any(_property(nic, key, glob) for key, glob in filter_.items())),
        key=lambda nic: nic.hardware.name,
    )


def filter_by_match(nics: Iterable[Nic], match: InterfaceMatch) -> list[Nic]:
    """NICs that match everything that is given, in the order of the inventory."""
    return [nic for nic in nics if _matches(nic, match)]


def find_nic_by_name(nics: Iterable[Nic], name: str) -> Nic | None:
    """Find a NIC by its name on the node, or else by its name in the live system."""
    by_name = {nic.hardware.name: nic for nic in nics} | {nic.name: nic for nic in nics}
    return by_name.get(name)


def format_nic_list(nics: Iterable[Nic]) -> str:
    """Format all NICs for an error hint."""
    return "this server has " + (", ".join(map(str, nics)) or "no NIC")


def format_nic_properties(nics: Iterable[Nic], names: Collection[str]) -> str:
    """Format one line per NIC with its values of these udev properties."""
    return "\n  ".join(
        f"{nic.hardware.name}: {format_udev_properties(nic.hardware, names)}" for nic in nics
    )


def _matches(nic: Nic, match: InterfaceMatch) -> bool:
    hardware = nic.hardware
    wanted = (
        (match.mac.lower() if match.mac else None, hardware.mac.lower()),
        (match.driver, hardware.driver),
        (match.pci_path, hardware.pci_path),
    )
    return (
        all(glob is None or fnmatchcase(value, glob) for glob, value in wanted)
        and (match.name is None or any(fnmatchcase(n, match.name) for n in _names(nic)))
        and all(_property(nic, key, glob) for key, glob in match.udev.items())
    )


def _names(nic: Nic) -> tuple[str, str]:
    return nic.name, nic.hardware.name


def _property(nic: Nic, key: str, glob: str) -> bool:
    return key in nic.hardware.udev and fnmatchcase(nic.hardware.udev[key], glob)
