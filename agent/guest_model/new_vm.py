"""The first definition of a VM, and its chipset and firmware. Pure."""

from __future__ import annotations

from string import ascii_lowercase
from xml.etree.ElementTree import Element, SubElement

from agent.guest_model.devices import read_chipset
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    remove_children,
    serialize,
)
from agent.guest_model.firmware import get_default_nvram_path
from agent.guest_model.vm import Vm

# Each hot-plugged device needs one. virt-install adds as many.
ROOT_PORTS = 14
BALLOON = {"model": "virtio", "freePageReporting": "on"}
HYPERV_FEATURES = ("relaxed", "vapic", "vpindex", "runtime", "synic", "stimer")


def get_recommended_bus(recommended: Vm) -> str:
    """Return the bus of the first drive."""
    return get_attribute(recommended.root, "devices/disk/target", "bus")


def recommends_uefi(recommended: Vm) -> bool:
    """Return whether the definition has libvirt choose a UEFI firmware."""
    return get_attribute(recommended.root, "os", "firmware") == "efi"


def with_identity(recommended: Vm, name: str, uuid: str, mac: str, bridge: str) -> Vm:
    """Return a definition that has one NIC, with these values."""
    root = recommended.copy_root()
    for tag, text in {"name": name, "uuid": uuid}.items():
        ensure_child(root, tag).text = text
    ensure_child(root, "devices/interface/mac").set("address", mac)
    ensure_child(root, "devices/interface/source").set("bridge", bridge)
    return Vm(serialize(root))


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
    if tpm:
        device = SubElement(ensure_child(root, "devices"), "tpm", model="tpm-crb")
        SubElement(device, "backend", type="emulator", version="2.0")
    return with_firmware(
        with_new_vm_defaults(Vm(serialize(root))), uefi=uefi, secure_boot=secure_boot
    )


def with_new_vm_defaults(vm: Vm) -> Vm:
    """Add a generation ID, and let the balloon return the guest's free RAM to the node."""
    root = vm.copy_root()
    ensure_child(root, "genid")
    ensure_child(root, "devices/memballoon").attrib.update(BALLOON)
    return Vm(serialize(root))


def with_firmware(vm: Vm, *, uefi: bool, secure_boot: bool) -> Vm:
    """Select the BIOS, or have libvirt choose a UEFI firmware."""
    root = vm.copy_root()
    boot = ensure_child(root, "os")
    boot.attrib.pop("firmware", None)
    for child in ("firmware", "loader", "nvram"):
        remove_children(boot, ".", child)
    if uefi:
        boot.set("firmware", "efi")
        features = SubElement(boot, "firmware")
        for name in ("secure-boot", "enrolled-keys"):
            SubElement(features, "feature", name=name, enabled="yes" if secure_boot else "no")
    # libvirt's default file is named after the VM, and a VM of the same name may have left one.
    return Vm(serialize(root)).with_variables_at(get_default_nvram_path(vm.uuid))


def make_bare_vm(name: str, uuid: str, kind: str, *, windows: bool) -> Vm:
    """Return a q35 VM with a VNC display, and without drives and NICs. `kind` is its type."""
    root = Element("domain", type=kind)
    for tag, text in {"name": name, "uuid": uuid, "memory": "1048576", "vcpu": "1"}.items():
        SubElement(root, tag).text = text
    SubElement(SubElement(root, "os"), "type", arch="x86_64").text = "hvm"
    for path in ("features/acpi", "features/apic"):
        ensure_child(root, path)
    clock = SubElement(root, "clock", offset="localtime" if windows else "utc")
    SubElement(clock, "timer", name="rtc", tickpolicy="catchup")
    SubElement(clock, "timer", name="hpet", present="no")
    if windows and kind == "kvm":
        SubElement(clock, "timer", name="hypervclock", present="yes")
        hyperv = ensure_child(root, "features/hyperv")
        SubElement(hyperv, "spinlocks", state="on", retries="8191")
        for feature in HYPERV_FEATURES:
            SubElement(hyperv, feature, state="on")
    devices = SubElement(root, "devices")
    SubElement(devices, "controller", type="usb", model="qemu-xhci")
    SubElement(devices, "graphics", type="vnc", autoport="yes")
    ensure_child(devices, "video/model").set("type", "vga")
    set_chipset(root, "q35", "")
    return with_new_vm_defaults(Vm(serialize(root)))


def add_root_ports(devices: Element) -> None:
    """Give a Q35 machine ports to spare, because a device can be hot-plugged only into one."""
    if devices.find("controller[@type='pci']") is None:
        SubElement(devices, "controller", type="pci", model="pcie-root")
        for _ in range(ROOT_PORTS):
            SubElement(devices, "controller", type="pci", model="pcie-root-port")


def set_chipset(root: Element, chipset: str, version: str) -> None:
    """Select a machine type. With another chipset, libvirt assigns all PCI addresses again."""
    before, kind = read_chipset(root), ensure_child(root, "os/type")
    newest = "q35" if chipset == "q35" else "pc"
    kind.set("machine", f"pc-{chipset}-{version}" if version else newest)
    if chipset == before:
        return
    devices = ensure_child(root, "devices")
    remove_children(devices, "*", "address[@type='pci']")
    for tag in ("pci", "ide", "sata"):
        remove_children(devices, ".", f"controller[@type='{tag}']")
    remove_children(devices, ".", "watchdog[@model='itco']")
    if chipset != "q35":
        return
    add_root_ports(devices)
    # This chipset has no IDE, so those drives move to SATA ports.
    used = {each.get("dev") for each in devices.findall("disk/target")}
    free = (f"sd{letter}" for letter in ascii_lowercase if f"sd{letter}" not in used)
    for drive in devices.findall("disk/target[@bus='ide']/.."):
        ensure_child(drive, "target").attrib.update(bus="sata", dev=next(free))
        remove_children(drive, ".", "address")
