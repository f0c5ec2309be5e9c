"""Execute the actions of a disk replacement."""

from __future__ import annotations

import json
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.progress import report_output
from agent.node import config
from agent.node.boot.esp import add_uefi_boot_entry, find_esp, update_esp
from agent.node.boot.kernels import list_bootable_kernels
from agent.node.boot.partition import esp_options, partition_device
from agent.node.disk import progress
from agent.node.disk.devices import wait_for_devices
from agent.node.disk.model import (
    Action,
    ArrayMember,
    Disk,
    DiskArray,
    EncryptPartition,
    EraseContainer,
    MakeBootable,
    MakeEsp,
    PartitionEntry,
    ReplaceMember,
    SaveEspUuids,
    WriteTable,
)
from agent.node.disk.wipe import zero_ends
from agent.node.encryption import devices, keyring

ROOT = Path("/")
UEFI = Path("/sys/firmware/efi")
LINKS = Path("/dev/disk/by-id")


def execute(action: Action) -> None:
    """Execute one action. Raises SlipwayError."""
    match action:
        case WriteTable():
            wipe_and_partition_disk(action)
        case MakeEsp(partition, uuid, sector_bytes):
            volume = [*esp_options(sector_bytes), "-i", uuid.replace("-", "")]
            run(["mkfs.vfat", *volume, partition])
            run(["udevadm", "trigger", "--settle", partition])
        case SaveEspUuids(uuids):
            save_esp_uuids(uuids)
        case MakeBootable(uuid):
            make_bootable(uuid)
        case EncryptPartition(partition, uuid, label, sector_bytes):
            with keyring.lock_keyring() as keys:
                devices.format_luks_device(partition, uuid, label, sector_bytes, keys)
        case ReplaceMember(group, member, partition):
            replace_member(group, member, partition)
        case EraseContainer(partition, uuid):
            devices.erase_container(partition, uuid)


def wipe_and_partition_disk(action: WriteTable, *, flush_all: bool = True) -> None:
    """Wipe the disk and its partitions, and write the new partition table. The ends of the new
    partitions are wiped too, so that no stale signature becomes active in them.

    With `flush_all`, sfdisk flushes every file system, and so waits for any that is blocked.
    """
    devices.close_containers(action.old)
    for device in (*action.old, action.disk):
        zero_ends(device, 0, read_device_size(device))
    for slot in action.slots:
        zero_ends(action.disk, slot.start * action.sector_bytes, slot.size * action.sector_bytes)
    options = ["--quiet", "--wipe", "always", "--wipe-partitions", "always"]
    options += [] if flush_all else ["--no-tell-kernel"]
    run(["sfdisk", *options, action.disk], input=render_sfdisk_script(action.slots))
    if not flush_all:
        # This fails if udev is rereading the table at the same moment.
        run(["partx", "--update", action.disk], check=False)
    numbers = [slot.number for slot in action.slots]
    wait_for_devices([partition_device(action.disk, number) for number in numbers])


