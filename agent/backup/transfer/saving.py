"""Backs up one guest to a repository."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from agent.backup import containers, definition, files, local_guests, vms
from agent.backup.extras import VmNonDiskData
from agent.backup.labels import BackupLabel
from agent.backup.model import DEFINITION_FILES, BackupKind
from agent.backup.repository import snapshots
from agent.backup.repository.restic import LOCK_WAIT_SECONDS, LOCKED, Restic, ResticError
from agent.backup.transfer import layout, running, stopped
from agent.backup.transfer.segments import SegmentedDisk
from agent.backup.transfer.view import File, View, mount_view
from agent.core.bounded import read_bounded
from agent.core.command_plan import MAX_WARNINGS, Command, plan_described_call
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import ERROR_CHARACTERS, Program, export_variable, start_program
from agent.core.progress import report_output, report_progress, warn
from agent.guest_model import firmware, restore
from agent.guest_model.container import ContainerConfig
from agent.guest_model.identity import abbreviate, read_identity
from agent.guest_model.vm import Vm
from agent.node import hypervisor

# The mount's device number changes, and would make restic store every directory again.
RESTIC_FEATURES = "device-id-for-hardlinks"
# With these options, restic compares only the size and the modification time of a file.
BACKUP_OPTIONS = ("--no-scan", "--ignore-inode", ".")
MAX_BOOT_FILE_BYTES = 1 << 30
# A maintenance locks the repository three times in a row, and users can lock it too.
ATTEMPTS = 10


@dataclass(frozen=True)
class Destination:
    """The repository of a new backup, and what identifies the backup there."""

    restic: Restic
    kind: BackupKind
    guest: str
    owner: str
    label: BackupLabel

    @property
    def group(self) -> str:
        """The group of the guest's snapshots."""
        return snapshots.make_group(self.kind, self.guest, self.owner)

    def plan_step(self, call: Callable[[], object], parts: Sequence[str]) -> Command:
        """Plan the step that reads the guest. A dry run names the disks that it reads."""
        source = f"{' '.join(parts)} of {self.guest}"
        return plan_described_call(call, f"back up {source} to repository {self.restic.name}")

    def prepare(self) -> str:
        """Wait until the repository accepts backups, and return the new backup's name."""
        self.restic.wait_until_free()
        return snapshots.make_snapshot_name(self.restic, self.group)

    def store(self, name: str, view: View, files_count: int, total_bytes: int = 0) -> None:
        """Save the view as a snapshot. Raises SlipwayError unless that has all its files."""
        # While a VM's backup job waits, the blocks that the VM overwrites pile up on the node.
        wait = 0 if self.kind == "vm" else LOCK_WAIT_SECONDS
        arguments = snapshots.make_backup_arguments(self.group, name, files_count, self.label)

        def report(done: int) -> None:
            report_progress(
                f"backing up {self.guest}", done, total_bytes and max(done, total_bytes)
            )

        with mount_view(view) as path, export_variable("RESTIC_FEATURES", RESTIC_FEATURES):
            try:
                summary = snapshots.create_snapshot(
                    self.restic, (*arguments, *BACKUP_OPTIONS), cwd=path, on_bytes=report, wait=wait
                )
            except SlipwayError:
                if view.errors:
                    raise view.errors[0] from None
                raise
        size, stored = summary["total_bytes_processed"], summary["data_added_packed"]
        read = view.read_bytes if self.kind == "vm" else size
        report_output(
            f"{self.guest}: backup {name} has {size / 2**20:.1f} MiB; "
            f"read {read / 2**20:.1f} MiB, stored {stored / 2**20:.1f} MiB"
        )


def plan_vm_backup(name: str, restic: Restic, label: BackupLabel) -> tuple[Command, ...]:
    """Plan a VM's backup, and warn about the parts that it will lack. Raises SlipwayError."""
    vm = Vm(local_guests.read_vm_definition(name)[0])
    extras = vms.read_non_disk_data(vm)
    vms.warn_of_omitted_parts(vm, extras)
    targets = definition.list_saved_disks(vm, extras.stored)
    destination = Destination(restic, "vm", name, vm.uuid, label)
    return (destination.plan_step(partial(_save_vm, destination), targets),)


def _save_vm(destination: Destination) -> None:
    """Begin again if the maintenance has locked the repository just after `prepare`."""
    for attempts_left in reversed(range(ATTEMPTS)):
        try:
            return _try_to_save_vm(destination)
        except ResticError as error:
            if error.status != LOCKED or not attempts_left:
                raise


