"""`slipway backup`: backups of guests and settings, their schedules, and restores."""

from __future__ import annotations

import argparse
import sys
from datetime import timedelta
from pathlib import Path

from pydantic import SecretStr

from agent.backup import operations
from agent.backup import recovery_operations as recovery
from agent.backup.coverage import read_coverage
from agent.backup.replacement.operations import ReplaceRequest, replace_guest
from agent.backup.restore import operations as restore_operations
from agent.backup.status import GuestBackupStatus
from agent.commands import backup_contents, backup_jobs, backup_repository
from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.guest_options import split_guests
from agent.commands.guest_selection import (
    add_filter_options,
    is_filtered,
    keep_selected,
    search_selected,
)
from agent.commands.input_files import read_pem_file
from agent.commands.output import (
    print_json,
    print_rows,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import is_terminal, set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.sizes import parse_size
from agent.guest_model.lxc.model import MIN_DISK_BYTES


def add_parser(commands: Subcommands) -> None:
    """Add `backup` to the command line."""
    actions = add_command_group(
        commands,
        "backup",
        "back up and restore guests",
        "Back up guests and cluster settings, schedule backups, and restore them.",
        "slipway backup run --all --to nas",
    )
    _add_run(actions)
    backup_jobs.add_parsers(actions)
    _add_restore(actions)
    _add_replace(actions)
    backup_contents.add_parsers(actions)
    _add_delete(actions)
    _add_disaster_recovery(actions)
    backup_repository.add_commands(actions)
    parser = add_command(
        actions,
        "list",
        "list the backups in a backup target",
        "List the backups in a backup target, with their kind, time, guest and job.",
        "slipway backup list --from nas",
    )
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="only the backups of these")
    add_request_options(parser, operations.TargetRequest)
    add_filter_options(parser, None, node_field="")
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_backups)

    parser = add_command(
        actions,
        "status",
        "show the age of each guest's newest backup",
        "Show the age of the newest backup of each guest of this node in the targets of its jobs, "
        "and whether a backup is late or has failed.",
        "slipway backup status",
    )
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_backup_status)

    description = (
        "Print the guests that need no backup, and the age of the saved settings, as JSON."
    )
    parser = add_command(actions, "coverage", INTERNAL, description, "slipway backup coverage")
    set_handler(parser, show_coverage)


def _add_run(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "run",
        "back up guests now",
        "Back up guests while they run. No backup is deleted without --keep, and never one of a "
        "job. Each guest is backed up by its own node. The exit status is 1 if any backup fails.",
        "slipway backup run web db --to nas --keep 14",
        "slipway backup run --all --to /mnt/backups",
        "slipway backup run --pool shop --to nas",
    )
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="guests to back up")
    add_request_options(parser, operations.BackupRequest)
    add_filter_options(parser, None)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_backup, report="Finished the backup to {place}.")


