"""Backups in their folders: names, which is chosen, and which go."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.backup.model import (
    Backup,
    BackupKind,
    Retention,
    list_all_backups,
    make_backup_name,
    select_backup,
)
from agent.core.errors import SlipwayError

TIMES = ("20261119T010000Z", "20261120T010000Z", "20261121T010000Z")


def backups(*names: str, kind: BackupKind = "vm") -> tuple[Backup, ...]:
    return tuple(Backup(kind, "web", name, Path("/b/vm/web", name)) for name in names)


def test_a_name_is_the_time_in_utc() -> None:
    assert make_backup_name(datetime(2026, 11, 21, 1, tzinfo=UTC)) == TIMES[2]


def test_a_new_backup_comes_after_the_others_whatever_the_clock_says() -> None:
    assert make_backup_name(datetime(2020, 1, 1, tzinfo=UTC), TIMES) == "20261121T010001Z"


def test_only_complete_backups_count(tmp_path: Path) -> None:
    for name in (*TIMES, f"{TIMES[0]}.partial", "notes"):
        (tmp_path / "vm" / "web" / name).mkdir(parents=True)
    (tmp_path / "container" / "mail" / TIMES[1]).mkdir(parents=True)
    found = list_all_backups(tmp_path)
    assert [(each.kind, each.guest, each.time) for each in found] == [
        *(("vm", "web", time) for time in TIMES),
        ("container", "mail", TIMES[1]),
    ]


def test_the_newest_or_the_one_of_a_time_is_chosen() -> None:
    assert select_backup(backups(*TIMES), "web", None).time == TIMES[2]
    assert select_backup(backups(*TIMES), "web", TIMES[0]).time == TIMES[0]
    with pytest.raises(SlipwayError, match="no backup of web from never") as told:
        select_backup(backups(*TIMES), "web", "never")
    assert f"available backups: {', '.join(TIMES)}" in str(told.value)
    with pytest.raises(SlipwayError, match="no backup of mail"):
        select_backup(backups(*TIMES), "mail", None)
    both = (*backups(*TIMES), *backups(TIMES[0], kind="container"))
    with pytest.raises(SlipwayError, match="both a VM and a container"):
        select_backup(both, "web", None)


@pytest.mark.parametrize(
    ("keep", "gone"), [(1, TIMES[:2]), (2, TIMES[:1]), (3, ()), (4, ()), (5, ())]
)
def test_the_oldest_go(keep: int, gone: tuple[str, ...]) -> None:
    assert Retention(job="nightly", keep=keep).select_expired(TIMES) == gone
    assert (
        Retention(keep=keep).select_expired(TIMES) == Retention(job="").select_expired(TIMES) == ()
    )


def test_backups_of_two_guests_with_one_name_are_told_apart(tmp_path: Path) -> None:
    """Its definition may be missing; nodes that share a place have left them."""
    for time in TIMES[:2]:
        (tmp_path / "vm/web" / time).mkdir(parents=True)
    xml = "<domain><name>web</name><uuid>3b6f</uuid></domain>"
    (tmp_path / "vm/web" / TIMES[0] / "vmconfig.copy.xml").write_text(xml)
    with pytest.raises(SlipwayError, match="backups of 2 guests named web") as told:
        select_backup(list_all_backups(tmp_path), "web", None)
    assert told.value.hint.endswith(f"{TIMES[0]} (3b6f), {TIMES[1]} (unknown)")
