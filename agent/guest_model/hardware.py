"""Reads a VM's memory, CPUs, firmware, display and passed-through devices. Pure."""

from __future__ import annotations

from typing import Literal
from xml.etree.ElementTree import Element

from agent.core.model import LenientModel
from agent.guest_model.document import get_attribute, get_text
from agent.guest_model.domain import describe_host_address, is_generated
from agent.guest_model.host_devices import read_host_devices
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm

MIB = 1 << 20
VIRTUALIZATION_FLAGS = ("vmx", "svm")
# With these CPU modes, a VM's CPU model depends on the node where it starts.
HOST_CPU_MODES = ("host-passthrough", "host-model", "maximum")
# libvirt's names for the kinds of boot device, by Slipway's.
BOOT_DEVICES = {"disk": "hd", "cdrom": "cdrom", "network": "network"}


class Hardware(LenientModel):
    """The virtual hardware of a VM, without its disks and NICs.

    Attributes:
        balloon_bytes: The RAM that the balloon leaves to the guest; 0 without a balloon device.
        max_cores: The number of vCPUs up to which `cores` can grow while the VM runs.
        cpu: The CPU model, or one of HOST_CPU_MODES.
        nested: Whether the guest can run VMs; None if that depends on the CPU model.
        numa: Whether the guest sees NUMA nodes.
        pinning, numa_nodes: The host's CPUs and NUMA nodes that it may use; empty for all.
        isos: The files in its CD drives.
    """

    memory_bytes: int
    balloon_bytes: int
    cores: int
    max_cores: int
    sockets: int
    cpu: str
    nested: bool | None
    numa: bool
    pinning: str
    numa_nodes: str
    hugepages: bool
    machine: str
    firmware: Literal["bios", "uefi"]
    tpm: bool
    display: str
    boot: tuple[str, ...]
    isos: tuple[str, ...]
    pci: tuple[str, ...]
    usb: tuple[str, ...]
    shares: tuple[str, ...] = ()


def read_hardware(vm: Vm) -> Hardware:
    """Return the hardware that a definition names."""
    root, recorded = vm.root, read_host_devices(vm)
    memory, most = read_bytes(root.find("memory")), int(get_text(root.find("vcpu")) or 1)
    has_balloon = get_attribute(root, "devices/memballoon", "model") != "none"
    has_variables = vm.parts_of(DeviceKind.UEFI_VARIABLES) or root.find("os/loader") is not None
    names = {theirs: ours for ours, theirs in BOOT_DEVICES.items()}
    return Hardware(
        # libvirt rounds the size up when it starts the VM.
        memory_bytes=-(-memory // MIB) * MIB,
        balloon_bytes=(read_bytes(root.find("currentMemory")) or memory) if has_balloon else 0,
        cores=int(get_attribute(root, "vcpu", "current") or most),
        max_cores=most,
        sockets=int(get_attribute(root, "cpu/topology", "sockets") or most),
        cpu=vm.cpu_mode if vm.cpu_mode in HOST_CPU_MODES else get_text(root.find("cpu/model")),
        nested=_read_nested(root),
        numa=root.find("cpu/numa") is not None,
        pinning=get_attribute(root, "vcpu", "cpuset"),
        numa_nodes=get_attribute(root, "numatune/memory", "nodeset"),
        hugepages=root.find("memoryBacking/hugepages") is not None,
        machine=get_attribute(root, "os/type", "machine"),
        firmware="uefi" if has_variables else "bios",
        tpm=root.find("devices/tpm") is not None,
        display=get_attribute(root, "devices/graphics", "type", "none"),
        boot=tuple(names.get(x.get("dev", ""), "floppy") for x in root.findall("os/boot")),
        isos=tuple(str(part.source) for part in vm.parts_of(DeviceKind.MEDIA)),
        pci=tuple(sorted((*list_host_devices(root, "pci"), *recorded.pci))),
        usb=tuple(sorted((*list_host_devices(root, "usb"), *recorded.usb))),
        shares=recorded.shares,
    )


def read_display_port(running: Vm) -> int:
    """Return the TCP port of a running VM's VNC or SPICE server; 0 if it has none."""
    port = get_attribute(running.root, "devices/graphics", "port")
    return int(port) if port.isdigit() else 0


def list_display_types(vm: Vm) -> list[str]:
    """Return the protocols of a VM's displays, such as "vnc", in libvirt's order."""
    return [each.get("type", "") for each in vm.root.findall("devices/graphics")]


def has_serial_console(running: Vm) -> bool:
    """Return whether libvirt can open the VM's first console, which must be a pseudo-terminal."""
    return get_attribute(running.root, "devices/console", "type") == "pty"


def read_bytes(element: Element | None) -> int:
    """Return the size in an element with libvirt's `unit` attribute; 0 if there is no element."""
    if element is None:
        return 0
    unit = element.get("unit", "KiB").lower()
    base = 1000 if len(unit) == 2 and unit.endswith("b") else 1024
    scale: int = base ** max("bkmgtpe".find(unit[:1]), 0)
    return int(get_text(element)) * scale


def list_host_devices(root: Element, kind: str) -> dict[str, Element]:
    """Return the passed-through devices of a kind, "pci" or "usb", except recorded ones."""
    found = (x for x in root.findall(f"devices/hostdev[@type='{kind}']") if not is_generated(x))
    return {describe_host_address(each, kind).partition(" ")[2]: each for each in found}


def _read_nested(root: Element) -> bool | None:
    features = root.findall("cpu/feature")
    policies = {
        x.get("policy", "require") for x in features if x.get("name") in VIRTUALIZATION_FLAGS
    }
    return bool(policies - {"disable", "forbid"}) if policies else None
