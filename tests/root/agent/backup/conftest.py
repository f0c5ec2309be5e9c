"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.backup.conftest import own_backup_lock, own_repository_files, vault

__all__ = ["own_backup_lock", "own_repository_files", "vault"]