def write_single_partition(disk: Disk, type_uuid: str, name: str) -> str:
    """Wipe a disk, give it one partition of its whole size, and return that one's UUID."""
    alignment = (1 << 20) // disk.sector_bytes
    entry = PartitionEntry(
        1, alignment, (disk.sectors // alignment - 2) * alignment, type_uuid, name
    )
    action = WriteTable(disk.path, (entry,), disk.partitions, disk.sector_bytes)
    wipe_and_partition_disk(action, flush_all=False)
    return read_first_partition_uuid(disk.path)


def read_first_partition_uuid(disk: str) -> str:
    """Read it from the disk itself. udev may still have the UUID of an erased partition."""
    return run(["sfdisk", "--part-uuid", disk, "1"]).stdout.strip().lower()


def read_device_size(device: str) -> int:
    """Return the size of a block device in bytes."""
    return int(run(["lsblk", "--bytes", "--nodeps", "--noheadings", "-o", "SIZE", device]).stdout)


def render_sfdisk_script(slots: tuple[PartitionEntry, ...]) -> str:
    """sfdisk's input for a GPT with these partitions. The BIOS boot partition begins before the
    first mebibyte, which sfdisk would leave free.
    """
    lines = ["label: gpt", "unit: sectors", f"first-lba: {min(slot.start for slot in slots)}"]
    for slot in slots:
        where = f"start={slot.start}, size={slot.size}"
        lines.append(f'{slot.number}: {where}, type={slot.type}, name="{_escaped(slot.name)}"')
    return "\n".join(lines) + "\n"


def _escaped(name: str) -> str:
    """Escape a partition name for sfdisk."""

    def escape(match: re.Match[str]) -> str:
        return "".join(f"\\x{byte:02x}" for byte in match[0].encode())

    return re.sub(r"[^A-Za-z0-9 _.-]", escape, name)


def save_esp_uuids(uuids: tuple[str, ...], path: Path = config.PATH) -> None:
    """Store the ESP UUIDs in node.toml. Raises SlipwayError if the result is invalid."""
    line = f"esps = {json.dumps(list(uuids))}"
    text = re.sub(r"^esps = \[[^]]*\]", line, path.read_text(), count=1, flags=re.MULTILINE)
    if config.parse(text, path).boot.esps != uuids:
        raise SlipwayError("the list of EFI system partitions was not found", where=str(path))
    write_atomically(path, text, mode=0o644)


def make_bootable(uuid: str) -> None:
    """Populate the ESP and create its UEFI boot entry. A refused entry is only a warning."""
    esp = find_esp(uuid)
    if esp is None:
        raise SlipwayError("the new EFI system partition was not found", where=uuid)
    node = config.load()
    parameters = node.boot.kernel_parameters
    update_esp(esp, list_bootable_kernels(ROOT, parameters), parameters, ROOT)
    if UEFI.exists() and (warning := add_uefi_boot_entry(esp, stay_first=True)):
        report_output(f"slipway disk: {warning}")


def wait_for_array(group: DiskArray, member: ArrayMember) -> bool:
    """Wait until the member can be replaced, and return whether that was necessary.

    md refuses a replacement for a working disk while the array's sync thread runs.
    """
    return group.kind == "md" and member.good and progress.wait_for_md_sync(group.name)


def replace_member(group: DiskArray, member: ArrayMember, partition: str) -> None:
    """Replace the member with the partition, and wait until the rebuild is complete."""
    match group.kind:
        case "zfs":
            path = find_by_id_path(partition)
            run(["zpool", "replace", group.name, member.key, path])
            progress.report_percentages(lambda: progress.read_zfs_replacement(group, member, path))
        case "md":
            wait_for_array(group, member)
            _replace_in_array(group.name, member, partition)
        case "btrfs":
            _replace_in_btrfs(group.name, member.key, partition)
            _spread_again(group, member)


def _replace_in_array(array: str, member: ArrayMember, partition: str) -> None:
    run(["mdadm", "--manage", array, "--add", partition])
    if member.good:
        # The old disk stays in service until the new one is in sync.
        run(["mdadm", "--manage", array, "--replace", member.path, "--with", partition])
    progress.report_percentages(lambda: progress.read_md_progress(array, partition))
    if member.disk:
        # Removal fails while the recovery thread runs. Status 1 means that it has ended.
        run(["mdadm", "--wait", array], check=False)
        run(["mdadm", "--manage", array, "--remove", member.path])


def _replace_in_btrfs(place: str, source: str, partition: str) -> None:
    replace = ["btrfs", "replace", "start", "-B", "-f", source, partition, place]
    # Without -B, btrfs would report neither the start of the copy nor its failure.
    with ThreadPoolExecutor(1) as pool:
        copy = pool.submit(run, replace)
        progress.report_percentages(
            lambda: progress.DONE_PERCENT if copy.done() else progress.read_btrfs_progress(place)
        )
        copy.result()


def _spread_again(group: DiskArray, member: ArrayMember) -> None:
    """Restore redundancy: data that btrfs wrote while a disk was missing has only one copy."""
    if not group.profile.startswith("raid1"):
        return
    targets = [f"-{kind}convert={group.profile},soft" for kind in "dms"]
    balance = ["btrfs", "balance", "start", "--force", *targets, group.name]
    try:
        run(balance)
    except CommandFailed as failure:
        error = SlipwayError(
            "the disk is replaced, but the balance failed, so some data may have only one copy",
            where=group.name,
            hint=f"{failure.output}\n  Remove the cause, and then run: {shlex.join(balance)}",
        )
        if not member.disk:
            raise error from None
        # The copy of a present disk has lost no redundancy, and its keys must still be erased.
        report_output(f"slipway disk: {error}")


def find_by_id_path(partition: str, links: Path = LINKS) -> str:
    """Return the partition's best /dev/disk/by-id link, or its kernel name if it has none."""
    there = [link for link in links.glob("*-part*") if str(link.resolve()) == partition]
    # Names with the model and serial number match the label on the physical disk.
    opaque = ("wwn-", "nvme-eui.", "nvme-nvme.", "nvme-uuid.")
    ranks = [(link.name.startswith(opaque), str(link)) for link in there]
    return min(ranks)[1] if ranks else partition
