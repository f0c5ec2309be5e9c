"""A folder of backups that several nodes share, and clocks that are wrong."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from agent.core.errors import SlipwayError
from agent.guests.backup.model import backups_in, choose, name_of, outdated

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
MACHINE = "<domain><name>web</name><uuid>{}</uuid></domain>"


def make(place, owner, *times, kind="vm"):
    for time in times:
        folder = place / kind / "web" / time
        folder.mkdir(parents=True)
        text = MACHINE.format(owner) if kind == "vm" else f"lxc.net.0.hwaddr = {owner}\n"
        (folder / ("vmconfig.copy.xml" if kind == "vm" else "config")).write_text(text)


def names(backups):
    return [backup.time for backup in backups]


@pytest.mark.parametrize("kind", ["vm", "container"])
def test_another_nodes_guest_of_the_same_name_keeps_its_backups(tmp_path, kind):
    make(tmp_path, "one", "20260101T000000Z", "20260103T000000Z", "20260105T000000Z", kind=kind)
    make(tmp_path, "two", "20260102T000000Z", "20260104T000000Z", kind=kind)
    found = backups_in(tmp_path)
    assert names(outdated(found, kind, "web", 2, "one")) == ["20260101T000000Z"]
    assert outdated(found, kind, "web", 2, "two") == ()
    with pytest.raises(SlipwayError, match="backups of 2 guests named web") as caught:
        choose(found, "web", None)
    assert "20260104T000000Z (two)" in str(caught.value)
    assert choose(found, "web", "20260104T000000Z").owner == "two"


@pytest.mark.parametrize("days", [-400, 0, 7])
def test_a_new_backup_is_the_newest_whatever_the_clock_says(tmp_path, days):
    """Retention would delete it at once if its name came before the others."""
    before = [name_of(NOW + timedelta(days=each)) for each in (-2, -1, 0)]
    new = name_of(NOW + timedelta(days=days), before)
    make(tmp_path, "one", *before, new)
    found = backups_in(tmp_path)
    assert found[-1].time == new
    assert new not in names(outdated(found, "vm", "web", 1, "one"))


@pytest.mark.parametrize("name", ["20261399T000000Z", "00000101T000000Z", "99991231T235959Z"])
def test_a_folder_whose_name_is_no_usable_time_is_ignored(tmp_path, name):
    make(tmp_path, "one", "20260101T000000Z", name)
    assert names(backups_in(tmp_path)) == ["20260101T000000Z"]
