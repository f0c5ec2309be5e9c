"""Detect this server's hardware without changing anything.

Without root privileges, some information is taken from udev or omitted.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from itertools import chain
from pathlib import Path

from agent.core.command import run
from agent.core.errors import CommandFailed, ToolMissing
from installer.inventory.disks import LSBLK_COLUMNS, Node, disk_nodes, make_disk, partition_paths
from installer.inventory.machine import (
    LSCPU,
    console_exists,
    parse_consoles,
    parse_cpu,
    parse_memory_mib,
    read_dmi,
    read_firmware,
)
from installer.inventory.model import NOMODESET, Disk, Inventory, Lease, VolumeGroup
from installer.inventory.network import parse_leases, read_interfaces
from installer.inventory.signatures import (
    WIPEFS_COLUMNS,
    contents_from_udev,
    parse_pvs,
    parse_wipefs,
)
from installer.inventory.udev import Device, parse_database

SYS = Path("/sys")
PROC = Path("/proc")
# A symlink to the device that the answer file was read from, which is no longer mounted.
ANSWER_DEVICE = Path("/run/slipway-answer-device")


def probe() -> Inventory:
    """Return the inventory of this server.

    Raises CommandFailed or ToolMissing if udev or lsblk cannot be queried.
    """
    devices = parse_database(run(["udevadm", "info", "--export-db"]).stdout)
    cpu_model, cpu_threads, cpu_virtualization = parse_cpu(run(LSCPU).stdout)
    command_line = (PROC / "cmdline").read_text()
    return Inventory(
        firmware=read_firmware(SYS),
        memory_mib=parse_memory_mib((PROC / "meminfo").read_text()),
        cpu_model=cpu_model,
        cpu_threads=cpu_threads,
        cpu_virtualization=cpu_virtualization,
        dmi=read_dmi(SYS),
        consoles=tuple(x for x in parse_consoles(command_line) if console_exists(x, SYS)),
        nomodeset=NOMODESET in command_line.split(),
        disks=_probe_disks({device.properties.get("DEVNAME", ""): device for device in devices}),
        volume_groups=_probe_volume_groups(),
        interfaces=read_interfaces(devices, SYS),
        leases=_probe_leases(),
    )


def _probe_disks(devices: Mapping[str, Device]) -> tuple[Disk, ...]:
    lsblk = run(["lsblk", "--json", "--bytes", "--tree", "--output", LSBLK_COLUMNS]).stdout
    return tuple(_probe_disk(node, devices) for node in disk_nodes(lsblk))


def _probe_disk(node: Node, devices: Mapping[str, Device]) -> Disk:
    paths = (node["path"], *partition_paths(node))
    answer = str(ANSWER_DEVICE.resolve()) if ANSWER_DEVICE.is_symlink() else ""
    if os.geteuid() != 0:
        known = ((path, devices.get(path, Device("")).properties) for path in paths)
        contents = tuple(chain.from_iterable(contents_from_udev(*item) for item in known))
        return make_disk(node, devices, contents, answer=answer)
    command = ["wipefs", "--json", "--no-act", "--output", WIPEFS_COLUMNS, *paths]
    try:
        found = parse_wipefs(paths, run(command).stdout)
    except CommandFailed as error:
        return make_disk(node, devices, (), f"cannot be read: {error.output}", answer)
    return make_disk(node, devices, found, answer=answer)


def _probe_volume_groups() -> tuple[VolumeGroup, ...]:
    if os.geteuid() != 0:
        return ()
    try:
        report = run(["pvs", "--reportformat", "json", "--options", "pv_name,vg_name,vg_uuid"])
    except ToolMissing:
        return ()
    return parse_pvs(report.stdout)


def _probe_leases() -> tuple[Lease, ...]:
    try:
        # nmcli fails if NetworkManager is not running.
        result = run(["nmcli", "--terse", "--fields", "all", "device", "show"], check=False)
    except ToolMissing:
        return ()
    if result.status != 0:
        return ()
    return parse_leases(result.stdout, run(["ip", "-json", "-details", "link", "show"]).stdout)
