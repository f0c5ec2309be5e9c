"""Changes a VM's chipset, firmware options, CPU limits and small devices. Pure."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal
from uuid import UUID
from xml.etree.ElementTree import Element, SubElement

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.core.request_fields import NONE, OPEN, Option, Restriction
from agent.guest_model.cd_drives import with_new_seed_drive
from agent.guest_model.devices import (
    AGENT_CHANNEL,
    CPU_PERIOD_MICROSECONDS,
    SIZED_VIDEO,
    Devices,
    list_serial_ports,
    list_watchdogs,
    read_devices,
)
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    remove_children,
    serialize,
)
from agent.guest_model.domain import QEMU_NAMESPACE, parse_smbios_uuid
from agent.guest_model.hardware import VIRTUALIZATION_FLAGS
from agent.guest_model.new_vm import set_chipset, with_firmware
from agent.guest_model.vm import Vm

CpuFlag = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9_.-]{0,31}$")]
SmbiosEntry = Literal["manufacturer", "product", "version", "serial", "sku", "family"]
SmbiosText = Annotated[str, Field(pattern=r"^[ -~]{1,255}$")]
USUAL_CPU_WEIGHT = Restriction("a CPU weight above that of other guests", lambda x: x > 100)


class DeviceChange(Model):
    """New values for the fields of Devices. None leaves a field unchanged."""

    OPTION_GROUP: ClassVar[str] = "devices and limits"

    chipset: Annotated[
        Literal["q35", "i440fx"] | None, OPEN, Option("chipset; only i440fx has IDE")
    ] = None
    machine_version: Annotated[
        Annotated[str, Field(pattern=r"^([0-9]{1,2}\.[0-9]{1,2})?$")] | None,
        OPEN,
        Option("QEMU release whose machine type it has, such as 10.0", "VERSION"),
    ] = None
    uefi: Annotated[bool | None, OPEN, Option("boot with UEFI instead of a BIOS")] = None
    secure_boot: Annotated[
        bool | None,
        OPEN,
        Option("enrol the keys of Secure Boot; only before its first start with UEFI"),
    ] = None
    tpm: Annotated[
        Literal["", "1.2", "2.0"] | None,
        OPEN,
        Option("version of its TPM", name="tpm-version", empty=NONE),
    ] = None
    kvm: Annotated[bool | None, OPEN, Option("use KVM instead of emulating the CPU")] = None
    acpi: Annotated[bool | None, OPEN, Option("give it ACPI")] = None
    local_time: Annotated[
        bool | None, OPEN, Option("keep its clock in local time instead of UTC")
    ] = None
    cpu_flags: Annotated[
        Annotated[dict[CpuFlag, bool], Field(max_length=256)] | None,
        OPEN,
        Option("feature to add to or remove from the CPU model", "FLAG=on/off", empty=NONE),
    ] = None
    cpu_limit: Annotated[
        Annotated[float, Field(ge=0, le=255)] | None,
        OPEN,
        Option("CPU time that it may use; 0 for all", "CPUS"),
    ] = None
    cpu_weight: Annotated[
        Annotated[int, Field(ge=0, le=10000)] | None,
        USUAL_CPU_WEIGHT,
        Option("share of contended CPUs; normally 100", "WEIGHT"),
    ] = None
    agent: Annotated[bool | None, OPEN, Option("give it the channel of the guest agent")] = None
    tablet: Annotated[bool | None, OPEN, Option("give it a USB tablet as its pointer")] = None
    keymap: Annotated[
        Annotated[str, Field(pattern=r"^([a-z]{2}(-[a-z]{2})?)?$")] | None,
        OPEN,
        Option("keyboard layout of its screen, such as de", "LAYOUT", empty=NONE),
    ] = None
    video: Annotated[
        Literal["vga", "cirrus", "vmvga", "qxl", "virtio", "none"] | None,
        OPEN,
        Option("display adapter", "MODEL"),
    ] = None
    video_mib: Annotated[
        Annotated[int, Field(ge=4, le=512)] | None,
        OPEN,
        Option("RAM of the display adapter", "MIB"),
    ] = None
    serial_ports: Annotated[
        tuple[Annotated[int, Field(ge=0, le=3)], ...] | None,
        OPEN,
        Option("number of a serial port, from 0 to 3", "NUMBER", empty=NONE),
    ] = None
    # Neither device reveals anything about the node.
    rng_source: Annotated[
        Literal["", "/dev/urandom", "/dev/random"] | None,
        OPEN,
        Option("the node's device behind its random number generator", empty=NONE),
    ] = None
    rng_bytes: Annotated[
        Annotated[int, Field(ge=0, lt=1 << 31)] | None,
        OPEN,
        Option("random data that it may read in each period; 0 for no limit", "BYTES"),
    ] = None
    rng_period: Annotated[
        Annotated[int, Field(ge=1, lt=1 << 31)] | None,
        OPEN,
        Option("length of that period", "MILLISECONDS"),
    ] = None
    watchdog: Annotated[
        Literal["", "i6300esb", "ib700"] | None,
        OPEN,
        Option("model of its watchdog", name="watchdog-model", empty=NONE),
    ] = None
    watchdog_action: Annotated[
        Literal["", "reset", "shutdown", "poweroff", "pause", "none"] | None,
        OPEN,
        Option("what an expired watchdog does", empty=("default",)),
    ] = None
    scsi_controller: Annotated[
        Literal["virtio-scsi", "lsilogic", "lsisas1078", "vmpvscsi"] | None,
        OPEN,
        Option("model of its first SCSI controller"),
    ] = None
    smbios: Annotated[
        dict[SmbiosEntry, SmbiosText] | None,
        OPEN,
        Option("entry of the SMBIOS table, such as serial=A1", "KEY=TEXT", empty=NONE),
    ] = None
    smbios_uuid: Annotated[
        Annotated[str, AfterValidator(lambda text: text and str(UUID(text)))] | None,
        OPEN,
        Option("UUID that the guest sees instead of the VM's own", "UUID", empty=NONE),
    ] = None
    generation_id: Annotated[
        bool | None, OPEN, Option("tell the guest when it has been restored, cloned or rolled back")
    ] = None


def with_devices(vm: Vm, change: DeviceChange) -> Vm:
    """Apply a change. Raises SlipwayError if its values contradict each other or the VM's."""
    if not (values := change.model_dump(exclude_none=True)):
        return vm
    before = read_devices(vm)
    after = before.model_copy(update=values)
    if after == before:
        return vm
    changed = {name for name, value in after if value != getattr(before, name)}
    _check(after, changed)
    root = vm.copy_root()
    if changed & {"chipset", "machine_version"}:
        set_chipset(root, after.chipset, change.machine_version or "")
    for fields, edit in _EDITS.items():
        if changed.intersection(fields):
            edit(root, after)
    vm = Vm(serialize(root))
    if changed & {"uefi", "secure_boot"}:
        vm = with_firmware(vm, uefi=after.uefi, secure_boot=after.secure_boot)
    return with_new_seed_drive(vm) if "scsi_controller" in changed else vm


