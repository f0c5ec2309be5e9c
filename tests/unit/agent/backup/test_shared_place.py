"""A folder of backups that several nodes share, and clocks that are wrong."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from agent.backup.model import (
    Retention,
    list_all_backups,
    make_backup_name,
    select_backup,
)
from agent.backup.retention import delete_expired
from agent.core.errors import SlipwayError

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
MACHINE = "<domain><name>web</name><uuid>{}</uuid></domain>"


def make(place, owner, *times, kind="vm"):
    for time in times:
        folder = place / kind / "web" / time
        folder.mkdir(parents=True)
        text = MACHINE.format(owner) if kind == "vm" else f"lxc.net.0.hwaddr = {owner}\n"
        (folder / "label.json").write_text('{"job": "nightly"}')
        (folder / ("vmconfig.copy.xml" if kind == "vm" else "config")).write_text(text)


def names(backups):
    return [backup.time for backup in backups]


@pytest.mark.parametrize("kind", ["vm", "container"])
def test_another_nodes_guest_of_the_same_name_keeps_its_backups(tmp_path, kind):
    make(tmp_path, "one", "20260101T000000Z", "20260103T000000Z", "20260105T000000Z", kind=kind)
    make(tmp_path, "two", "20260102T000000Z", "20260104T000000Z", kind=kind)
    delete_expired("web", kind, tmp_path, Retention(job="nightly", keep=1))
    found = list_all_backups(tmp_path)
    assert names(found) == ["20260102T000000Z", "20260104T000000Z", "20260105T000000Z"]
    with pytest.raises(SlipwayError, match="backups of 2 guests named web") as caught:
        select_backup(found, "web", None)
    assert "20260104T000000Z (two)" in str(caught.value)
    assert select_backup(found, "web", "20260104T000000Z").owner == "two"


@pytest.mark.parametrize("days", [-400, 0, 7])
def test_a_new_backup_is_the_newest_whatever_the_clock_says(tmp_path, days):
    """Retention would delete it at once if its name came before the others."""
    before = [make_backup_name(NOW + timedelta(days=each)) for each in (-2, -1, 0)]
    new = make_backup_name(NOW + timedelta(days=days), before)
    make(tmp_path, "one", *before, new)
    delete_expired("web", "vm", tmp_path, Retention(job="nightly", keep=1))
    assert names(list_all_backups(tmp_path)) == [new]


@pytest.mark.parametrize("name", ["20261399T000000Z", "00000101T000000Z", "99991231T235959Z"])
def test_a_folder_whose_name_is_no_usable_time_is_ignored(tmp_path, name):
    make(tmp_path, "one", "20260101T000000Z", name)
    assert names(list_all_backups(tmp_path)) == ["20260101T000000Z"]
