"""Checks PCI devices for passthrough, and creates and deletes their mediated devices."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.mappings import resolve_name
from agent.guests.devices import node_use

# VFIO accepts a group whose other devices have no driver, or one of these.
HARMLESS_DRIVERS = ("vfio-pci", "pci-stub", "pcieport")
LIST_HINT = "To list the node's devices, run: slipway mapping devices"


def get_device_folder(address: str = "") -> Path:
    """Return a device's directory in sysfs, or the one with all devices."""
    return node_use.SYSFS / "bus/pci/devices" / address


def resolve_addresses(name: str) -> list[str]:
    """Return the functions that an address or a mapping stands for here. Raises SlipwayError."""
    found = []
    for address in resolve_name(name, "pci"):
        if not (functions := sorted(x.name for x in get_device_folder().glob(f"{address}*"))):
            message = f"this node has no PCI device {address}"
            raise SlipwayError(message, hint=LIST_HINT, code=ErrorCode.NOT_FOUND)
        found += functions
    return found


def read_driver(address: str) -> str:
    """Return the name of a device's driver; empty if it has none."""
    link = get_device_folder(address) / "driver"
    return link.resolve().name if link.exists() else ""


def check_passthrough(address: str, together: Collection[str], *, is_new: bool = True) -> None:
    """Raise SlipwayError unless a VM can have a device. `together` has all of the VM's devices."""
    folder, subject = get_device_folder(address), f"the PCI device {address}"
    if uses := list(node_use.list_node_uses(folder, idle_counts=is_new)):
        raise SlipwayError(
            f"{subject} cannot be passed through, because the node uses {', '.join(uses)}",
            hint="The node would lose that when the VM starts. " + LIST_HINT,
            code=ErrorCode.CONFLICT,
        )
    if not (folder / "iommu_group").exists():
        raise SlipwayError(
            f"{subject} cannot be passed through, because the IOMMU is off",
            hint="Enable VT-d or AMD-Vi in the firmware. On Intel, the kernel may also need "
            "intel_iommu=on; see docs/devices.md.",
            code=ErrorCode.UNAVAILABLE,
        )
    group = sorted(each.name for each in folder.glob("iommu_group/devices/*"))
    drivers = {each: read_driver(each) for each in group if each not in together}
    if others := [f"{x} ({y})" for x, y in drivers.items() if y not in ("", *HARMLESS_DRIVERS)]:
        raise SlipwayError(
            f"{subject} shares its IOMMU group with {', '.join(others)}",
            hint="A group cannot be divided between the node and a VM. Pass these through too, "
            "enable ACS in the firmware, or move the card to another slot.",
            code=ErrorCode.CONFLICT,
        )


def list_mediated_types(address: str) -> dict[str, int]:
    """Return how many more mediated devices of each type a device can provide."""
    counts = get_device_folder(address).glob("mdev_supported_types/*/available_instances")
    return {path.parent.name: int(path.read_text()) for path in sorted(counts)}


def find_mediating_parents(name: str, kind: str) -> list[str]:
    """Return the functions of a device that offer a type. Raises SlipwayError if there is none."""
    offers = {address: list_mediated_types(address) for address in resolve_addresses(name)}
    if parents := [address for address, types in offers.items() if kind in types]:
        return parents
    known = sorted({each for types in offers.values() for each in types})
    raise SlipwayError(
        f"the PCI device {name} has no mediated devices of the type {kind}",
        hint=f"Its types are: {', '.join(known)}" if known else "Its driver offers no types.",
        code=ErrorCode.NOT_FOUND,
    )


def create_mediated_device(name: str, kind: str, uuid: str) -> None:
    """Create a mediated device, after deleting a leftover. Raises SlipwayError or OSError."""
    delete_mediated_devices([uuid])
    free = [x for x in find_mediating_parents(name, kind) if list_mediated_types(x)[kind]]
    if not free:
        message = f"all mediated devices of the type {kind} on {name} are in use"
        raise SlipwayError(message, code=ErrorCode.UNAVAILABLE)
    (get_device_folder(free[0]) / "mdev_supported_types" / kind / "create").write_text(uuid)


def delete_mediated_devices(uuids: Sequence[str]) -> None:
    """Delete those of these mediated devices that exist. Raises OSError."""
    for uuid in uuids:
        if (switch := node_use.SYSFS / "bus/mdev/devices" / uuid / "remove").exists():
            switch.write_text("1")
