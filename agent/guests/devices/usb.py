"""Finds the node's USB devices by their IDs or their ports."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.device_names import USB_PORT
from agent.guest_model.mappings import resolve_name
from agent.guests.devices import node_use

HUB_CLASS = "09"


@dataclass(frozen=True)
class UsbDevice:
    """A plugged device. It gets a new `number` on its bus whenever it is plugged in."""

    port: str
    ids: str
    bus: int
    number: int
    description: str = ""

    @property
    def folder(self) -> Path:
        """Its directory in sysfs."""
        return node_use.SYSFS / "bus/usb/devices" / self.port

    @property
    def node(self) -> Path:
        """Its device node."""
        return Path(f"/dev/bus/usb/{self.bus:03}/{self.number:03}")


def list_usb_devices() -> list[UsbDevice]:
    """Return the plugged devices except hubs, sorted by port."""
    found = []
    for folder in sorted(node_use.SYSFS.glob("bus/usb/devices/*")):
        # The device may be unplugged meanwhile.
        with suppress(OSError, ValueError):
            if re.fullmatch(USB_PORT, folder.name) and _read(folder, "bDeviceClass") != HUB_CLASS:
                ids = f"{_read(folder, 'idVendor')}:{_read(folder, 'idProduct')}"
                place = int(_read(folder, "busnum")), int(_read(folder, "devnum"))
                name = " ".join(_read(folder, key) for key in ("manufacturer", "product"))
                found.append(UsbDevice(folder.name, ids, *place, name.strip()))
    return found


def _read(folder: Path, name: str) -> str:
    text = (folder / name).read_text(errors="replace") if (folder / name).exists() else ""
    return "".join(filter(str.isprintable, text))


def find_usb_devices(name: str) -> list[UsbDevice]:
    """Return the plugged devices that IDs, a port or a mapping name. Raises SlipwayError."""
    (wanted,) = resolve_name(name, "usb")
    return [each for each in list_usb_devices() if wanted in (each.port, each.ids)]


def check_unused_by_node(device: UsbDevice) -> None:
    """Raise SlipwayError if the node uses the device as a disk or a NIC."""
    if uses := list(node_use.list_node_uses(device.folder)):
        raise SlipwayError(
            f"the USB device at {device.port} cannot be given to a guest, because the node uses "
            + ", ".join(uses),
            code=ErrorCode.CONFLICT,
        )
