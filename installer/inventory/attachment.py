"""Decide how a disk is attached to the server. All functions are pure.

udev's ID_BUS names the command set, not the connection: a SATA disk in a USB enclosure is "ata",
and a Fibre Channel LUN is "scsi".
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal

Attachment = Literal["local", "usb", "fabric"]
USB, NVME_OVER_FABRICS = "usb", "nvme-of"
# The marks that each SCSI transport leaves in udev's ID_PATH or DEVPATH.
FABRIC_PATHS = {
    "fc": re.compile(r"\bfc-0x|/rport-\d"),
    "iscsi": re.compile(r"-iscsi-|/session\d+/"),
    "srp": re.compile(r"/host\d+/port-\d+:\d+/target"),
}
USB_PATH = re.compile(r"-usb(v\d)?-|/usb\d+/")


def detect_bus(transport: str, udev: Mapping[str, str]) -> str:
    """Return the connection of a USB or fabric disk, and the command set of a local disk.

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
    return udev.get("ID_BUS") or transport


def _is_remote_namespace(transport: str, udev: Mapping[str, str]) -> bool:
    path = udev.get("DEVPATH", "")
    # The kernel also puts local drives that may have several controllers below nvme-subsystem.
    is_on_pci = udev.get("ID_PATH", "").startswith("pci-") and transport != "fc"
    return "/nvme-fabrics/" in path or ("/nvme-subsystem/" in path and not is_on_pci)


def classify_bus(bus: str) -> Attachment:
    """Return how a disk with this result of `detect_bus` is attached."""
    if bus == USB:
        return "usb"
    return "fabric" if bus in (*FABRIC_PATHS, NVME_OVER_FABRICS) else "local"
