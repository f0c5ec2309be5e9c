"""A disk that is newer than the guest's is kept, whatever happens while it gets its other name."""

from __future__ import annotations

import pytest

from agent.core import process
from agent.core.command_plan import format_plan
from agent.core.errors import CommandFailed
from agent.ha.replication import diverged_disks
from tests.accidents.actions import CUTS, FAILURES, Incident
from tests.root.agent.guests import disks_in_memory
from tests.root.agent.guests.disks_in_memory import Disks
from tests.unit.agent.own_node import own_folders, stand_in


@pytest.fixture
def node(tmp_path, monkeypatch):
    """The disk has snapshots that the guest's node has too, a newer one, and newer files."""
    monkeypatch.setattr(disks_in_memory, "BTRFS", str(tmp_path))

    def make():
        disks = Disks({})
        disks.add("tank/web", "first")
        for text in ("first", "second", "third"):
            disks.disks["tank/web"].text = text
            disks.do("zfs", "snapshot", f"tank/web@{text}")
        disks.disks["tank/web"].text = "newest"
        monkeypatch.setattr(process, "execute", disks)
        return disks

    return make


@pytest.mark.parametrize("how", [*FAILURES, *CUTS])
def test_the_newest_files_are_kept(node, how):
    number, happened = 0, True
    while happened:
        disks = node()
        known = [str(disks.disks[f"tank/web@{text}"].number) for text in ("first", "second")]
        incident = Incident(number, how)

        def keep(known=known):
            return diverged_disks.rename_diverged_disk("tank/web", "kept", known)

        try:
            incident.meet(keep)
        except (CommandFailed, KeyboardInterrupt):
            pass
        assert "newest" in {disk.text for disk in disks.disks.values()}
        assert keep() == "tank/web.kept"
        assert disks.disks["tank/web.kept"].text == "newest"
        assert disks.disks["tank/web"].text == "second"
        assert disks.snapshots("tank/web") == ["tank/web@first", "tank/web@second"]
        number, happened = number + 1, incident.happened
    assert number > 4


def test_what_is_not_newer_keeps_its_name(node):
    disks = node()
    disks.disks["tank/web"].text = "third"
    known = [str(disk.number) for disk in disks.disks.values()]
    assert diverged_disks.rename_diverged_disk("tank/web", "kept", known) == ""
    assert "tank/web.kept" not in disks.disks


@pytest.mark.parametrize("kind", ["filesystem", "volume"])
def test_only_a_file_system_gives_up_its_place(kind):
    seen = {"tank/web": diverged_disks.DatasetState((), written=1, kind=kind)}
    *before, renamed = diverged_disks.plan_rename_diverged_disk("tank/web", "tank/kept", seen, ())
    leaves = ["zfs unmount tank/web || true", "zfs set canmount=noauto tank/web"]
    assert format_plan(before).splitlines() == (leaves if kind == "filesystem" else [])
    assert renamed.argv == ("zfs", "rename", "tank/web", "tank/kept")


def test_the_replica_goes_on_with_what_was_set_on_the_disk(tmp_path):
    """Not with what it has inherited, or was given to leave its place."""
    answers = """case "$*" in
"get -H -p -o value type,written tank/web") printf 'filesystem\\n5\\n' ;;
"get -H -p -s local -o property,value all tank/web") printf 'canmount\\tnoauto\\na:b\\t9\\t1\\n' ;;
"list -H -d 1 -t snapshot -S createtxg -o name,guid tank/web") printf 'tank/web@a\\t7\\n' ;;
*) exit 1 ;;
esac"""
    with own_folders(tmp_path):
        stand_in("zfs", answers)
        seen = {"tank/web": diverged_disks.read_dataset("tank/web")}
        assert diverged_disks.read_dataset("tank/kept") is None
    *_, clone, _ = diverged_disks.plan_rename_diverged_disk("tank/web", "tank/kept", seen, ["7"])
    assert clone.argv == ("zfs", "clone", "-o", "a:b=9\t1", "tank/kept@a", "tank/web")


def test_a_disk_gets_its_name_back_when_its_replica_cannot_be_made():
    seen = {"tank/web": diverged_disks.DatasetState((("a", "7"),), written=1)}
    renamed, *_ = diverged_disks.plan_rename_diverged_disk("tank/web", "tank/kept", seen, ["7"])
    assert renamed.undo == ("zfs", "rename", "tank/kept", "tank/web")


def test_a_disk_that_is_not_there_has_nothing_newer() -> None:
    assert diverged_disks.plan_rename_diverged_disk("tank/web", "tank/kept", {}, ["7"]) == ()


def test_a_replica_that_cannot_go_on_is_taken_back() -> None:
    seen = {"tank/web": diverged_disks.DatasetState((("a", "7"),), 5)}
    *_, clone, _ = diverged_disks.plan_rename_diverged_disk("tank/web", "tank/kept", seen, ["7"])
    assert clone.undo == ("zfs", "destroy", "tank/web")
