"""Decide how a disk is attached to the server. All functions are pure.

udev's ID_BUS names the command set, not the connection: a SATA disk in a USB enclosure is "ata",
and a Fibre Channel LUN is "scsi".
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal

# Only a "local" disk is built into the server. Any other may be attached by accident.
Attachment = Literal["local", "usb", "removable", "fabric"]
USB, CARD, NVME_OVER_FABRICS = "usb", "card", "nvme-of"
# A property of the parent of an MMC disk: "MMC" for eMMC, and "SD" or "SDcombo" for an SD card.
MMC_TYPE = "MMC_TYPE"
# The marks that each SCSI transport leaves in udev's ID_PATH or DEVPATH.
FABRIC_PATHS = {
    "fc": re.compile(r"\bfc-0x|/rport-\d"),
    "iscsi": re.compile(r"-iscsi-|/session\d+/"),
    "srp": re.compile(r"/host\d+/port-\d+:\d+/target"),
}
USB_PATH = re.compile(r"-usb(v\d)?-|/usb\d+/")
# A Memory Stick, or an SD card that has chosen its own address. Linux gives eMMC the address 0001.
CARD_PATH = re.compile(r"/memstick\d+/|/mmc\d+:(?!0001/)")


def detect_bus(transport: str, udev: Mapping[str, str]) -> str:
    """Return the connection of a USB disk, card or fabric disk, and the command set of others.

    `transport` is lsblk's TRAN, or the transport of an NVMe controller, such as "pcie" or "tcp".
    """
    paths = f"{udev.get('ID_PATH', '')} {udev.get('DEVPATH', '')}"
    if transport == "pcie":
        return "nvme"
    if transport in ("tcp", "rdma", "loop") or _is_remote_namespace(transport, udev):
        return NVME_OVER_FABRICS
    if transport in ("fc", "fcoe", "iscsi"):
        return transport.replace("fcoe", "fc")
    if fabric := next((name for name, mark in FABRIC_PATHS.items() if mark.search(paths)), ""):
        return fabric
    if transport == USB or "ID_USB_DRIVER" in udev or USB_PATH.search(paths):
        return USB
    return CARD if is_card(udev) else udev.get("ID_BUS") or transport


def is_card(udev: Mapping[str, str]) -> bool:
    """Return whether the disk is a card in a built-in reader. Linux does not mark it removable."""
    if MMC_TYPE in udev:
        return udev[MMC_TYPE] != "MMC"
    return bool(CARD_PATH.search(udev.get("DEVPATH", "")))


def _is_remote_namespace(transport: str, udev: Mapping[str, str]) -> bool:
    path = udev.get("DEVPATH", "")
    # The kernel also puts local drives that may have several controllers below nvme-subsystem.
    is_on_pci = udev.get("ID_PATH", "").startswith("pci-") and transport != "fc"
    return "/nvme-fabrics/" in path or ("/nvme-subsystem/" in path and not is_on_pci)


def classify_attachment(bus: str, *, removable: bool = False) -> Attachment:
    """Return how a disk is attached, from the result of `detect_bus` and lsblk's RM."""
    if bus == USB:
        return "usb"
    if bus in (*FABRIC_PATHS, NVME_OVER_FABRICS):
        return "fabric"
    # Linux reports every disk in a hot-swap bay of a SATA controller as removable.
    return "removable" if bus == CARD or (removable and bus != "ata") else "local"
