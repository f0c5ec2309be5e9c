"""Changes a VM's memory, CPUs, display and passed-through devices. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from copy import deepcopy
from typing import Annotated, ClassVar, Literal
from xml.etree.ElementTree import Element, SubElement

from pydantic import Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.core.request_fields import NONE, OPEN, Option, Restriction
from agent.guest_model.device_names import (
    PCI_ADDRESS,
    USB_IDS,
    PciName,
    ShareName,
    UsbName,
    split_share,
)
from agent.guest_model.document import ensure_child, parse, remove_children, serialize
from agent.guest_model.hardware import (
    BOOT_DEVICES,
    HOST_CPU_MODES,
    MIB,
    VIRTUALIZATION_FLAGS,
    Hardware,
    list_host_devices,
    read_bytes,
    read_hardware,
)
from agent.guest_model.host_devices import (
    make_pci_device,
    read_host_devices,
    with_host_devices,
)
from agent.guest_model.new_vm import BALLOON
from agent.guest_model.vm import Vm

# More vCPUs need an IOMMU with interrupt remapping in the VM.
MAX_CORES = 255
MIN_MEMORY_BYTES = 32 * MIB
HUGEPAGE_BYTES = {"2M": 2 * MIB, "1G": 1024 * MIB}
# Every x86-64 server since 2011 has these features, and current distributions require them.
PORTABLE_CPU = "x86-64-v2-AES"
_PORTABLE_FEATURES = ("aes", "pni", "popcnt", "sse4.1", "sse4.2", "ssse3")
_SPICE_DEVICES = ("*[@type='spicevmc']", "*[@type='spiceport']", "audio[@type='spice']")

Cores = Annotated[int, Field(ge=1, le=MAX_CORES)]
_RANGE = "[0-9]{1,4}(-[0-9]{1,4})?"
NumberSet = Annotated[str, Field(max_length=1024, pattern=f"^({_RANGE}(,{_RANGE})*)?$")]
_PLAIN_NAMES = {"pci": rf"{PCI_ADDRESS}(?<=\.[0-7])", "usb": USB_IDS}


class HardwareChange(Model):
    """New values for the fields of Hardware. None leaves a field unchanged."""

    OPTION_GROUP: ClassVar[str] = "hardware"

    memory_bytes: Annotated[
        Annotated[int, Field(ge=MIN_MEMORY_BYTES, le=1 << 46)] | None,
        OPEN,
        Option("RAM, such as 512M or 4G", "SIZE", name="memory"),
    ] = None
    balloon_bytes: Annotated[
        Annotated[int, Field(ge=0)] | None,
        OPEN,
        Option("RAM that the balloon leaves to the guest", "SIZE", name="balloon", empty=NONE),
    ] = None
    cores: Annotated[Cores | None, OPEN, Option("number of vCPUs", "NUMBER")] = None
    max_cores: Annotated[
        Cores | None, OPEN, Option("limit for adding vCPUs while it runs", "NUMBER")
    ] = None
    sockets: Annotated[Cores | None, OPEN, Option("number of CPU sockets", "NUMBER")] = None
    cpu: Annotated[
        Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$")] | None,
        OPEN,
        Option(
            f"cluster (the best that all members have), {PORTABLE_CPU}, host-model, "
            "host-passthrough, or a model of QEMU",
            "MODEL",
        ),
    ] = None
    nested: Annotated[bool | None, OPEN, Option("let the guest run VMs")] = None
    numa: Annotated[bool | None, OPEN, Option("give it one NUMA node for each socket")] = None
    pinning: Annotated[
        NumberSet | None,
        Restriction("pinning a VM to CPUs of the node"),
        Option("host CPUs for its vCPUs, such as 0-3,8", "CPU,...", name="pin", empty=NONE),
    ] = None
    numa_nodes: Annotated[
        NumberSet | None,
        Restriction("pinning a VM to NUMA nodes"),
        Option("host NUMA nodes for its RAM, such as 0", "NODE,...", empty=NONE),
    ] = None
    hugepages: Annotated[
        Literal["2M", "1G", "none"] | None,
        Restriction("using the node's hugepages", lambda size: size != "none"),
        Option("back its RAM with reserved hugepages"),
    ] = None
    display: Annotated[
        Literal["vnc", "spice", "none"] | None, OPEN, Option("protocol of its screen")
    ] = None
    boot: Annotated[
        Annotated[tuple[Literal["disk", "cdrom", "network"], ...], Field(min_length=1)] | None,
        OPEN,
        Option("boot order", "KIND,...", empty=("",)),
    ] = None
    pci: Annotated[
        Annotated[tuple[PciName, ...], Field(max_length=16)] | None,
        Restriction("passing through a PCI device"),
        Option(
            "PCI device to pass through: an address such as 3b:00.0, or a mapping; "
            "with /TYPE, a mediated device of it",
            "DEVICE",
            empty=NONE,
        ),
    ] = None
    usb: Annotated[
        Annotated[tuple[UsbName, ...], Field(max_length=15)] | None,
        Restriction("passing through a USB device"),
        Option(
            "USB device to pass through: IDs such as 046d:c52b, a port such as 1-1.2, or a mapping",
            "DEVICE",
            empty=NONE,
        ),
    ] = None
    shares: Annotated[
        Annotated[tuple[ShareName, ...], Field(max_length=10)] | None,
        Restriction("sharing a directory of the node"),
        Option(
            "directory of the node, or its mapping, to share with virtiofs",
            "[TAG=]SOURCE[:ro]",
            name="share",
            empty=NONE,
        ),
    ] = None


def with_hardware(vm: Vm, change: HardwareChange, cpu: str = "", flag: str = "vmx") -> Vm:
    """Apply a change. Raises SlipwayError if its values contradict each other or the VM's.

    cpu: the <cpu> element that "cluster" stands for. flag: the node's virtualization extension.
    """
    root, before = vm.copy_root(), read_hardware(vm)
    _set_memory(root, before, change)
    _set_cores(root, before, change)
    if change.cpu is not None:
        _set_cpu_model(root, parse(cpu, "cpu") if cpu else make_cpu(change.cpu))
    nested = before.nested if change.nested is None else change.nested
    if nested is not None and (change.nested is not None or change.cpu is not None):
        _set_nested(ensure_child(root, "cpu"), flag if nested else "")
    if (change.numa, change.memory_bytes, change.cores, change.max_cores, change.sockets) != (
        (None,) * 5
    ):
        _set_numa_cells(root, change)
    _set_placement(root, change)
    if change.display is not None:
        _set_display(ensure_child(root, "devices"), change.display)
    if change.boot is not None:
        remove_children(root, "devices/*", "boot")
        remove_children(root, "os", "boot")
        for each in dict.fromkeys(change.boot):
            SubElement(ensure_child(root, "os"), "boot", dev=BOOT_DEVICES[each])
    changed = _with_passthrough(Vm(serialize(root)), change)
    return vm if changed.xml == serialize(vm.root) else changed


def make_cpu(name: str) -> Element:
    """Return the <cpu> element for a CPU model's name."""
    if name in HOST_CPU_MODES:
        return Element("cpu", mode=name)
    cpu = Element("cpu", mode="custom", match="exact")
    SubElement(cpu, "model", fallback="forbid").text = "qemu64" if name == PORTABLE_CPU else name
    for feature in _PORTABLE_FEATURES if name == PORTABLE_CPU else ():
        SubElement(cpu, "feature", policy="require", name=feature)
    return cpu


