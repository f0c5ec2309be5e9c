"""`slipway backup`: backups of guests and settings, their schedules, and restores."""

from __future__ import annotations

import argparse
import json
from dataclasses import asdict
from datetime import timedelta
from pathlib import Path

from pydantic import SecretStr

from agent.backup import operations
from agent.backup.model import DEFAULT_RETENTION
from agent.backup.replacement.operations import ReplaceRequest, replace_guest
from agent.commands import backup_contents, backup_repository
from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.input_files import read_pem_file
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_values
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.sizes import parse_size
from agent.definitions.lxc.model import MIN_DISK_BYTES

TARGET_HELP = "backup target: a repository, a directory, or the name of a storage"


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
    _add_schedule(actions)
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
        "List the backups in a backup target, with their kind, time and guest.",
        "slipway backup list --from nas",
    )
    _add_source(parser)
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_backups)

    parser = add_command(
        actions,
        "status",
        "show the age of each guest's newest backup",
        "Show the age of the newest backup of each guest of this node, its schedules, and whether "
        "a backup is late or has failed.",
        "slipway backup status",
    )
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_backup_status)


def _add_run(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "run",
        "back up guests now",
        "Back up guests while they run, then delete their oldest backups beyond the retention "
        "count (--keep). Each guest is backed up by its own node. The exit "
        "status is 1 if any backup fails.",
        "slipway backup run web db --to nas --keep 14",
        "slipway backup run --all --to /mnt/backups",
    )
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="guests to back up")
    parser.add_argument("--all", action="store_true", help="back up every guest of this node")
    parser.add_argument(
        "--cluster",
        action="store_true",
        help="also back up the node's and the cluster's settings; --all implies this after "
        "`slipway backup key`",
    )
    parser.add_argument(
        "--here", action="store_true", help="skip guests that belong to other nodes"
    )
    _add_target(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_backup, report="Finished the backup to {place}.")


def _add_schedule(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "schedule",
        "create, change or remove a backup schedule",
        "Back up guests periodically. An existing schedule of the same name is replaced. Removing "
        "a schedule keeps its backups.",
        "slipway backup schedule nightly --on 03:00 --to nas --keep 14",
        "slipway backup schedule nightly --remove",
    )
    parser.add_argument("name", metavar="NAME", help="name of the schedule")
    parser.add_argument(
        "guests", metavar="GUEST", nargs="*", help="guests to back up; default: all"
    )
    parser.add_argument(
        "--on", metavar="TIME", help='systemd calendar event, such as daily or "Sat 03:00"'
    )
    parser.add_argument("--remove", action="store_true", help="remove the schedule")
    _add_target(parser, required=False)
    set_handler(
        parser,
        change_schedule,
        report=lambda options: ("Removed" if options.remove else "Saved")
        + " backup schedule {name}.",
    )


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
    _add_source(parser)
    add_node_option(parser)
    parser.add_argument(
        "--time", help="time of the backup, as `list` shows it; default: the newest"
    )
    parser.add_argument("--as", dest="name", metavar="NAME", help="name of the restored guest")
    parser.add_argument(
        "--storage", metavar="POOL", help="storage for its disks; default: the node's own"
    )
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
    add_request_options(parser, operations.RestoreRequest)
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
        "Replace a stopped guest with one of its backups. The guest is deleted, with its disks and "
        "snapshots, only after a temporary copy has been restored from the backup.",
        "slipway backup replace web --from nas",
    )
    add = parser.add_argument
    add("guest", metavar="GUEST", help="name of the guest")
    add("--from", dest="place", required=True, metavar="TARGET", help=TARGET_HELP)
    add("--time", help="time of the backup, as `list` shows it; default: the guest's own newest")
    add("--storage", metavar="POOL", help="storage for its disks; default: the guest's own")
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(
        parser,
        restore_over_guest,
        question="Delete the disks and snapshots of {guest}, and restore it from the backup?",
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
    _add_source(parser)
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
        "which contain secrets. Keep its private key outside the cluster.",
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
        "schedules of a lost cluster on new nodes. Nothing is run. With --key, the newest settings "
        "in a repository are first decrypted to FOLDER, which must not exist.",
        "slipway backup recover settings --from nas",
    )
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="directory with the decrypted settings"
    )
    backup_repository.add_key_option(parser)
    parser.add_argument("--time", help="with --key, the time of the settings; default: the newest")
    _add_source(parser)
    add_node_option(parser)
    set_handler(parser, print_recovery_commands)


