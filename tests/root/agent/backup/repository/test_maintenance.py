"""Retention, locks, verification and repair in a real repository."""

import os
import shutil
import socket
import subprocess
import time
from datetime import UTC, datetime, timedelta

import pytest

from agent.backup import checksums, folder_verification, operations
from agent.backup.repository import access, editing, restic, snapshots, state
from tests.restic_files import write_lock
from tests.root.agent.backup.repository.conftest import day, list_times, save
from tests.root.agent.backup.repository.maintenance import (
    VERIFY,
    list_alerts,
    open_window,
    save_two_guests,
)
from tests.unit.agent.own_node import mount, stand_in


def count_bytes(folder):
    return sum(path.stat().st_size for path in folder.glob("data/*/*"))


def test_the_timer_applies_retention_once_a_day(slipway):
    folder = slipway.add("vault", "--keep-last", "1", *open_window())
    for number in (1, 2, 3, 4):
        save("vault", "mail", day(number), os.urandom(1 << 20), files=1 if number < 4 else 2)
    first = ("mail", day(1), "--from", "vault")
    slipway("backup", "set", *first, "--notes", "old")
    slipway("backup", "set", *first, "--protected", "--notes", "Release 2, <b>ü</b>")
    assert "is protected" in slipway("backup", "delete", *first, status=1)
    assert slipway("backup", "list", "--from", "vault").splitlines() == [
        f"container  {day(1)}  mail  protected  'Release 2, <b>ü</b>'",
        f"container  {day(2)}  mail",
        f"container  {day(3)}  mail",
    ]
    assert "verified part 1 of 30: no damage" in slipway.repository("run-due")
    assert list_times("vault") == [day(1), day(3)] and count_bytes(folder) < 2.1 * (1 << 20)
    assert slipway.repository("run-due") == "" and list_alerts() == []
    slipway("backup", "set", *first, "--no-protected", "--notes", "")
    slipway("backup", "delete", *first)
    assert list_times("vault") == [day(3)]


def test_only_a_stale_lock_of_another_node_is_removed(slipway, monkeypatch):
    monkeypatch.setattr(editing, "WAIT_SECONDS", 0)
    folder, now = slipway.add("vault"), datetime.now(UTC)
    dead = write_lock(folder, "node2", now - timedelta(minutes=31), exclusive=True, pid=77)
    save("vault", "mail", day(1))
    assert not dead.exists()
    alive = write_lock(folder, "node3", now - timedelta(minutes=20), exclusive=False, pid=77)
    save("vault", "mail", day(2))
    slipway(*VERIFY)
    assert "has locked it" in slipway("backup", "delete", "mail", day(1), *VERIFY[2:], status=1)
    assert alive.exists() and list_times("vault") == [day(1), day(2)]


def test_the_process_with_the_id_in_a_lock_gets_no_signal(slipway):
    folder, now, host = slipway.add("vault"), datetime.now(UTC), socket.gethostname()
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        fresh, stale = (
            write_lock(folder, host, now - timedelta(minutes=x), exclusive=False, pid=other.pid)
            for x in (1, 31)
        )
        access.open_repository("vault").remove_stale_locks()
    assert other.returncode == 0 and socket.gethostname() == host
    assert fresh.exists() and not stale.exists()


def test_the_bandwidth_limit_slows_uploads_and_downloads(slipway):
    """Only a lower bound is asserted, which a slow host cannot break. 1 MiB is a free burst."""
    slipway.add("vault", "--bandwidth-mib", "1")
    start = time.monotonic()
    save("vault", "mail", day(1), os.urandom(4 << 20))
    saved = time.monotonic()
    slipway(*VERIFY)
    assert saved - start > 2.5 and time.monotonic() - saved > 2.5


def test_a_failed_maintenance_is_an_alert_until_it_succeeds(slipway, tmp_path):
    slipway.add("vault", *open_window()).rename(tmp_path / "away")
    slipway.repository("run-due")
    assert list_alerts() == [("warning", "repository/vault/maintenance")]
    assert "no repository at its location" in slipway.repository("list")
    (tmp_path / "away").rename(tmp_path / "vault")
    slipway.repository("run-due")
    assert list_alerts() == []


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


@pytest.mark.parametrize("damage", [flip, os.unlink, lambda path: os.truncate(path, 1000)])
def test_a_damaged_pack_is_an_alert_until_its_backups_are_deleted(slipway, damage):
    pack, _ = save_two_guests(slipway.add("vault"))
    damage(pack)
    assert pack.name in slipway(*VERIFY, status=1)
    assert list_alerts() == [("danger", "repository/vault/damage")]
    said = slipway.repository("repair", "vault", "--delete-damaged")
    assert f"deleted: container mail {day(2)}" in said
    assert list_times("vault") == [day(1)] and list_alerts() == []


