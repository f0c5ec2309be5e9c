"""Backups that restic has saved again: copied by an old version, or cut by a repair."""

import json
import os
import shutil

import pytest

from agent.backup.replacement import operations as replacement
from agent.backup.repository import access, editing, restic
from agent.core.errors import SlipwayError
from tests.restic_files import replace_snapshot
from tests.root.agent.backup.repository.conftest import day, list_times, save
from tests.root.agent.backup.repository.maintenance import VERIFY, list_alerts, save_two_guests

LIST = ("backup", "list", "--from", "vault")


def drop_summaries(folder):
    """restic 0.16 and older do not know the summary."""
    for path in list((folder / "snapshots").iterdir()):
        record = json.loads(
            access.open_repository("vault").run("cat", "snapshot", path.name).stdout
        )
        del record["summary"]
        replace_snapshot(path, record)
    shutil.rmtree(restic.CACHE_DIR)


def test_backups_without_a_summary_are_listed_and_follow_the_retention(slipway):
    folder = slipway.add("vault")
    for number in (1, 2, 3):
        save("vault", "mail", day(number), os.urandom(10))
    save("vault", "mail", day(4), files=2)
    slipway("backup", "set", "mail", day(1), *LIST[2:], "--protected")
    drop_summaries(folder)
    slipway.repository("maintain", "vault", status=1)
    assert list_times("vault") == [day(1), day(2), day(3), day(4)]
    assert [line.split()[3:] for line in slipway(*LIST).splitlines()] == [
        *(["protected"], [], [], ["damaged"]),
    ]
    slipway("backup", "delete", "mail", day(4), *LIST[2:])
    slipway(*VERIFY)
    slipway.repository("set", "vault", "--keep-last", "1")
    slipway.repository("maintain", "vault")
    assert list_times("vault") == [day(1), day(3)]


def test_a_protected_snapshot_is_never_deleted_as_incomplete(slipway):
    slipway.add("vault")
    save("vault", "mail", day(1), files=2)
    access.open_repository("vault").run("tag", "--add", "protected")
    save("vault", "mail", day(2), files=2)
    slipway.repository("maintain", "vault")
    assert list_times("vault") == [day(1)]


@pytest.mark.parametrize("options", [(), ("--forget",)], ids=["kept", "forgotten"])
def test_a_backup_that_restic_has_repaired_is_shown_as_damaged(slipway, options):
    pack, _ = save_two_guests(slipway.add("vault"))
    save("vault", "mail", day(1))
    pack.unlink()
    vault = access.open_repository("vault")
    vault.run("repair", "index")
    vault.run("repair", "snapshots", *options)
    assert slipway(*LIST).splitlines() == [
        f"container  {day(1)}  mail",
        f"container  {day(2)}  mail  damaged",
        f"container  {day(1)}  web",
    ]
    assert editing.find_readable_backup(vault, "mail", None).time == day(1)
    slipway(*VERIFY, status=1)
    assert list_alerts() == [("danger", "repository/vault/damage")]
    if options:
        with pytest.raises(SlipwayError, match="is damaged"):
            request = replacement.ReplaceRequest(guest="mail", target="vault")
            replacement._find_backup(request, replacement.ClusterSnapshot())
    slipway.repository("repair", "vault", "--delete-damaged")
    assert list_times("vault") == [day(1), day(1)] and list_alerts() == []
