"""`slipway backup`: backups of guests and settings, their schedules, and restores."""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from datetime import timedelta
from pathlib import Path

from agent.cluster import local_daemons
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.command_plan import add_dry_run_option, run_or_print_plan
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.guests import disaster_recovery
from agent.guests.backup import failures
from agent.guests.backup import operations as backup_operations
from agent.guests.backup import schedule, status
from agent.guests.backup.model import list_all_backups
from agent.guests.backup.schedule import BackupSchedule
from agent.overview import reports

DEFAULT_RETENTION = 7
TARGET_HELP = "backup target: a directory, or the name of a storage"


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
    _add_disaster_recovery(actions)
    parser = add_command(
        actions,
        "list",
        "list the backups in a backup target",
        "List the complete backups in a backup target, with their kind, time and guest.",
        "slipway backup list --from nas",
    )
    _add_source(parser)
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
    set_handler(parser, show_backup_status)


def _add_run(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "run",
        "back up guests now",
        "Back up guests while they run, then delete their oldest backups beyond the retention "
        "count (--keep). The exit status is 1 if any backup fails.",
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
        "Restore a guest from a backup onto this node. The guest is not started.",
        "slipway backup restore web --from nas",
        "slipway backup restore web --from nas --as web-copy",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest in the backup")
    _add_source(parser)
    parser.add_argument(
        "--time", help="time of the backup, as `list` shows it; default: the newest"
    )
    parser.add_argument("--as", dest="name", metavar="NAME", help="name of the restored guest")
    parser.add_argument(
        "--storage", metavar="POOL", help="storage for its disks; default: the node's own"
    )
    add_dry_run_option(parser)
    set_handler(
        parser,
        restore_guest,
        report=lambda options: "Restored guest {guest}" + (" as {name}." if options.name else "."),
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
        "schedules of a lost cluster on new nodes. Nothing is run.",
        "slipway backup recover settings --from nas",
    )
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="directory with the decrypted settings"
    )
    _add_source(parser)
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
        help=f"retention: number of backups to keep per guest; default: {DEFAULT_RETENTION}",
    )
    add_dry_run_option(parser)


def _positive(text: str) -> int:
    number = int(text)
    if number < 1:
        raise ValueError(text)
    return number


def run_backup(options: argparse.Namespace) -> int:
    """Back up guests. Raises SlipwayError if any guest's backup failed."""
    if bool(options.guests) is options.all and (options.guests or not options.cluster):
        raise SlipwayError("name the guests, or give --all")
    settings = options.cluster or (options.all and disaster_recovery.CERTIFICATE.exists())
    own = backup_operations.list_guests_to_back_up() if options.all or options.here else {}
    names = [name for name in options.guests if name in own] if options.here else options.guests
    names = sorted(own) if options.all else names
    if options.here and not names and not settings:
        return 0
    try:
        place = backup_operations.resolve_backup_target(options.place)
        failed = backup_operations.run_backups(names, place, options.keep, show=options.explain)
    except (SlipwayError, OSError) as error:
        _record_result(options, names, dict.fromkeys(names, describe_error_with_remedy(error).what))
        raise
    _record_result(options, names, dict(line.split(": ", 1) for line in failed))
    if settings and not options.explain:
        disaster_recovery.back_up_configuration(place, options.keep)
    if failed:
        raise SlipwayError("\n".join(failed))
    return 0


def _record_result(
    options: argparse.Namespace, tried: Sequence[str], failed: Mapping[str, str]
) -> None:
    """Record the result for `slipway problems`, if a schedule uses this backup target."""
    if not options.explain and options.place in {
        x.place for x in schedule.list_local_schedules().values()
    }:
        failures.record_results(options.place, tried, failed)
        reports.delete_cached_report("backups")


def set_encryption_certificate(options: argparse.Namespace) -> int:
    """Store the certificate that encrypts backups of settings."""
    disaster_recovery.set_backup_encryption_cert(options.certificate.read_text())
    return 0


def print_recovery_commands(options: argparse.Namespace) -> int:
    """Print the commands for disaster recovery."""
    print("\n".join(disaster_recovery.build_recovery_commands(options.folder, options.place)))
    return 0


def show_backups(options: argparse.Namespace) -> int:
    """Show every complete backup."""
    for backup in list_all_backups(backup_operations.resolve_backup_target(options.place)):
        print(f"{backup.kind:9}  {backup.time}  {backup.guest}")
    return 0


def show_backup_status(options: argparse.Namespace) -> int:
    """Print the backup status of each guest of this node."""
    result = status.read_backup_status()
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
    place = backup_operations.resolve_backup_target(options.place)
    name = options.name or options.guest
    backup_operations.restore_guest(
        options.guest, place, options.time, name, options.storage, show=options.explain
    )
    return 0


def change_schedule(options: argparse.Namespace) -> int:
    """Create, change or remove a schedule."""
    if options.remove:
        # An invalid record has no units.
        only_record = not schedule.has_units(options.name) and schedule.is_cluster_schedule(
            options.name
        )
        commands = () if only_record else schedule.plan_remove_schedule(options.name)
    else:
        if not options.on or not options.place:
            raise SlipwayError("a schedule needs --on and --to")
        schedule.check_calendar(options.on)
        backup_operations.resolve_backup_target(options.place)
        new_schedule = BackupSchedule(
            options.keep, options.place, tuple(options.guests), options.on
        )
        commands = schedule.plan_install_units(
            options.name, new_schedule, shared=local_daemons.is_cluster_configured()
        )
        if local_daemons.is_cluster_configured():
            schedule.publish_schedule(options.name, new_schedule, show=options.explain)
    run_or_print_plan(commands, explain=options.explain, undo=True)
    if options.remove:
        schedule.delete_cluster_schedule(options.name, show=options.explain)
    return 0