def _check(after: Devices, changed: set[str]) -> None:
    problem = ""
    if after.uefi and after.secure_boot and after.chipset != "q35":
        problem = "Secure Boot needs the chipset q35"
    elif "secure_boot" in changed and after.secure_boot and not after.uefi:
        problem = "Secure Boot needs UEFI"
    elif "video_mib" in changed and after.video not in SIZED_VIDEO and after.video_mib != 16:
        problem = f"the RAM of the display adapter {after.video} cannot be changed"
    elif after.cpu_flags.keys() & VIRTUALIZATION_FLAGS:
        problem = "nested virtualization is a setting of its own, and not a CPU flag"
    if problem:
        raise SlipwayError(problem, code=ErrorCode.INVALID)


def _replace(root: Element, parent: str, old: str) -> Element:
    """Remove the matching children of an element, and return that element."""
    remove_children(root, parent, old)
    return ensure_child(root, parent)


def _set_kvm(root: Element, new: Devices) -> None:
    root.set("type", "kvm" if new.kvm else "qemu")


def _set_acpi(root: Element, new: Devices) -> None:
    _replace(root, "features", "acpi").extend([Element("acpi")] if new.acpi else [])


def _set_clock(root: Element, new: Devices) -> None:
    ensure_child(root, "clock").attrib = {"offset": "localtime" if new.local_time else "utc"}


def _set_cpu_flags(root: Element, new: Devices) -> None:
    cpu = ensure_child(root, "cpu")
    for feature in cpu.findall("feature"):
        if feature.get("name") not in VIRTUALIZATION_FLAGS:
            cpu.remove(feature)
    for name, is_enabled in new.cpu_flags.items():
        SubElement(cpu, "feature", policy="require" if is_enabled else "disable", name=name)


def _set_cpu_time(root: Element, new: Devices) -> None:
    quota = round(new.cpu_limit * CPU_PERIOD_MICROSECONDS)
    period = CPU_PERIOD_MICROSECONDS if quota else 0
    values = {"shares": new.cpu_weight, "global_period": period, "global_quota": quota}
    for tag, value in values.items():
        tune = _replace(root, "cputune", tag)
        if value:
            SubElement(tune, tag).text = str(value)


def _set_tpm(root: Element, new: Devices) -> None:
    devices = _replace(root, "devices", "tpm")
    if new.tpm:
        tpm = SubElement(devices, "tpm", model="tpm-crb" if new.tpm == "2.0" else "tpm-tis")
        SubElement(tpm, "backend", type="emulator", version=new.tpm)


