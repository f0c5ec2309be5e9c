"""`slipway backup run|list|restore|schedule`."""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from datetime import timedelta
from pathlib import Path

from agent.cluster import local
from agent.core.commands import add_explain, execute
from agent.core.errors import SlipwayError
from agent.core.obstacle import obstacle_of
from agent.guests import recovery
from agent.guests.backup import failures, schedule, status, work
from agent.guests.backup.model import backups_in
from agent.guests.backup.schedule import Schedule
from agent.overview import server

KEEP = 7
PLACE = "a folder, or the name of a storage"


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `backup` to the command line."""
    backup = commands.add_parser("backup", help="backups of guests")
    actions = backup.add_subparsers(required=True, metavar="ACTION")
    run = actions.add_parser("run", help="back guests up now, while they run")
    run.add_argument("guests", metavar="GUEST", nargs="*")
    run.add_argument("--all", action="store_true", help="every guest of the node")
    run.add_argument(
        "--cluster",
        action="store_true",
        help="settings of node and cluster too; with a key --all means them, too",
    )
    run.add_argument(
        "--here", action="store_true", help="leave out guests that belong to other members"
    )
    _add_target(run)
    run.set_defaults(function=run_run)
    key = actions.add_parser(
        "key",
        help="say for whom settings are encrypted",
        description="Settings hold secrets. They are encrypted for the owner of this certificate, "
        "whose key no node has.",
    )
    key.add_argument("certificate", type=Path, metavar="CERTIFICATE", help="a file with PEM")
    key.set_defaults(function=run_key)
    recover = actions.add_parser(
        "recover",
        help="say what brings a lost cluster back",
        description="Print the commands that bring guests, storages, groups, replication and "
        "schedules back on new nodes. Nothing is run.",
    )
    recover.add_argument("folder", type=Path, metavar="FOLDER", help="with the decrypted settings")
    recover.add_argument("--from", dest="place", metavar="PLACE", required=True, help=PLACE)
    recover.set_defaults(function=run_recover)
    listing = actions.add_parser("list", help="the backups in a place")
    listing.add_argument("--from", dest="place", metavar="PLACE", required=True, help=PLACE)
    listing.set_defaults(function=run_list)
    state = actions.add_parser("status", help="how old the newest backup of each guest is")
    state.add_argument("--json", action="store_true", help="print an object")
    state.set_defaults(function=run_status)
    restore = actions.add_parser("restore", help="bring a guest back")
    restore.add_argument("guest", metavar="GUEST")
    restore.add_argument("--from", dest="place", metavar="PLACE", required=True, help=PLACE)
    restore.add_argument("--time", help="of the backup, as `list` shows it; default: the newest")
    restore.add_argument("--as", dest="name", metavar="NAME", help="name of the restored guest")
    restore.add_argument(
        "--storage", metavar="POOL", help="for its disks; default: where the node has its guests"
    )
    add_explain(restore)
    restore.set_defaults(function=run_restore)
    timed = actions.add_parser("schedule", help="back guests up again and again")
    timed.add_argument("name", metavar="NAME", help="name of the schedule")
    timed.add_argument("guests", metavar="GUEST", nargs="*", help="default: every guest")
    timed.add_argument("--on", metavar="TIME", help='systemd.time(7): "daily", "Sat 03:00"')
    timed.add_argument("--remove", action="store_true", help="end the schedule")
    _add_target(timed, required=False)
    timed.set_defaults(function=run_schedule)


def _add_target(parser: argparse.ArgumentParser, *, required: bool = True) -> None:
    parser.add_argument("--to", dest="place", metavar="PLACE", required=required, help=PLACE)
    parser.add_argument(
        "--keep",
        type=_positive,
        default=KEEP,
        metavar="N",
        help=f"backups of each guest that stay, {KEEP} by default",
    )
    add_explain(parser)


def _positive(text: str) -> int:
    number = int(text)
    if number < 1:
        raise ValueError(text)
    return number


def run_run(options: argparse.Namespace) -> int:
    """Back up; the exit status is 1 when any guest's backup failed."""
    if bool(options.guests) is options.all and (options.guests or not options.cluster):
        raise SlipwayError("name the guests, or give --all")
    settings = options.cluster or (options.all and recovery.CERTIFICATE.exists())
    own = work.guests() if options.all or options.here else {}
    names = [name for name in options.guests if name in own] if options.here else options.guests
    names = sorted(own) if options.all else names
    if options.here and not names and not settings:
        return 0
    try:
        place = work.place_of(options.place)
        failed = work.run_backups(names, place, options.keep, show=options.explain)
    except (SlipwayError, OSError) as error:
        _note(options, names, dict.fromkeys(names, obstacle_of(error).what))
        raise
    _note(options, names, dict(line.split(": ", 1) for line in failed))
    if settings and not options.explain:
        recovery.save(place, options.keep)
    if failed:
        raise SlipwayError("\n".join(failed))
    return 0


def _note(options: argparse.Namespace, tried: Sequence[str], failed: Mapping[str, str]) -> None:
    """Have the list of problems know how it has ended, where a schedule has its backups."""
    if not options.explain and options.place in {x.place for x in schedule.of_node().values()}:
        failures.note(options.place, tried, failed)
        server.forget("backups")


def run_key(options: argparse.Namespace) -> int:
    """Take the certificate over."""
    recovery.trust(options.certificate.read_text())
    return 0


def run_recover(options: argparse.Namespace) -> int:
    """Print commands."""
    print("\n".join(recovery.commands(options.folder, options.place)))
    return 0


def run_list(options: argparse.Namespace) -> int:
    """Show every complete backup."""
    for backup in backups_in(work.place_of(options.place)):
        print(f"{backup.kind:9}  {backup.time}  {backup.guest}")
    return 0


def run_status(options: argparse.Namespace) -> int:
    """Show the guests of this node."""
    found = status.read()
    if options.json:
        print(found.model_dump_json(indent=2))
        return 0
    for row in found.guests:
        age = "no backup" if row.age is None else str(timedelta(seconds=row.age))
        words = f"{row.kind:10} {row.guest:24} {age:20} {' '.join(row.schedules) or 'no schedule'}"
        notes = ("late" if row.late else "", row.failure or row.error)
        print("  ".join([words, *filter(None, notes)]))
    return 0


def run_restore(options: argparse.Namespace) -> int:
    """Restore a guest; it is not started."""
    place = work.place_of(options.place)
    name = options.name or options.guest
    work.restore(options.guest, place, options.time, name, options.storage, show=options.explain)
    return 0


def run_schedule(options: argparse.Namespace) -> int:
    """Begin, change or end a schedule."""
    if options.remove:
        # An invalid record has no units.
        only_record = not schedule.has_units(options.name) and schedule.is_shared(options.name)
        commands = () if only_record else schedule.remove(options.name)
    else:
        if not options.on or not options.place:
            raise SlipwayError("a schedule needs --on and --to")
        schedule.check_calendar(options.on)
        work.place_of(options.place)
        made = Schedule(options.keep, options.place, tuple(options.guests), options.on)
        commands = schedule.units(options.name, made, shared=local.configured())
        if local.configured():
            schedule.tell(options.name, made, show=options.explain)
    execute(commands, explain=options.explain, undo=True)
    if options.remove:
        schedule.forget(options.name, show=options.explain)
    return 0
