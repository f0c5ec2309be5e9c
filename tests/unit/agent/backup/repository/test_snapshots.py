"""Which snapshots of a real repository are backups."""

import pytest

from agent.backup.labels import BackupLabel
from agent.backup.repository import access, snapshots
from agent.core.errors import SlipwayError

GROUP = snapshots.make_group("container", "web", "52:54:00:00:00:01")


def test_only_a_complete_snapshot_is_a_backup(vault, tmp_path):
    (source := tmp_path / "source").mkdir()
    (source / "data").write_text("12345")
    label = BackupLabel(number=100, pool="shop", notes='a, "b" = 100 %\nü')
    whole = snapshots.make_backup_arguments(GROUP, "29990101T000000Z", 1, label, protected=True)
    summary = snapshots.create_snapshot(vault, [*whole, "."], cwd=source)
    later = snapshots.make_snapshot_name(vault, GROUP)
    assert later == "29990101T000001Z"
    with pytest.raises(SlipwayError, match="the backup is incomplete"):
        partial = snapshots.make_backup_arguments(GROUP, later, 2)
        snapshots.create_snapshot(vault, [*partial, "."], cwd=source)
    vault.run("backup", f"--host={GROUP}", source)

    assert [each.is_complete for each in snapshots.list_snapshots(vault)] == [True, False]
    assert all(each.made < "2999" for each in snapshots.list_snapshots(vault))
    assert snapshots.list_repository_backups(vault) == [
        snapshots.RepositoryBackup(
            "container",
            "web",
            "29990101T000000Z",
            "52:54:00:00:00:01",
            summary["snapshot_id"],
            label,
            protected=True,
            size_bytes=5,
        )
    ]
    assert [access.is_repository(each) for each in ("vault", "nas", "/vault")] == [1, 0, 0]
