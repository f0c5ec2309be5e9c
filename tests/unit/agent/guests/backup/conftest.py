"""Backups in parallel test workers must not wait for each other."""

import pytest

from agent.guests.backup import executor


@pytest.fixture(autouse=True)
def own_backup_lock(tmp_path_factory, monkeypatch):
    lock = tmp_path_factory.getbasetemp() / "backup.lock"
    monkeypatch.setitem(executor.back_up_guests.__kwdefaults__, "lock", lock)
