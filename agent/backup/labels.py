"""The label of a backup: what the cluster knew about the guest, which its definition lacks."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pydantic import ValidationError

from agent.access.references import read_definition
from agent.access.rights import pool_of
from agent.backup.model import Retention
from agent.backup.plan import insert_before_flush
from agent.core.bounded import read_bounded
from agent.core.command_plan import Command, plan_write_file
from agent.core.errors import SlipwayError
from agent.guest_model.excluded_disks import DISK_KINDS, list_excluded_disks
from agent.guest_model.lxc.record import parse_metadata
from agent.guest_model.vm import Vm
from agent.guests.numbers.model import GuestNumber
from agent.guests.numbers.table import read_number
from agent.ownership.keys import parse_guest_key

LABEL_FILE = "label.json"
MAX_LABEL_BYTES = 1 << 16


class BackupLabel(Retention):
    """The guest's number and pool at the time of the backup, the user's notes, and its job.

    `excluded` has a line for each disk that was excluded from the backup.
    """

    number: GuestNumber | None = None
    pool: str = ""
    notes: str = ""
    excluded: str = ""


def make_label(key: str, notes: str, retention: Retention) -> BackupLabel:
    """Return the label for a new backup. A backup does not depend on the cluster store."""
    number = None
    with suppress(SlipwayError, OSError):
        number = read_number(key)
    excluded = "\n".join(disk for disk, is_saved in read_backup_flags(key).items() if not is_saved)
    values = {"number": number, "pool": pool_of(key), "notes": notes, "excluded": excluded}
    return BackupLabel.model_validate(values | retention.model_dump())


def read_backup_flags(key: str) -> dict[str, bool]:
    """Return whether backups contain each of a guest's disks, by its target or mount path."""
    if not (text := read_definition(key)):
        return {}
    if parse_guest_key(key)[0] == "vm":
        vm = Vm(text)
        excluded = list_excluded_disks(vm)
        return {each.name: each.name not in excluded for each in vm.parts_of(*DISK_KINDS)}
    record = parse_metadata(text)
    return {str(each): each.backup for each in record.disks} if record else {}


def with_label(commands: Sequence[Command], label: BackupLabel) -> tuple[Command, ...]:
    """Add the label to the plan of a backup."""
    text = f"{label.model_dump_json(exclude_defaults=True)}\n"
    return insert_before_flush(commands, LABEL_FILE, lambda path: plan_write_file(path, text))


def read_label(folder: Path, file_name: str = LABEL_FILE) -> BackupLabel:
    """Return a backup's label, which is empty if it is missing or damaged."""
    path = folder / file_name
    with suppress(SlipwayError, OSError, ValidationError):
        if path.is_file() and not path.is_symlink():
            return BackupLabel.model_validate_json(read_bounded(path, MAX_LABEL_BYTES))
    return BackupLabel()
