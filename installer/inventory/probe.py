"""Detect this server's hardware without changing anything.

Without root privileges, some information is taken from udev or omitted.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import chain
from pathlib import Path

from agent.core.errors import CommandFailed, ToolMissing
from agent.core.process import run
from agent.network.node.planning.hardware import DhcpLease
from installer.inventory.disks import (
    LSBLK_COLUMNS,
    UNREADABLE_REASON,
    LsblkDevice,
    index_udev_devices,
    list_partition_paths,
    make_disk,
    parse_lsblk_disks,
)
from installer.inventory.drivers import find_driverless
from installer.inventory.model import (
    NOMODESET,
    Disk,
    DriverlessDevice,
    ExistingVolumeGroup,
    Inventory,
)
from installer.inventory.network import parse_leases, read_interfaces
from installer.inventory.platform_info import (
    LSCPU_COMMAND,
    console_exists,
    parse_consoles,
    parse_cpu,
    parse_memory_mib,
    read_boot_mode_and_secure_boot,
    read_dmi,
)
from installer.inventory.signatures import (
    WIPEFS_COLUMNS,
    parse_pvs,
    parse_udev_signatures,
    parse_wipefs,
)
from installer.inventory.udev import UdevDevice, parse_udev_database

SYS_DIR = Path("/sys")
PROC_DIR = Path("/proc")
# A symlink to the device that the answer file was read from, which is no longer mounted.
ANSWER_DEVICE_LINK = Path("/run/slipway-answer-device")


def read_inventory() -> Inventory:
    """Return the inventory of this server.

    Raises CommandFailed or ToolMissing if udev or lsblk cannot be queried.
    """
    devices = _read_udev_database()
    cpu_model, cpu_threads, cpu_virtualization = parse_cpu(run(LSCPU_COMMAND).stdout)
    command_line = (PROC_DIR / "cmdline").read_text()
    return Inventory(
        firmware=read_boot_mode_and_secure_boot(SYS_DIR),
        memory_mib=parse_memory_mib((PROC_DIR / "meminfo").read_text()),
        cpu_model=cpu_model,
        cpu_threads=cpu_threads,
        cpu_virtualization=cpu_virtualization,
        dmi=read_dmi(SYS_DIR),
        consoles=tuple(x for x in parse_consoles(command_line) if console_exists(x, SYS_DIR)),
        nomodeset=NOMODESET in command_line.split(),
        disks=_probe_disks(index_udev_devices(devices)),
        volume_groups=_probe_volume_groups(),
        interfaces=read_interfaces(devices, SYS_DIR),
        leases=_probe_leases(),
        driverless=tuple(find_driverless(devices)),
    )


def probe_driverless() -> Iterator[DriverlessDevice]:
    """Yield the controllers without a driver. udev is asked only once the first is wanted."""
    with suppress(CommandFailed, ToolMissing):
        yield from find_driverless(_read_udev_database())


def _read_udev_database() -> tuple[UdevDevice, ...]:
    return parse_udev_database(run(["udevadm", "info", "--export-db"]).stdout)


def _probe_disks(devices: Mapping[str, UdevDevice]) -> tuple[Disk, ...]:
    lsblk = run(["lsblk", "--json", "--bytes", "--tree", "--output", LSBLK_COLUMNS]).stdout
    nodes = map(_add_nvme_transport, parse_lsblk_disks(lsblk))
    return tuple(_probe_disk(node, devices) for node in nodes)


def _add_nvme_transport(node: LsblkDevice) -> LsblkDevice:
    """lsblk calls every NVMe transport "nvme". The device is a controller, or has several."""
    device = SYS_DIR / "block" / node["name"] / "device"
    files = (*device.glob("transport"), *device.glob("nvme*/transport"))
    found = {file.read_text().strip() for file in files} if node["tran"] == "nvme" else set()
    return {**node, "tran": max(found, key=lambda each: each != "pcie")} if found else node


def _probe_disk(node: LsblkDevice, devices: Mapping[str, UdevDevice]) -> Disk:
    paths = (node["path"], *list_partition_paths(node))
    answer = str(ANSWER_DEVICE_LINK.resolve()) if ANSWER_DEVICE_LINK.is_symlink() else ""
    if os.geteuid() != 0:
        known = ((path, devices.get(path, UdevDevice("")).properties) for path in paths)
        contents = tuple(chain.from_iterable(parse_udev_signatures(*item) for item in known))
        return make_disk(node, devices, contents, answer=answer)
    command = ["wipefs", "--json", "--no-act", "--output", WIPEFS_COLUMNS, *paths]
    try:
        found = parse_wipefs(paths, run(command).stdout)
    except CommandFailed as error:
        return make_disk(node, devices, (), f"{UNREADABLE_REASON}: {error.output}", answer)
    return make_disk(node, devices, found, answer=answer)


def _probe_volume_groups() -> tuple[ExistingVolumeGroup, ...]:
    if os.geteuid() != 0:
        return ()
    try:
        report = run(["pvs", "--reportformat", "json", "--options", "pv_name,vg_name,vg_uuid"])
    except ToolMissing:
        return ()
    return parse_pvs(report.stdout)


def _probe_leases() -> tuple[DhcpLease, ...]:
    try:
        # nmcli fails if NetworkManager is not running.
        result = run(["nmcli", "--terse", "--fields", "all", "device", "show"], check=False)
    except ToolMissing:
        return ()
    if result.status != 0:
        return ()
    return parse_leases(result.stdout, run(["ip", "-json", "-details", "link", "show"]).stdout)
