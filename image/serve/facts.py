"""The identifying facts of a machine, reported first by its boot loader and then by its
installer.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from agent.core.errors import SlipwayError
from agent.core.server_identity import clean_serial, clean_uuid

MAC = re.compile(r"[0-9a-f]{2}(:[0-9a-f]{2}){5}")
# The Linux names of USB NICs. Many mainboards have one for their BMC, with a MAC address that all
# boards of the model share.
USB_LINK = re.compile(r"enx[0-9a-f]{12}|usb\d+|en\w+u\d+(c\d+)?(i\d+)?")


class InvalidFactsError(SlipwayError):
    """A machine reported invalid facts about itself."""


@dataclass(frozen=True)
class MachineFacts:
    """What a machine has reported about itself.

    Attributes:
        macs: The MAC addresses of all known NICs, in lower case.
        serial, uuid: The system's serial number and UUID; empty if unknown.
        identity: The document that the installer posted; None before that.
    """

    macs: tuple[str, ...]
    serial: str = ""
    uuid: str = ""
    identity: Mapping[str, Any] | None = None

    @property
    def own_macs(self) -> tuple[str, ...]:
        """The MAC addresses that identify it. USB NICs count only if it has no others."""
        links = (self.identity or {}).get("network_interfaces", ())
        usb = {_mac(x["mac"]) for x in links if USB_LINK.fullmatch(str(x.get("link")))}
        return tuple(mac for mac in self.macs if mac not in usb) or self.macs

    @property
    def installer_version(self) -> str:
        """The version of Slipway that the installer reported; empty if it is unknown."""
        medium = (self.identity or {}).get("iso")
        return str(medium.get("release", "")) if isinstance(medium, dict) else ""

    @property
    def nodes(self) -> dict[str, str]:
        """The IDs of the completely installed nodes on its disks, by disk name."""
        disks = _disks_with_nodes(self.identity)
        return {str(x.get("name")): str(x["node"]) for x in disks if not x.get("unfinished")}


def list_installed_node_ids(identity: Mapping[str, Any] | None) -> frozenset[str]:
    """Return the IDs of all nodes in an installer's identity, including unfinished ones. Right
    after an installation, the live system may still report the node as unfinished.
    """
    return frozenset(str(disk["node"]) for disk in _disks_with_nodes(identity))


def list_disk_identifiers(identity: Mapping[str, Any] | None) -> frozenset[str]:
    """Return the disks' serial numbers and WWNs, which only ever travel over HTTPS.

    USB drives and virtual media come and go.
    """
    fixed = (disk for disk in _list_disks(identity) if disk.get("bus") != "usb")
    return frozenset(str(disk[key]) for disk in fixed for key in ("serial", "wwn") if disk.get(key))


def _disks_with_nodes(identity: Mapping[str, Any] | None) -> Iterator[Mapping[str, Any]]:
    return (disk for disk in _list_disks(identity) if disk.get("node"))


def _list_disks(identity: Mapping[str, Any] | None) -> list[Mapping[str, Any]]:
    disks = (identity or {}).get("disks")
    return [disk for disk in disks if isinstance(disk, dict)] if isinstance(disks, list) else []


def parse_boot_query(query: Mapping[str, str]) -> MachineFacts:
    """Parse a boot loader's query. Raises InvalidFactsError if it has no MAC address."""
    return MachineFacts(
        (_mac(query.get("mac", "")),),
        clean_serial(query.get("serial")),
        clean_uuid(query.get("uuid")),
    )


def parse_installer_host_facts(identity: object) -> MachineFacts:
    """Parse the identity that an installer posted. Raises InvalidFactsError if it is malformed."""
    if not isinstance(identity, dict):
        raise InvalidFactsError("the identity is not a JSON object")
    nics = identity.get("network_interfaces")
    if not isinstance(nics, list) or not nics:
        raise InvalidFactsError("network_interfaces is not a list of NICs")
    macs = [_mac(nic.get("mac") if isinstance(nic, dict) else None) for nic in nics]
    dmi = identity.get("dmi")
    system = dmi.get("system") if isinstance(dmi, dict) else None
    system = system if isinstance(system, dict) else {}
    return MachineFacts(
        tuple(dict.fromkeys(macs)),
        clean_serial(system.get("serial")),
        clean_uuid(system.get("uuid")),
        identity,
    )


def _mac(value: object) -> str:
    # PXELINUX, and GRUB after it, write a hardware type and hyphens: 01-52-54-00-00-00-01.
    text = str(value or "").strip().lower().replace("-", ":")
    text = text.removeprefix("01:") if len(text) == 20 else text
    if not MAC.fullmatch(text):
        raise InvalidFactsError(
            "there is no hardware address of 6 bytes", hint="Expected mac=52:54:00:12:34:56."
        )
    return text