def _try_to_save_vm(destination: Destination) -> None:
    backup, name = destination.prepare(), destination.guest
    # The VM may have started or stopped while the repository was locked.
    is_active = name in hypervisor.list_active_vms()
    xml, known = local_guests.read_vm_definition(name)
    vm, stamp = Vm(xml), time.time_ns()
    extras = vms.read_non_disk_data(vm)
    targets = definition.list_saved_disks(vm, extras.stored)
    disks: Mapping[str, SegmentedDisk] = {}
    confirm: Callable[[], None] | None = None
    with ExitStack() as stack:
        if not is_active:
            volumes = stopped.find_volumes(vm, targets)
            confirm = stopped.watch_for_start(name, volumes, known=known)
            disks = stack.enter_context(stopped.open_stopped_disks(volumes, stamp))
        elif targets:
            confirm = partial(running.check_job, name, len(targets))
            disks = stack.enter_context(running.open_running_disks(vm, targets, stamp))
        index = layout.DiskIndex(disks={target: each.layout for target, each in disks.items()})
        # The firmware state is read as close to the instant of the disks as possible.
        small = dict(_read_small_files(vm, replace(extras, state=firmware.read_state(vm))))
        small[layout.INDEX_FILE] = index.model_dump_json().encode()
        entries: dict[str, File | SegmentedDisk] = {
            **{layout.name_disk_folder(target): each for target, each in disks.items()},
            **{file: File.of(content) for file, content in small.items()},
        }
        segments = sum(end - first for x in index.disks.values() for first, end in x.present)
        total = sum(each.data_bytes for each in index.disks.values())
        destination.store(
            backup, View(entries, stamp, confirm=confirm), len(small) + segments, total
        )


def _read_small_files(vm: Vm, extras: VmNonDiskData) -> Iterator[tuple[str, bytes]]:
    """Yield the files besides the disks, with the names that a backup in a directory gives them."""
    yield DEFINITION_FILES["vm"], vm.xml.encode()
    yield files.STORED_DEFINITION, extras.stored.xml.encode()
    if firmware.has_uefi_or_tpm_state(extras.stored):
        yield files.FIRMWARE_STATE, firmware.pack(extras.state)
    if extras.autostart:
        yield files.AUTOSTART_MARKER, b""
    for target, path in extras.media.items():
        yield files.medium_path(Path(), target).name, path.read_bytes()
    for role, path in restore.list_boot_files(vm).items():
        try:
            yield files.boot_file_path(Path(), role).name, read_bounded(path, MAX_BOOT_FILE_BYTES)
        except SlipwayError as error:
            warn(f"{vm.name}: not in the backup: the {role} {error}")


def plan_container_backup(name: str, restic: Restic, label: BackupLabel) -> tuple[Command, ...]:
    """Plan a container's backup, with one tar archive for each disk. Raises SlipwayError."""
    source = containers.read_backup_source(name)
    owner = abbreviate(read_identity(ContainerConfig(source.seen.configuration)), name)
    destination = Destination(restic, "container", name, owner, label)
    stable = containers.plan_stable_disks(source.seen, source.volumes, staging=source.staging)
    save = destination.plan_step(
        partial(_save_container, destination, stable), [str(each.disk) for each in stable.disks]
    )
    preconditions = tuple(
        x for disk in stable.disks for x in containers.require_mounted(name, disk)
    )
    return (
        *source.preparation,
        *stable.before,
        *(step for disk in stable.disks for step in disk.plan_open()),
        replace(save, preconditions=preconditions),
        *(step for disk in stable.disks for step in disk.plan_close()),
        *stable.after,
    )


def _save_container(destination: Destination, stable: containers.StableDisks) -> None:
    backup = destination.prepare()
    entries = {name: File.of(text.encode()) for name, text in stable.files.items()}
    with ExitStack() as stack:
        for disk in stable.disks:
            tar = stack.enter_context(start_program(containers.archive_argv(disk, None)))
            entries[containers.get_tar_name(disk.disk)] = _stream_output(tar)
        destination.store(backup, View(entries, time.time_ns()), len(entries))


def _stream_output(program: Program) -> File:
    """Return a program's output as a file, whose last read fails if the program has failed."""
    position = 0

    def read(offset: int, length: int) -> bytes:
        nonlocal position
        if offset != position:
            raise SlipwayError("an archive was not read in order")
        if data := program.read(length):
            position += len(data)
            return data
        result = program.wait()
        if result.status:
            raise CommandFailed(result.argv, result.status, result.stderr[-ERROR_CHARACTERS:])
        for line in result.stderr.splitlines()[:MAX_WARNINGS]:
            warn(line)
        return b""

    return File(0, read)