def _set_agent(root: Element, new: Devices) -> None:
    devices = _replace(root, "devices", f"channel/target[@name='{AGENT_CHANNEL}']/..")
    if new.agent:
        channel = SubElement(devices, "channel", type="unix")
        SubElement(channel, "target", type="virtio", name=AGENT_CHANNEL)


def _set_tablet(root: Element, new: Devices) -> None:
    devices = _replace(root, "devices", "input[@type='tablet']")
    if new.tablet:
        SubElement(devices, "input", type="tablet", bus="usb")


def _set_keymap(root: Element, new: Devices) -> None:
    for graphics in root.findall("devices/graphics"):
        graphics.attrib.pop("keymap", None)
        if new.keymap:
            graphics.set("keymap", new.keymap)


def _set_video(root: Element, new: Devices) -> None:
    video = SubElement(_replace(root, "devices", "video"), "video")
    size = {"vram": str(new.video_mib << 10)} if new.video in SIZED_VIDEO else {}
    SubElement(video, "model", {"type": new.video, **size})


def _set_serial_ports(root: Element, new: Devices) -> None:
    # libvirt would create the first port again from the console, which mirrors it.
    devices = _replace(root, "devices", "console/target[@type='serial']/..")
    ports = list_serial_ports(root)
    remove_children(devices, ".", "serial")
    for number in sorted(set(new.serial_ports)):
        devices.append(port := ports.get(number, Element("serial", type="pty")))
        ensure_child(port, "target").set("port", str(number))


def _set_rng(root: Element, new: Devices) -> None:
    devices = _replace(root, "devices", "rng")
    if new.rng_source:
        rng = SubElement(devices, "rng", model="virtio")
        if new.rng_bytes:
            SubElement(rng, "rate", bytes=str(new.rng_bytes), period=str(new.rng_period))
        SubElement(rng, "backend", model="random").text = new.rng_source


def _set_watchdog(root: Element, new: Devices) -> None:
    devices, action = ensure_child(root, "devices"), new.watchdog_action or "reset"
    for each in list_watchdogs(root):
        devices.remove(each)
    if new.watchdog:
        SubElement(devices, "watchdog", model=new.watchdog)
    # QEMU has one action for all watchdogs, including that of the chipset.
    for each in devices.findall("watchdog"):
        each.set("action", action)


def _set_scsi_controller(root: Element, new: Devices) -> None:
    devices = ensure_child(root, "devices")
    controller = devices.find("controller[@type='scsi']")
    if controller is None:
        controller = SubElement(devices, "controller", type="scsi", index="0")
    controller.set("model", new.scsi_controller)
    # Another model needs another kind of PCI slot, and has no I/O thread.
    for child in ("address", "driver"):
        remove_children(controller, ".", child)


def _set_smbios(root: Element, new: Devices) -> None:
    if get_attribute(root, "os/smbios", "mode") != "sysinfo":
        ensure_child(root, "os/smbios").set("mode", "sysinfo")
    table = root.find("sysinfo[@type='smbios']")
    table = SubElement(root, "sysinfo", type="smbios") if table is None else table
    system = _replace(table, "system", "entry[@name!='uuid']")
    for name, text in new.smbios.items():
        SubElement(system, "entry", name=name).text = text


def _set_smbios_uuid(root: Element, new: Devices) -> None:
    root[:] = [each for each in root if not parse_smbios_uuid(each)]
    if not new.smbios_uuid:
        return
    if any(str(each.tag).endswith(":commandline") for each in root):
        message = "a VM with its own arguments for QEMU cannot get another SMBIOS UUID"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)
    root.set("xmlns:qemu", QEMU_NAMESPACE)
    line = SubElement(root, "qemu:commandline")
    for value in ("-smbios", f"type=1,uuid={new.smbios_uuid}"):
        SubElement(line, "qemu:arg", value=value)


def _set_generation_id(root: Element, new: Devices) -> None:
    remove_children(root, ".", "genid")
    root.extend([Element("genid")] if new.generation_id else [])


_EDITS = {
    ("kvm",): _set_kvm,
    ("acpi",): _set_acpi,
    ("local_time",): _set_clock,
    ("cpu_flags",): _set_cpu_flags,
    ("cpu_limit", "cpu_weight"): _set_cpu_time,
    ("tpm",): _set_tpm,
    ("agent",): _set_agent,
    ("tablet",): _set_tablet,
    ("keymap",): _set_keymap,
    ("video", "video_mib"): _set_video,
    ("serial_ports",): _set_serial_ports,
    ("rng_source", "rng_bytes", "rng_period"): _set_rng,
    ("watchdog", "watchdog_action"): _set_watchdog,
    ("scsi_controller",): _set_scsi_controller,
    ("smbios",): _set_smbios,
    ("smbios_uuid",): _set_smbios_uuid,
    ("generation_id",): _set_generation_id,
}