def test_the_scheduled_verification_stops_retention_until_a_backup_heals_the_damage(slipway):
    options = ("--verify-days", "1", "--keep-last", "1", *open_window())
    pack, data = save_two_guests(slipway.add("vault", *options))
    save("vault", "web", day(3))
    flip(pack)
    slipway.repository("run-due")
    assert list_alerts() == [("danger", "repository/vault/damage")]
    assert f"damaged: container mail {day(2)}" in slipway.repository("repair", "vault", status=1)
    assert list_alerts() and len(list_times("vault")) == 3
    save("vault", "mail", day(4), data)
    slipway(*VERIFY)
    assert list_alerts() == []


def test_a_failed_copy_skips_only_the_damaged_backup_and_stops_retention(slipway):
    slipway.add("offsite")
    options = ("--copy-to", "offsite", "--keep-last", "1", "--verify-days", "0")
    pack, _ = save_two_guests(slipway.add("vault", *options))
    save("vault", "web", day(3))
    flip(pack)
    assert "the copy failed" in slipway.repository("maintain", "vault", status=1)
    assert list_times("offsite") == [day(1), day(3)] and len(list_times("vault")) == 3


def test_a_repair_keeps_a_copy_of_the_pack_while_there_is_damage(slipway):
    pack, _ = save_two_guests(slipway.add("vault"))
    flip(pack)
    damaged = pack.read_bytes()
    slipway.repository("repair", "vault", status=1)
    (copy,) = restic.CACHE_DIR.glob("damaged-packs/vault/*/*")
    assert copy.read_bytes() == damaged and not pack.exists()
    slipway.repository("repair", "vault", "--delete-damaged")
    assert not copy.exists()


def test_a_nearly_full_disk_is_freed(slipway, tmp_path):
    (disk := tmp_path / "disk").mkdir()
    mount("tmpfs", disk, "tmpfs", options="size=8M")
    slipway.add("vault", "--keep-last", "1", folder=disk / "vault")
    # Half of the first pack stays in use, so it must be repacked.
    (source := tmp_path / "source").mkdir()
    for name in "ab":
        (source / name).write_bytes(os.urandom(1 << 20))
    for number, names in ((1, "ab"), (3, "a")):
        arguments = snapshots.make_backup_arguments("vm/web/1", day(number), len(names))
        access.open_repository("vault").run(*arguments, *names, cwd=source)
    save("vault", "mail", day(2), os.urandom(5700 << 10))
    save("vault", "mail", day(4))
    assert shutil.disk_usage(disk).free < 1 << 19
    slipway.repository("maintain", "vault")
    assert count_bytes(disk / "vault") < 1.1 * (1 << 20)


def test_a_damaged_index_is_rebuilt(slipway):
    folder = slipway.add("vault")
    save("vault", "web", day(1))
    flip(next(folder.glob("index/*")))
    slipway(*VERIFY, status=1)
    slipway.repository("repair", "vault")
    assert access.open_repository("vault").run("dump", "latest", "stdin").stdout == "data"
    assert not state.read_state("vault").damage


def test_a_damaged_snapshot_is_named(slipway):
    folder = slipway.add("vault")
    save("vault", "web", day(1))
    flip(snapshot := next(folder.glob("snapshots/*")))
    assert snapshot.name[:8] in slipway.repository("repair", "vault", status=1)
    snapshot.unlink()
    slipway(*VERIFY)


def test_the_directory_of_a_schedule_is_verified_monthly(slipway, tmp_path, monkeypatch):
    stand_in("systemctl", "")
    monkeypatch.setattr(
        folder_verification.local_guests, "list_owned_guests", lambda: {"web": "vm"}
    )
    monkeypatch.setattr(operations.executor, "list_guests_to_back_up", dict)
    for guest in ("web", "other"):
        (backup := tmp_path / "place/vm" / guest / day(1)).mkdir(parents=True)
        (backup / "vda.copy.data").write_text("data")
        checksums.write_checksums(backup)
        flip(backup / "vda.copy.data")
    slipway("backup", "job", "create", "nightly", "--on", "daily", "--to", tmp_path / "place")
    said = slipway.repository("run-due")
    assert "vm web" in said and "other" not in said and slipway.repository("run-due") == ""
    assert list_alerts() == [("danger", "node1/damaged-backups")]
    slipway("backup", "delete", "web", day(1), "--from", tmp_path / "place")
    assert list_alerts() == []
    assert "1 of 1 backups" in slipway("backup", "verify", "--from", tmp_path / "place", status=1)


def test_only_a_lasting_failure_makes_a_reader_go_without_a_lock(slipway):
    slipway.add("vault")
    retry = 'echo "Save(<lock/1a2b>) returned error, retrying after 1s: {}" >&2'
    vault = access.open_repository("vault")
    stand_in("restic", retry.format("503 Service Unavailable") + "; sleep 0.2")
    assert vault.choose_reading_options() == ()
    stand_in("restic", retry.format("403 Forbidden") + "; exec sleep 600")
    assert vault.choose_reading_options() == ("--no-lock",)
    stand_in("restic", f'case "$*" in *unlock) exit 1 ;; *) exit {restic.LOCKED} ;; esac')
    assert vault.choose_reading_options() == ("--no-lock",)
