"""Build QEMU's command line from the spec of an emulated server."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

from image.tryout.spec import (
    DiskSpec,
    FirmwareName,
    NicSpec,
    RemovableDriveSpec,
    TapNetwork,
    UserNetwork,
    VmPaths,
    VmSpec,
)

OVMF = Path("/usr/share/OVMF")


@dataclass(frozen=True)
class FirmwareFiles:
    """An OVMF build, and the UEFI variables that a new VM starts with."""

    code: Path
    variables: Path


FIRMWARE: dict[FirmwareName, FirmwareFiles] = {
    "uefi": FirmwareFiles(OVMF / "OVMF_CODE_4M.fd", OVMF / "OVMF_VARS_4M.fd"),
    # These variables have the keys enrolled that sign Debian's shim.
    "uefi-sb": FirmwareFiles(OVMF / "OVMF_CODE_4M.secboot.fd", OVMF / "OVMF_VARS_4M.ms.fd"),
}


@dataclass(frozen=True)
class Accelerator:
    """QEMU's arguments for an accelerator (KVM or TCG) and its CPU model."""

    name: str
    arguments: tuple[str, ...]


KVM = Accelerator("kvm", ("-accel", "kvm", "-cpu", "host"))
# On a CPU with ERMS and FSRM, Linux clears and copies memory with "rep stosb" and "rep movsb".
# Emulation executes those byte by byte, which doubles the boot time.
DISABLED_CPU_FEATURES = ("-erms", "-fsrm")
# On a busy host, Linux sees the TSC drift from the board's timer, marks the TSC unstable and reads
# the board's timer from then on, which uses most of an emulated CPU. It skips that comparison if
# the CPU has these two features. QEMU's TSC qualifies, but advertises them only when forced.
STABLE_TSC_FEATURES = ("x-force-features=on", "+invtsc", "+tsc-adjust")
TCG = Accelerator(
    "tcg",
    (
        "-accel",
        "tcg,thread=multi",
        "-cpu",
        ",".join(("max", *DISABLED_CPU_FEATURES, *STABLE_TSC_FEATURES)),
    ),
)


def make_qemu_command(spec: VmSpec, paths: VmPaths, accelerator: Accelerator) -> list[str]:
    """Return the QEMU command. The VM starts paused, until QMP's `cont`."""
    secure = spec.firmware == "uefi-sb"
    return [
        "qemu-system-x86_64",
        *("-name", spec.name),
        "-nodefaults",
        "-S",
        *("-machine", "q35,smm=on" if secure else "q35"),
        *accelerator.arguments,
        *("-smp", str(spec.cpus)),
        *("-m", str(spec.memory_mib)),
        *("-display", "none"),
        *("-device", "VGA"),
        *("-action", f"reboot={'shutdown' if spec.stop_at_reboot else 'reset'}"),
        # Pausing at power-off allows a last screenshot.
        *("-action", f"shutdown={'poweroff' if spec.outlive else 'pause'}"),
        *("-qmp", f"unix:{_quoted(paths.monitor)},server=on,wait=off"),
        *("-chardev", _serial(paths)),
        *(("-serial", "null") if spec.second_line else ()),
        *("-serial", "chardev:serial" if spec.serial_port else "none"),
        *_firmware(spec, paths),
        *_controllers(spec),
        *(
            word
            for number, disk in enumerate(spec.disks)
            for word in _disk(number, disk, paths, spec)
        ),
        *(word for number, medium in enumerate(spec.media) for word in _medium(number, medium)),
        *(word for number, nic in enumerate(spec.nics) for word in _nic(number, nic, paths, spec)),
        *_kernel(spec),
        *(("-incoming", f"file:{spec.incoming}") if spec.incoming else ()),
        *spec.extra,
    ]


def make_rtc_arguments(spec: VmSpec, now: datetime) -> list[str]:
    """Return the arguments that offset the VM's hardware clock. `now` is in UTC."""
    start = now + timedelta(seconds=spec.rtc_offset)
    return ["-rtc", f"base={start:%Y-%m-%dT%H:%M:%S}"] if spec.rtc_offset else []


def _quoted(path: Path) -> str:
    """Escape a path for a QEMU option list, in which a single comma ends a value."""
    return os.fspath(path).replace(",", ",,")


def _serial(paths: VmPaths) -> str:
    log = f"logfile={_quoted(paths.serial_log)},logappend=off"
    return f"socket,id=serial,path={_quoted(paths.serial)},server=on,wait=off,{log}"


def _firmware(spec: VmSpec, paths: VmPaths) -> Iterator[str]:
    files = FIRMWARE.get(spec.firmware)
    if files is None:
        return
    if spec.firmware == "uefi-sb":
        yield from ("-global", "driver=cfi.pflash01,property=secure,value=on")
    yield from ("-drive", f"if=pflash,format=raw,readonly=on,file={_quoted(files.code)}")
    variables = _quoted(paths.firmware_variables)
    yield from ("-drive", f"if=pflash,format=qcow2,cache=unsafe,file={variables}")