def _invalid(message: str) -> SlipwayError:
    return SlipwayError(message, code=ErrorCode.INVALID)


def _set_bytes(element: Element, size: int) -> None:
    element.set("unit", "KiB")
    element.text = str(size >> 10)


def _set_memory(root: Element, before: Hardware, change: HardwareChange) -> None:
    if change.memory_bytes is None and change.balloon_bytes is None:
        return
    memory = -(-(change.memory_bytes or before.memory_bytes) // MIB) * MIB
    if change.balloon_bytes and not MIN_MEMORY_BYTES <= change.balloon_bytes <= memory:
        raise _invalid(f"the balloon's size must be from 32 MiB to the VM's {memory >> 20} MiB")
    _set_bytes(ensure_child(root, "memory"), memory)
    _set_bytes(ensure_child(root, "currentMemory"), change.balloon_bytes or memory)
    if change.balloon_bytes is not None and bool(change.balloon_bytes) != bool(
        before.balloon_bytes
    ):
        balloon = ensure_child(root, "devices/memballoon")
        balloon.clear()
        balloon.attrib.update(BALLOON if change.balloon_bytes else {"model": "none"})


def _set_cores(root: Element, before: Hardware, change: HardwareChange) -> None:
    if (change.cores, change.max_cores, change.sockets) == (None, None, None):
        return
    cores = change.cores or before.cores
    spare = before.max_cores if before.max_cores > before.cores else 0
    most = change.max_cores or max(cores, spare)
    if most < cores:
        raise _invalid(f"the VM cannot have {cores} cores, because its maximum is {most}")
    vcpu = ensure_child(root, "vcpu")
    vcpu.text = str(most)
    vcpu.attrib.pop("current", None)
    if cores < most:
        vcpu.set("current", str(cores))
    if (cores, most) != (before.cores, before.max_cores):
        # This element lists which of the previous vCPUs are online.
        remove_children(root, ".", "vcpus")
    if most != before.max_cores or change.sockets:
        _set_topology(ensure_child(root, "cpu/topology"), most, change.sockets)


def _set_topology(topology: Element, total: int, sockets: int | None) -> None:
    """Keep as much of the previous topology as divides the new number of vCPUs."""
    if sockets and total % sockets:
        raise _invalid(f"{total} cores cannot be divided equally among {sockets} sockets")
    if sockets:
        topology.set("sockets", str(sockets))
    for level in ("sockets", "threads", "dies", "clusters"):
        count = int(topology.get(level, 1))
        count = 1 if total % count else count
        topology.set(level, str(count))
        total //= count
    topology.set("cores", str(total))


def _set_cpu_model(root: Element, new: Element) -> None:
    cpu = ensure_child(root, "cpu")
    for child in ("model", "vendor", "feature"):
        remove_children(cpu, ".", child)
    for name in ("mode", "match", "check", "migratable"):
        cpu.attrib.pop(name, None)
    cpu.attrib.update(new.attrib)
    cpu[:0] = [deepcopy(each) for each in new if each.tag in ("model", "vendor", "feature")]


def _set_nested(cpu: Element, flag: str) -> None:
    """Require one virtualization extension, or with an empty `flag` disable both."""
    if cpu.get("mode", "custom") == "custom" and cpu.find("model") is None:
        cpu.insert(0, make_cpu("qemu64")[0])
    for feature in cpu.findall("feature"):
        name = feature.get("name", "")
        if name in VIRTUALIZATION_FLAGS or (not flag and name.startswith("vmx-")):
            cpu.remove(feature)
    for name in VIRTUALIZATION_FLAGS:
        SubElement(cpu, "feature", policy="require" if name == flag else "disable", name=name)


def _set_numa_cells(root: Element, change: HardwareChange) -> None:
    """libvirt derives the VM's size from its NUMA cells, so they follow the RAM and the vCPUs."""
    if change.numa is False:
        remove_children(root, "cpu", "numa")
    cells, now = root.findall("cpu/numa/cell"), read_hardware(Vm(serialize(root)))
    if change.numa and root.find("cpu/topology") is None:
        _set_topology(ensure_child(root, "cpu/topology"), now.max_cores, 1)
        now = now.model_copy(update={"sockets": 1})
    is_new = change.numa is True and not cells or bool(cells and change.sockets)
    if is_new and len(cells) != now.sockets:
        numa = ensure_child(root, "cpu/numa")
        numa[:] = cells = [Element("cell", id=str(number)) for number in range(now.sockets)]
    if len(cells) > now.max_cores:
        raise _invalid(f"the VM has {len(cells)} NUMA nodes, so it needs as many cores")
    modules = sum(map(read_bytes, root.findall("devices/memory/target/size")))
    for number, cell in enumerate(cells):
        if is_new or change.cores or change.max_cores:
            first, end = _share(now.max_cores, number, len(cells))
            cell.set("cpus", f"{first}-{end - 1}")
        if is_new or change.memory_bytes:
            first, end = _share((now.memory_bytes - modules) // MIB, number, len(cells))
            cell.attrib.update(memory=str((end - first) << 10), unit="KiB")


def _share(total: int, number: int, parts: int) -> tuple[int, int]:
    return total * number // parts, total * (number + 1) // parts


def _set_placement(root: Element, change: HardwareChange) -> None:
    if change.pinning is not None:
        vcpu = ensure_child(root, "vcpu")
        vcpu.text = vcpu.text or "1"
        vcpu.attrib.pop("cpuset", None)
        # Pins of single vCPUs would override the new value.
        remove_children(root, "cputune", "vcpupin")
        if change.pinning:
            vcpu.attrib.update(placement="static", cpuset=change.pinning)
    if change.numa_nodes is not None:
        remove_children(root, "numatune", "memory")
        if change.numa_nodes:
            tune = ensure_child(root, "numatune")
            SubElement(tune, "memory", mode="strict", nodeset=change.numa_nodes)
    if change.hugepages is not None:
        remove_children(root, "memoryBacking", "hugepages")
        if size := HUGEPAGE_BYTES.get(change.hugepages):
            if read_bytes(root.find("memory")) % size:
                raise _invalid(f"the VM's RAM is not a multiple of {change.hugepages}")
            pages = ensure_child(root, "memoryBacking/hugepages")
            SubElement(pages, "page", size=str(size >> 10), unit="KiB")


def _set_display(devices: Element, kind: str) -> None:
    old = devices.findall("graphics")
    if [each.get("type") for each in old] == [kind]:
        return
    remove_children(devices, ".", "graphics")
    for path in _SPICE_DEVICES if kind != "spice" else ():
        remove_children(devices, ".", path)
    if kind == "none":
        return
    graphics = SubElement(devices, "graphics", type=kind, autoport="yes")
    for each in old[:1]:
        kept = ("passwd", "passwdValidTo", "keymap", "listen")
        graphics.attrib.update({key: value for key, value in each.items() if key in kept})
        graphics.extend(each.findall("listen"))
    if kind == "spice" and devices.find("channel[@type='spicevmc']") is None:
        channel = SubElement(devices, "channel", type="spicevmc")
        SubElement(channel, "target", type="virtio", name="com.redhat.spice.0")


def _with_passthrough(vm: Vm, change: HardwareChange) -> Vm:
    """libvirt's XML has the devices that it can name. The others go to Slipway's record."""
    root, recorded = vm.copy_root(), dict[str, tuple[str, ...]]()
    for kind, wanted in (("pci", change.pci), ("usb", change.usb)):
        if wanted is not None:
            present = list_host_devices(root, kind)
            plain = [x for x in wanted if x in present or re.fullmatch(_PLAIN_NAMES[kind], x)]
            # libvirt cannot tell two USB devices with the same IDs apart.
            plain = [x for x in plain if kind == "pci" or wanted.count(x) == 1]
            _set_host_devices(root, kind, plain)
            recorded[kind] = tuple(sorted(x for x in wanted if x not in plain))
    if change.shares is not None:
        recorded["shares"] = tuple(sorted(set(change.shares)))
        if len({split_share(x).tag for x in recorded["shares"]}) < len(recorded["shares"]):
            raise _invalid("two shared directories have the same tag")
    return with_host_devices(Vm(serialize(root)), read_host_devices(vm).model_copy(update=recorded))


def _set_host_devices(root: Element, kind: str, wanted: Sequence[str]) -> None:
    devices, present = ensure_child(root, "devices"), list_host_devices(root, kind)
    for name in present.keys() - set(wanted):
        devices.remove(present[name])
    for name in (each for each in dict.fromkeys(wanted) if each not in present):
        devices.append(make_pci_device(name) if kind == "pci" else _make_usb_device(name))


def _make_usb_device(ids: str) -> Element:
    device = Element("hostdev", mode="subsystem", type="usb", managed="yes")
    # The VM also starts while the device is unplugged.
    source = SubElement(device, "source", startupPolicy="optional")
    for tag, number in zip(("vendor", "product"), ids.split(":"), strict=True):
        SubElement(source, tag, id=f"0x{number}")
    return device
