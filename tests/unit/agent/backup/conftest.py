"""Backups in parallel test workers must not wait for each other."""

import pytest

from agent.backup import executor
from agent.backup.repository import access, restic
from agent.backup.repository.model import Repository
from agent.backup.repository.section import SECTION
from agent.backup.transfer import executor as transfer
from agent.configuration import change_section, paths
from tests.restic_files import create_repository


@pytest.fixture(autouse=True)
def own_backup_lock(tmp_path_factory, monkeypatch):
    lock = tmp_path_factory.getbasetemp() / "backup.lock"
    monkeypatch.setitem(executor.back_up_guests.__kwdefaults__, "lock", lock)
    monkeypatch.setitem(transfer.back_up_guests.__kwdefaults__, "lock", lock)


@pytest.fixture(autouse=True)
def own_repository_files(tmp_path, monkeypatch):
    monkeypatch.setattr(restic, "CACHE_DIR", tmp_path / "restic-cache")
    monkeypatch.setattr(access, "RUNTIME_DIR", tmp_path / "restic-runtime")


@pytest.fixture
def vault(tmp_path, monkeypatch):
    """An empty repository in a directory, which the configuration names `vault`."""
    monkeypatch.setattr(paths, "STATE", tmp_path / "configuration")
    settings = Repository(location=str(tmp_path / "vault"), password="the vault's password")
    change_section(SECTION, lambda _: {"vault": settings})
    create_repository(tmp_path / "vault", "the vault's password")
    return access.open_repository("vault")