def _controllers(spec: VmSpec) -> Iterator[str]:
    yield from ("-device", "qemu-xhci,id=usb")
    if any(disk.bus == "scsi" for disk in spec.disks):
        yield from ("-device", "virtio-scsi-pci,id=scsi")


def _disk(number: int, disk: DiskSpec, paths: VmPaths, spec: VmSpec) -> Iterator[str]:
    """Yield a disk's arguments. Without `write_cache`, all writes persist without a flush."""
    if spec.write_cache:
        storage = f"cache=writeback,file=nbd+unix:///?socket={_quoted(paths.served_disk(disk))}"
    else:
        storage = f"cache=unsafe,discard=unmap,detect-zeroes=unmap,file={_quoted(paths.disk(disk))}"
    yield from ("-drive", f"if=none,id={disk.name},format=qcow2,{storage}")
    device = {
        "virtio": "virtio-blk-pci",
        "scsi": "scsi-hd,bus=scsi.0",
        "nvme": "nvme",
        "ata": "ide-hd",
    }[disk.bus]
    sectors = f",logical_block_size={disk.sector},physical_block_size={disk.sector}"
    # UEFI keeps its own boot order.
    after_network = spec.firmware == "bios" and any(nic.boot for nic in spec.nics)
    boot = f",bootindex={len(spec.nics) + number}" if after_network else ""
    yield "-device"
    yield (
        f"{device},drive={disk.name},serial={disk.serial or disk.name}"
        f"{sectors if disk.sector != 512 else ''}{boot}"
    )


def _medium(number: int, medium: RemovableDriveSpec) -> Iterator[str]:
    name = f"medium{number}"
    image = f"format=raw,readonly=on,file={_quoted(medium.image)}"
    device = {"cdrom": "ide-cd", "usb": "usb-storage,bus=usb.0"}[medium.kind]
    yield from ("-drive", f"if=none,id={name},{image}")
    boot = f",bootindex={number}" if medium.boot else ""
    yield from ("-device", f"{device},id={name},drive={name}{boot}")


def _nic(number: int, nic: NicSpec, paths: VmPaths, spec: VmSpec) -> Iterator[str]:
    name = f"net{number}"
    if isinstance(nic.network, UserNetwork) and nic.network.wire:
        yield from ("-netdev", _user_network(f"{name}-user", nic.network))
        yield from ("-netdev", _wire(f"{name}-wire", *paths.wire(name)))
        for end in ("user", "wire"):
            hub_port = f"hubport,hubid={number},id={name}-{end}-port,netdev={name}-{end}"
            yield from ("-netdev", hub_port)
        yield from ("-netdev", f"hubport,hubid={number},id={name}")
    elif isinstance(nic.network, UserNetwork):
        yield from ("-netdev", _user_network(name, nic.network))
    elif isinstance(nic.network, TapNetwork):
        yield from ("-netdev", f"tap,id={name},ifname={nic.network.tap},script=no,downscript=no")
    else:
        segment = f"mcast=230.0.0.1:{nic.network.port},localaddr=127.0.0.1"
        yield from ("-netdev", f"socket,id={name},{segment}")
    # BIOS needs QEMU's iPXE ROM to boot from the network. UEFI has its own network stack and cannot
    # load a signed boot loader through iPXE, so the ROM would only slow down every boot.
    boot = f",bootindex={number}" if nic.boot and spec.firmware == "bios" else ",romfile="
    yield from ("-device", f"virtio-net-pci,id={name}-device,netdev={name},mac={nic.mac}{boot}")


def _user_network(name: str, network: UserNetwork) -> str:
    forwards = (
        f",hostfwd=tcp:127.0.0.1:{forward.host}-{forward.address}:{forward.guest}"
        for forward in network.forwards
    )
    dhcp_start = f",dhcpstart={network.dhcp_start}" if network.dhcp_start else ""
    options = "" if network.ipv4 else ",ipv4=off"
    options += f",net={network.cidr}" if network.cidr else ""
    options += ",restrict=on" if network.isolated else ""
    return f"user,id={name}{options}{dhcp_start}{''.join(forwards)}"


def _wire(name: str, test: Path, machine: Path) -> str:
    local = f"local.type=unix,local.path={_quoted(machine)}"
    remote = f"remote.type=unix,remote.path={_quoted(test)}"
    return f"dgram,id={name},{local},{remote}"


def _kernel(spec: VmSpec) -> Iterator[str]:
    if spec.kernel is None:
        return
    yield from ("-kernel", os.fspath(spec.kernel.image))
    yield from ("-append", spec.kernel.command_line)
    if spec.kernel.initrd:
        yield from ("-initrd", os.fspath(spec.kernel.initrd))
