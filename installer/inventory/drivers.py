"""Find the network and storage controllers for which the kernel has no driver. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Literal

from agent.core.errors import SlipwayError
from installer.inventory.model import DriverlessDevice
from installer.inventory.udev import UdevDevice

# PCI classes by their first digits: Ethernet, InfiniBand, mass storage and Fibre Channel. The image
# has no drivers for Wi-Fi on purpose.
KINDS: dict[str, Literal["network", "storage"]] = {
    "0200": "network",
    "0207": "network",
    "01": "storage",
    "0C04": "storage",
}
REMEDY = "The newest kernel is in an image that is built with: --stack backports"


def find_driverless(devices: Iterable[UdevDevice]) -> Iterator[DriverlessDevice]:
    """Yield the controllers that have no driver, or whose driver has refused them."""
    for udev in (each.properties for each in devices):
        digits = udev.get("PCI_CLASS", "").zfill(6)
        kind = KINDS.get(digits[:4]) or KINDS.get(digits[:2])
        if kind and "DRIVER" not in udev:
            names = (udev.get(f"ID_{each}_FROM_DATABASE") for each in ("VENDOR", "MODEL"))
            yield DriverlessDevice(
                kind=kind,
                slot=udev["PCI_SLOT_NAME"],
                id=udev["PCI_ID"].lower(),
                name=" ".join(filter(None, names)),
            )


def describe_driverless(devices: Iterable[DriverlessDevice]) -> list[str]:
    """Return a sentence for each controller."""
    return [f"the kernel has no driver for the {x.kind} controller {x}" for x in devices]


@contextmanager
def naming_driverless(devices: Iterable[DriverlessDevice], kind: str) -> Iterator[None]:
    """Add the controllers of this kind to an error's hint, because they may be its cause."""
    try:
        yield
    except SlipwayError as error:
        if found := describe_driverless(each for each in devices if each.kind == kind):
            notes = (f"Note that {each}." for each in found)
            error.hint = "\n  ".join(filter(None, (error.hint, *notes, REMEDY)))
        raise
