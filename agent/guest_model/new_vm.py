"""Adapts the definition that virt-install recommends for an operating system. Pure."""

from __future__ import annotations

from xml.etree.ElementTree import SubElement

from agent.guest_model.document import ensure_child, get_attribute, remove_children, serialize
from agent.guest_model.firmware import get_default_nvram_path
from agent.guest_model.vm import Vm


def get_recommended_bus(recommended: Vm) -> str:
    """Return the bus of the first drive."""
    return get_attribute(recommended.copy_root(), "devices/disk/target", "bus")


def recommends_uefi(recommended: Vm) -> bool:
    """Return whether the definition has libvirt choose a UEFI firmware."""
    return get_attribute(recommended.copy_root(), "os", "firmware") == "efi"


def make_diskless_vm(
    recommended: Vm, *, uefi: bool, secure_boot: bool, tpm: bool, nested: bool
) -> Vm:
    """Return the definition without its drives, and with this firmware."""
    root = recommended.copy_root()
    remove_children(root, "devices", "disk")
    remove_children(root, "devices", "tpm")
    if not nested:
        # virt-install enables this on Intel CPUs, but QEMU needs nested virtualization for it.
        remove_children(root, "features/hyperv", "evmcs")
    boot = ensure_child(root, "os")
    boot.attrib.pop("firmware", None)
    if uefi:
        boot.set("firmware", "efi")
        features = ensure_child(boot, "firmware")
        for name in ("secure-boot", "enrolled-keys"):
            SubElement(features, "feature", name=name, enabled="yes" if secure_boot else "no")
    if tpm:
        device = SubElement(ensure_child(root, "devices"), "tpm", model="tpm-crb")
        SubElement(device, "backend", type="emulator", version="2.0")
    # libvirt's default file is named after the VM, and a VM of the same name may have left one.
    return Vm(serialize(root)).with_variables_at(get_default_nvram_path(recommended.uuid))