def _add_source(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--from", dest="place", metavar="TARGET", required=True, help=TARGET_HELP)


def _add_target(parser: argparse.ArgumentParser, *, required: bool = True) -> None:
    parser.add_argument("--to", dest="place", metavar="TARGET", required=required, help=TARGET_HELP)
    parser.add_argument(
        "--keep",
        type=_positive,
        default=DEFAULT_RETENTION,
        metavar="N",
        help=f"retention: number of backups to keep per guest; default: {DEFAULT_RETENTION}; "
        "a repository has its own retention",
    )
    add_dry_run_option(parser)


def _parse_disk_storages(text: str) -> list[tuple[str, str]]:
    pairs = [(disk, storage) for disk, _, storage in (x.partition("=") for x in split_commas(text))]
    if not all(map(all, pairs)):
        raise argparse.ArgumentTypeError(f"expected DISK=POOL, such as vdb=nas, not {text!r}")
    return pairs


def _list_guests(options: argparse.Namespace) -> tuple[str, ...]:
    return tuple(name for word in options.guests for name in split_commas(word))


def _positive(text: str) -> int:
    number = int(text)
    if number < 1:
        raise ValueError(text)
    return number


def run_backup(options: argparse.Namespace) -> int:
    """Back up guests. Raises SlipwayError if any guest's backup failed."""
    request = operations.BackupRequest(
        target=options.place,
        guests=_list_guests(options),
        keep=options.keep,
        all=options.all,
        cluster=options.cluster,
        here=options.here,
        dry_run=options.explain,
    )
    return backup_repository.call_and_refresh(options, operations.create_backups, request)


def set_encryption_certificate(options: argparse.Namespace) -> int:
    """Store the certificate that encrypts backups of settings."""
    request = operations.CertificateRequest(
        certificate=SecretStr(read_pem_file(options.certificate))
    )
    call_operation(options, operations.store_certificate, request)
    return 0


def print_recovery_commands(options: argparse.Namespace) -> int:
    """Print the commands for disaster recovery."""
    if key := backup_repository.read_key(getattr(options, "key", None)):
        extraction = operations.ExtractionRequest(
            folder=options.folder.absolute(), target=options.place, key=key, time=options.time
        )
        call_operation(options, operations.extract_settings, extraction)
    request = operations.RecoveryRequest(folder=options.folder.absolute(), target=options.place)
    lines = call_operation(options, operations.list_recovery_commands, request)
    print("\n".join(lines))
    return 0


def show_backups(options: argparse.Namespace) -> int:
    """Show the backups in a target."""
    request = operations.TargetRequest(target=options.place)
    backups = call_operation(options, operations.list_target_backups, request)
    if getattr(options, "json", False):
        print(json.dumps(list(map(asdict, backups)), indent=2))
        return 0
    for backup in backups:
        remarks = [x for x in ("protected", "damaged", "unchecked") if getattr(backup, x)]
        remarks += [repr(backup.notes)] if backup.notes else []
        print(f"{backup.kind:9}", backup.time, backup.guest, *remarks, sep="  ")
    return 0


def show_backup_status(options: argparse.Namespace) -> int:
    """Print the backup status of each guest of a node."""
    result = call_operation(options, operations.read_status, Request())
    if options.json:
        print(result.model_dump_json(indent=2))
        return 0
    for row in result.guests:
        age = "no backup" if row.age is None else str(timedelta(seconds=row.age))
        words = f"{row.kind:10} {row.guest:24} {age:20} {' '.join(row.schedules) or 'no schedule'}"
        notes = ("late" if row.late else "", row.failure or row.error)
        print("  ".join([words, *filter(None, notes)]))
    return 0


def restore_guest(options: argparse.Namespace) -> int:
    """Restore a guest; it is not started."""
    size, pairs = getattr(options, "size", None), getattr(options, "disk_storage", None) or ()
    if len(dict(pairs)) < len(set(pairs)):
        raise SlipwayError("--disk-storage names two storages for one disk", code=ErrorCode.INVALID)
    request = operations.RestoreRequest(
        guest=options.guest,
        target=options.place,
        time=options.time,
        name=options.name,
        storage=options.storage,
        **read_values(operations.RestoreRequest, options),
        disk_storages=dict(pairs),
        size_bytes=parse_size(size, MIN_DISK_BYTES) if size else None,
        dry_run=options.explain,
    )
    return call_change(options, operations.restore_backup, request)


def restore_over_guest(options: argparse.Namespace) -> int:
    """Replace a stopped guest with a backup."""
    request = ReplaceRequest(
        guest=options.guest,
        target=options.place,
        time=options.time,
        storage=options.storage,
        dry_run=options.explain,
    )
    return call_change(options, replace_guest, request)


def delete_backup(options: argparse.Namespace) -> int:
    """Delete one backup."""
    request = operations.DeleteRequest(
        guest=options.guest, target=options.place, time=options.time, dry_run=options.explain
    )
    return call_change(options, operations.delete_backup, request)


def change_schedule(options: argparse.Namespace) -> int:
    """Create, change or remove a schedule."""
    if options.remove:
        removal = operations.RemoveScheduleRequest(name=options.name, dry_run=options.explain)
        return call_change(options, operations.remove_schedule, removal)
    request = operations.ScheduleRequest(
        name=options.name,
        calendar=options.on or "",
        target=options.place or "",
        guests=_list_guests(options),
        keep=options.keep,
        dry_run=options.explain,
    )
    return call_change(options, operations.save_schedule, request)