def _add_restore(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "restore",
        "restore a guest from a backup",
        "Restore a guest from a backup onto this node, or the one given. The guest is not started.",
        "slipway backup restore web --from nas",
        "slipway backup restore web --from nas --as web-copy",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest in the backup")
    add_node_option(parser)
    parser.add_argument(
        "--disk-storage",
        action=ListOption,
        type=_parse_disk_storages,
        metavar="DISK=POOL",
        help="another storage for one disk of a VM, such as vdb=nas",
    )
    parser.add_argument(
        "--size",
        metavar="SIZE",
        help="size of a container's root disk, such as 16G; default: as saved, or larger if its "
        "files need that",
    )
    add_request_options(parser, restore_operations.RestoreRequest)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(
        parser,
        restore_guest,
        report=lambda options: "Restored guest {guest}" + (" as {name}." if options.name else "."),
    )


def _add_replace(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "replace",
        "restore a backup over a stopped guest",
        "Replace a stopped guest with one of its backups. The backup is restored beside its disks. "
        "Then its snapshots and the replaced disks are deleted. Disks that the backup lacks are "
        "kept, detached.",
        "slipway backup replace web --from nas",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    add_request_options(parser, ReplaceRequest)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(
        parser,
        restore_over_guest,
        question="Restore {guest}, and delete its snapshots and the disks that are replaced?",
        report="Replaced guest {guest}.",
    )


def _add_delete(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "delete",
        "delete one backup",
        "Delete one backup of a guest from a backup target.",
        "slipway backup delete web 20260301T010000Z --from nas",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest in the backup")
    parser.add_argument("time", metavar="TIME", help="time of the backup, as `list` shows it")
    add_request_options(parser, operations.DeleteRequest)
    add_node_option(parser)
    add_dry_run_option(parser)
    set_handler(
        parser,
        delete_backup,
        question="Delete backup {time} of guest {guest}?",
        report="Deleted backup {time} of guest {guest}.",
    )


def _add_disaster_recovery(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "key",
        "set the certificate that encrypts backups of settings",
        "Set the certificate that encrypts backups of the node's and the cluster's settings, "
        "which contain secrets. A directory or a storage needs it to hold them; a repository "
        "does not. Keep its private key outside the cluster.",
        "slipway backup key backup.crt",
    )
    parser.add_argument(
        "certificate", type=Path, metavar="CERTIFICATE", help="certificate file in PEM format"
    )
    set_handler(
        parser,
        set_encryption_certificate,
        report="Backups of settings are now encrypted for {certificate}.",
    )

    parser = add_command(
        actions,
        "recover",
        "print the commands for disaster recovery",
        "Print the commands that restore the guests, storages, HA groups, replication jobs and "
        "schedules of a lost cluster on new nodes. Nothing is run. If FOLDER does not exist, the "
        "newest settings in a repository are first decrypted to it. That needs --key if the lost "
        "cluster had a backup certificate.",
        "slipway backup recover found --from vault",
    )
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="directory with the decrypted settings"
    )
    backup_repository.add_key_option(parser)
    parser.add_argument("--time", help="time of the settings to decrypt; default: the newest")
    add_request_options(parser, operations.TargetRequest)
    add_node_option(parser)
    set_handler(parser, print_recovery_commands)


def _parse_disk_storages(text: str) -> list[tuple[str, str]]:
    pairs = [(disk, storage) for disk, _, storage in (x.partition("=") for x in split_commas(text))]
    if not all(map(all, pairs)):
        raise argparse.ArgumentTypeError(f"expected DISK=POOL, such as vdb=nas, not {text!r}")
    return pairs


def run_backup(options: argparse.Namespace) -> int:
    """Back up guests. Raises SlipwayError if any guest's backup failed."""
    guests = split_guests(options.guests)
    if is_filtered(options):
        if guests or options.all:
            raise SlipwayError(
                "a filter cannot be combined with names or --all", code=ErrorCode.INVALID
            )
        # A script must not take a mistyped tag for a successful backup.
        if not (guests := tuple(each.name for each in search_selected(options))):
            raise SlipwayError("the filters select no guest", code=ErrorCode.NOT_FOUND)
    request = read_request(operations.BackupRequest, options, guests=guests)
    unknown = _list_guests_of_unknown_state(options)
    status = backup_repository.call_and_refresh(options, operations.create_backups, request)
    if unknown:
        raise SlipwayError(
            f"these guests were not backed up, because their state is unknown: {unknown}",
            code=ErrorCode.UNAVAILABLE,
        )
    return status


def _list_guests_of_unknown_state(options: argparse.Namespace) -> str:
    if not getattr(options, "state", None):
        return ""
    found = search_selected(argparse.Namespace(**vars(options) | {"state": None}))
    return ", ".join(each.name for each in found if each.state == "unknown")


def set_encryption_certificate(options: argparse.Namespace) -> int:
    """Store the certificate that encrypts backups of settings."""
    request = recovery.CertificateRequest(certificate=SecretStr(read_pem_file(options.certificate)))
    call_operation(options, recovery.store_certificate, request)
    return 0


def print_recovery_commands(options: argparse.Namespace) -> int:
    """Print the commands for disaster recovery."""
    folder, key = options.folder.absolute(), backup_repository.read_key(options.key)
    request = recovery.RecoveryRequest(folder=folder, target=options.place)
    extraction = recovery.ExtractionRequest(**dict(request), key=key, time=options.time)
    if key or options.time:
        call_operation(options, recovery.extract_settings, extraction)
    try:
        lines = call_operation(options, recovery.list_recovery_commands, request)
    except SlipwayError as error:
        if error.field != "folder":
            raise
        call_operation(options, recovery.extract_settings, extraction)
        lines = call_operation(options, recovery.list_recovery_commands, request)
    print("\n".join(lines))
    return 0


def show_backups(options: argparse.Namespace) -> int:
    """Show the backups in a target."""
    request = read_request(operations.TargetRequest, options)
    backups = call_operation(options, operations.list_target_backups, request)
    if names := split_guests(getattr(options, "guests", ())):
        backups = tuple(each for each in backups if each.guest in names)
    backups = keep_selected(options, backups, lambda each: each.guest)
    if getattr(options, "json", False):
        return print_json(backups)
    return print_rows("KIND,TIME,GUEST,JOB,REMARKS", map(_format_backup, backups))


def _format_backup(backup: operations.ListedBackup) -> tuple[str, ...]:
    remarks = [x for x in ("protected", "damaged", "unchecked") if getattr(backup, x)]
    remarks += [repr(backup.notes)] if backup.notes else []
    job = "(unknown)" if backup.job is None else backup.job or "(manual)"
    # Scripts expect the guest at the end of a line without remarks.
    job = job if is_terminal(sys.stdout) else ""
    return f"{backup.kind:9}", backup.time, backup.guest, job, "  ".join(remarks)


def show_backup_status(options: argparse.Namespace) -> int:
    """Print the backup status of each guest of a node."""
    result = call_operation(options, operations.read_status, Request())
    if options.json:
        print(result.model_dump_json(indent=2))
        return 0
    return print_rows("KIND,GUEST,AGE,JOBS,PROBLEMS", map(_format_status, result.guests), " ")


def show_coverage(options: argparse.Namespace) -> int:
    """Print the section of the node's report."""
    print(call_operation(options, read_coverage, Request()).model_dump_json())
    return 0


def _format_status(row: GuestBackupStatus) -> tuple[str, ...]:
    never = "no backup job" if not row.schedules and is_terminal(sys.stdout) else "no backup"
    age = never if row.age is None else str(timedelta(seconds=row.age))
    notes = "  ".join(filter(None, ("late" if row.late else "", row.failure or row.error)))
    jobs = " ".join(row.schedules) or "no schedule"
    return f"{row.kind:10}", f"{row.guest:24}", f"{age:20}", f"{jobs} ", notes


def restore_guest(options: argparse.Namespace) -> int:
    """Restore a guest; it is not started."""
    size, pairs = getattr(options, "size", None), getattr(options, "disk_storage", None) or ()
    if len(dict(pairs)) < len(set(pairs)):
        raise SlipwayError("--disk-storage names two storages for one disk", code=ErrorCode.INVALID)
    size = parse_size(size, MIN_DISK_BYTES) if size else None
    request = read_request(
        restore_operations.RestoreRequest, options, disk_storages=dict(pairs), size_bytes=size
    )
    return call_change(options, restore_operations.restore_backup, request)


def restore_over_guest(options: argparse.Namespace) -> int:
    """Replace a stopped guest with a backup."""
    return call_change(options, replace_guest, read_request(ReplaceRequest, options))


def delete_backup(options: argparse.Namespace) -> int:
    """Delete one backup."""
    request = read_request(operations.DeleteRequest, options, time=options.time)
    return call_change(options, operations.delete_backup, request)
