"""Writes libvirt's definition of an imported VM. Pure.

Linux names NICs after their PCI addresses, and Windows identifies devices by them. A VM from
Proxmox VE therefore gets that system's PCI bridges, and every device its slot there.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from string import ascii_lowercase
from xml.etree.ElementTree import Element, SubElement, indent

from agent.guest_model.cloud_init import with_cloud_init
from agent.guest_model.document import serialize
from agent.guest_model.new_vm import add_root_ports
from agent.guest_model.nics import NicChange, with_nic
from agent.guest_model.port_policy import without_exceptions
from agent.guest_model.vm import Vm, get_seed_path
from agent.guests.metadata import MetadataRequest
from agent.importing.model import Drive, ForeignVm, Nic, PciSlot
from agent.storage.sources import DeviceSource

FIRMWARE_FOLDER = Path("/usr/share/OVMF")
TARGET_PREFIXES = {"ide": "hd", "virtio": "vd", "sata": "sd", "scsi": "sd"}
HYPERV_FEATURES = ("relaxed", "vapic", "vpindex", "runtime", "synic", "stimer", "reset", "ipi")
CPU_MODES = {"": "host-model", "host": "host-passthrough", "max": "maximum"}
BALLOON_SLOT, AGENT_SLOT, RNG_SLOT = (0, 3), (0, 8), (1, 29)
# The slots of Proxmox VE's bridges. On i440fx, its bridge 0 is the root bus.
I440FX_BRIDGES = {1: (0, 0x1E), 2: (0, 0x1F), 3: (0, 5), 4: (1, 28)}
# On q35, four root ports precede the DMI bridge, which carries the bridges 0 to 3.
Q35_ROOT_PORTS, Q35_ROOT_PORT_SLOT, Q35_DMI_SLOT, Q35_BRIDGES = 4, 0x1C, 0x1E, 4


def name_targets(vm: ForeignVm) -> Iterator[tuple[str, Drive]]:
    """Yield each drive with its name in libvirt, such as "sda"; the disks come first."""
    used: Counter[str] = Counter()
    for drive in sorted(vm.drives, key=lambda drive: drive.is_cdrom):
        prefix = TARGET_PREFIXES[drive.bus]
        high, low = divmod(used[prefix], len(ascii_lowercase))
        used[prefix] += 1
        yield prefix + (ascii_lowercase[high - 1] if high else "") + ascii_lowercase[low], drive


def get_variables_template(vm: ForeignVm) -> Path:
    """Return the file with the initial UEFI variables."""
    return FIRMWARE_FOLDER / f"OVMF_VARS_4M{'.ms' if vm.has_secure_boot_keys else ''}.fd"


def render_definition(vm: ForeignVm, sources: Sequence[DeviceSource], *, has_kvm: bool) -> Vm:
    """Return the definition. `sources` are the disks' volumes, in the order of `name_targets`.

    The VM needs its final name, UUID and bridges. Raises SlipwayError.
    """
    root = Element("domain", type="kvm" if has_kvm else "qemu")
    _add(root, "name", vm.name)
    _add(root, "uuid", vm.uuid)
    if vm.has_generation_id:
        _add(root, "genid")
    _add(root, "memory", vm.memory_mib, unit="MiB")
    _add(root, "vcpu", vm.cores)
    _add_system(root, vm)
    _add_cpu(root, vm, has_kvm)
    _add_features_and_clock(root, vm, has_kvm)
    devices = _Devices(element := _add(root, "devices"), vm)
    for target, drive in name_targets(vm):
        devices.add_drive(target, drive)
    for nic in vm.nics:
        devices.add_nic(nic)
    devices.add_others()
    if vm.chipset == "q35":
        add_root_ports(element)
    definition = without_exceptions(Vm(serialize(root)))
    for (target, _), source in zip(name_targets(vm), sources):
        definition = definition.with_source(target, source)
    for nic in vm.nics:
        link = None if nic.is_connected else False
        change = NicChange(
            mac=nic.mac or None,
            vlan=nic.vlan,
            rate=nic.rate_mbit,
            mtu=nic.mtu,
            connected=link,
            trunks=nic.trunks,
        )
        definition = with_nic(definition, nic.name, change)
    definition = MetadataRequest(**vm.metadata).apply_metadata(definition)
    root = with_cloud_init(definition, vm.cloud_init).copy_root()
    indent(root)
    return Vm(serialize(root))


def _add(parent: Element, tag: str, text: object = None, /, **attributes: object) -> Element:
    element = SubElement(parent, tag, {key: str(value) for key, value in attributes.items()})
    element.text = None if text is None else str(text)
    return element


def _add_system(root: Element, vm: ForeignVm) -> None:
    system = _add(root, "os")
    machine = {"i440fx": "pc", "q35": "q35"}[vm.chipset]
    if vm.machine_version:
        machine = f"pc-{vm.chipset}-{vm.machine_version[0]}.{vm.machine_version[1]}"
    _add(system, "type", "hvm", arch="x86_64", machine=machine)
    if vm.has_uefi:
        variant = ".ms" if vm.has_secure_boot_keys else ".secboot" if vm.has_smm else ""
        code, secure = FIRMWARE_FOLDER / f"OVMF_CODE_4M{variant}.fd", "yes" if vm.has_smm else "no"
        _add(system, "loader", code, readonly="yes", secure=secure, type="pflash")
        _add(system, "nvram", template=get_variables_template(vm))
    if vm.smbios:
        _add(system, "smbios", mode="sysinfo")
        entries = _add(_add(root, "sysinfo", type="smbios"), "system")
        for name, text in vm.smbios.items():
            _add(entries, "entry", text, name=name)


def _add_cpu(root: Element, vm: ForeignVm, has_kvm: bool) -> None:
    mode = CPU_MODES.get(vm.cpu_model, "custom")
    # libvirt's own check would require features of qemu64, such as svm, that QEMU does not enable.
    cpu = _add(root, "cpu", mode=mode if has_kvm or mode == "custom" else "maximum", check="none")
    if mode == "custom":
        _add(cpu, "model", vm.cpu_model, fallback="forbid")
    _add(cpu, "topology", sockets=vm.sockets, cores=vm.cores // vm.sockets, threads=1)
    for name, is_enabled in vm.cpu_features.items():
        _add(cpu, "feature", policy="require" if is_enabled else "disable", name=name)


def _add_features_and_clock(root: Element, vm: ForeignVm, has_kvm: bool) -> None:
    features = _add(root, "features")
    _add(features, "acpi")
    _add(features, "apic")
    if vm.has_smm:
        _add(features, "smm", state="on")
    clock = _add(root, "clock", offset="localtime" if vm.has_local_clock else "utc")
    if vm.is_windows:
        _add(clock, "timer", name="rtc", tickpolicy="catchup")
    if vm.has_hyperv and has_kvm:
        _add(clock, "timer", name="hpet", present="no")
        _add(clock, "timer", name="hypervclock", present="yes")
        hyperv = _add(features, "hyperv")
        _add(hyperv, "spinlocks", state="on", retries=0x1FFF)
        for name in HYPERV_FEATURES:
            _add(hyperv, name, state="on")


class _Devices:
    """Fills <devices>."""

    def __init__(self, element: Element, vm: ForeignVm) -> None:
        self._element, self._vm = element, vm
        # libvirt's index of each of Proxmox VE's bridges that has been added.
        self._bridges: dict[int, int] = {}
        if vm.keeps_pci_slots and vm.chipset == "q35":
            self._add_q35_bridges()
        elif vm.keeps_pci_slots:
            self._bridges[0] = 0
            self._ensure_bridge(1)
            self._ensure_bridge(2)

    def add_drive(self, target: str, drive: Drive) -> None:
        """Add a drive, without its volume."""
        disk = self._add(
            "disk", drive.slot, type="file", device="cdrom" if drive.is_cdrom else "disk"
        )
        driver = {} if drive.is_cdrom else {"discard": "unmap", **drive.driver}
        _add(disk, "driver", name="qemu", type="raw", **driver)
        if drive.is_seed:
            _add(disk, "source", file=get_seed_path(self._vm.uuid))
        _add(
            disk,
            "target",
            dev=target,
            bus=drive.bus,
            **({"rotation_rate": 1} if drive.is_ssd else {}),
        )
        if drive.is_cdrom or drive.is_read_only:
            _add(disk, "readonly")
        for tag, text in drive.identity.items():
            _add(disk, tag, text)
        if drive.boot:
            _add(disk, "boot", order=drive.boot)
        if drive.address:
            _add(disk, "address", type="drive", **drive.address)

    def add_nic(self, nic: Nic) -> None:
        """Add a NIC with its bridge and model."""
        interface = self._add("interface", nic.slot, type="bridge")
        _add(interface, "alias", name=f"ua-{nic.name}")
        _add(interface, "source", bridge=nic.network)
        _add(interface, "model", type=nic.model)
        if nic.queues > 1:
            _add(interface, "driver", queues=nic.queues)
        if nic.boot:
            _add(interface, "boot", order=nic.boot)

    def add_others(self) -> None:
        """Add the controllers, the display and the small devices."""
        vm = self._vm
        for each in vm.controllers:
            model = {"model": each.model} if each.model else {}
            self._add("controller", each.slot, type=each.bus, index=each.index, **model)
        usb = ("ich9-ehci1", "ich9-uhci1", "ich9-uhci2", "ich9-uhci3")
        for name in usb if vm.chipset == "q35" else ("piix3-uhci",):
            self._add("controller", type="usb", index=0, model=name)
        for port in vm.serial_ports:
            _add(self._add("serial", type="pty"), "target", port=port)
        if vm.has_agent:
            self._add("controller", AGENT_SLOT, type="virtio-serial", index=0)
            channel = self._add("channel", type="unix")
            _add(channel, "target", type="virtio", name="org.qemu.guest_agent.0")
        if vm.video != "none":
            self._add("graphics", type="vnc", autoport="yes")
            _add(self._add("video"), "model", type=vm.video)
            if vm.has_tablet:
                self._add("input", type="tablet", bus="usb")
        if vm.tpm:
            tpm = self._add("tpm", model="tpm-tis")
            _add(tpm, "backend", type="emulator", version=vm.tpm, persistent_state="yes")
        if vm.has_rng:
            _add(
                self._add("rng", RNG_SLOT, model="virtio"),
                "backend",
                "/dev/urandom",
                model="random",
            )
        if vm.has_balloon:
            self._add("memballoon", BALLOON_SLOT, model="virtio")
        else:
            self._add("memballoon", model="none")

    def _add(self, tag: str, slot: PciSlot | None = None, /, **attributes: object) -> Element:
        bus = self._ensure_bridge(slot[0]) if slot and self._vm.keeps_pci_slots else None
        device = _add(self._element, tag, **attributes)
        if slot and bus is not None:
            _add(device, "address", type="pci", bus=bus, slot=slot[1])
        return device

    def _ensure_bridge(self, number: int) -> int:
        if number not in self._bridges:
            index = self._bridges[number] = max(self._bridges.values()) + 1
            self._add(
                "controller", I440FX_BRIDGES[number], type="pci", index=index, model="pci-bridge"
            )
        return self._bridges[number]

    def _add_q35_bridges(self) -> None:
        def add(index: int, model: str, **address: object) -> None:
            bridge = self._add("controller", type="pci", index=index, model=model)
            _add(bridge, "address", type="pci", **address)

        for port in range(Q35_ROOT_PORTS):
            add(port + 1, "pcie-root-port", bus=0, slot=Q35_ROOT_PORT_SLOT, function=port)
        dmi = Q35_ROOT_PORTS + 1
        add(dmi, "dmi-to-pci-bridge", bus=0, slot=Q35_DMI_SLOT)
        for number in range(Q35_BRIDGES):
            self._bridges[number] = dmi + 1 + number
            add(self._bridges[number], "pci-bridge", bus=dmi, slot=number + 1)
