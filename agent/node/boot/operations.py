"""The operations that check and update the boot files on the system disks."""

from __future__ import annotations

import os
from pathlib import Path

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import report_output
from agent.node import config
from agent.node.boot.esp import (
    Esp,
    boot_sector_is_current,
    find_esp,
    list_esp_files,
    mount_esp,
    plan_esp_changes,
    update_esp,
)
from agent.node.boot.kernels import installed_kernels, list_bootable_kernels, select_unlocking
from agent.node.boot.layout import select_menu_kernels

ROOT = Path("/")
UP_TO_DATE = "up to date"
ADOPTED = "slipway boot: this node was adopted, so Debian maintains its boot loader"


class EspStatus(LenientModel):
    """The state of an EFI system partition. `disk` is empty if the partition is missing."""

    uuid: str
    disk: str
    state: str


class BootStatus(LenientModel):
    """The node's EFI system partitions, and the kernels for its boot menu."""

    esps: tuple[EspStatus, ...]
    kernels: tuple[str, ...]


# Viewers may not call this query, because it mounts the partitions.
@operation("boot.status", role=Role.ADMINISTRATOR, changes=False)
def read_boot_status(_request: Request) -> BootStatus:
    """Return whether the boot files on each system disk are current."""
    node = config.load(config.PATH)
    if node.adopted:
        report_output(ADOPTED)
        return BootStatus(esps=(), kernels=tuple(installed_kernels(ROOT)))
    kernels = _kernels(node)
    esps = []
    for uuid in node.boot.esps:
        esp = find_esp(uuid)
        state = "missing" if esp is None else _state(esp, kernels, node.boot.kernel_parameters)
        esps.append(EspStatus(uuid=uuid, disk=esp.disk if esp else "", state=state))
    return BootStatus(esps=tuple(esps), kernels=tuple(kernels))


def _kernels(node: config.NodeConfig) -> list[str]:
    """Return the kernels for the boot menu, and report those that are omitted."""
    kernels = list_bootable_kernels(ROOT, node.boot.kernel_parameters)
    omitted = sorted(set(installed_kernels(ROOT)).difference(kernels))
    unlocking = select_unlocking(ROOT, omitted, node.boot.kernel_parameters)
    for version in omitted:
        reason = "has no ZFS" if version in unlocking else "cannot unlock the disks"
        report_output(f"slipway boot: Linux {version} is left out: its initrd {reason}")
    return select_menu_kernels(kernels, os.uname().release)


def _state(esp: Esp, kernels: list[str], parameters: tuple[str, ...]) -> str:
    with mount_esp(esp) as folder:
        wanted = list_esp_files(kernels, parameters, esp.uuid, ROOT)
        actions = plan_esp_changes(wanted, folder, ROOT)
        boot_sector = boot_sector_is_current(esp, folder, ROOT)
    if actions:
        return f"{len(actions)} files behind; run: slipway boot sync"
    return UP_TO_DATE if boot_sector else "boot sector behind; run: slipway boot sync"


@operation("boot.sync", role=Role.ROOT, changes=True)
def sync_esps(_request: Request) -> None:
    """Update every EFI system partition; a missing one is reported and skipped.

    Raises SlipwayError if all of them are missing.
    """
    node = config.load(config.PATH)
    if node.adopted:
        report_output(ADOPTED)
        return
    kernels = _kernels(node)
    found = 0
    for uuid in node.boot.esps:
        esp = find_esp(uuid)
        if esp is None:
            report_output(f"slipway boot: the EFI system partition {uuid} is missing, and left out")
            continue
        found += 1
        changes = update_esp(esp, kernels, node.boot.kernel_parameters, ROOT)
        report_output(f"slipway boot: {esp.disk}: {changes or 'no'} changes")
    if not found:
        raise SlipwayError(
            "none of the node's EFI system partitions was found",
            where=str(config.PATH),
            hint="List the partitions with: lsblk -o NAME,PARTTYPENAME,UUID",
            code=ErrorCode.NOT_FOUND,
        )
