"""A standalone node whose command line manages real repositories."""

import logging
import os

import pytest

from agent.__main__ import main
from agent.backup import disaster_recovery
from agent.backup.repository import access, snapshots
from agent.configuration import paths
from agent.core import event_log
from agent.core.process import run
from agent.node import hypervisor
from agent.runtime.tasks import files
from tests.restic_files import create_repository
from tests.unit.agent.own_node import own_folders, own_network

PASSWORD = "a password of the repository"


class CommandLine:
    """Runs `slipway`, and keeps everything that it has printed."""

    def __init__(self, folder, capsys, caplog):
        self.folder, self._capsys, self._caplog, self._printed = folder, capsys, caplog, []

    def __call__(self, *words, status=0):
        ended = main(list(map(str, words)))
        self._printed.append("".join(self._capsys.readouterr()))
        assert ended == status, self._printed[-1]
        return self._printed[-1]

    def repository(self, *words, status=0):
        return self("backup", "repository", *words, status=status)

    def write(self, text):
        path = self.folder / os.urandom(4).hex()
        path.write_text(text)
        return path

    def add(self, name, *options, location=None, folder=None):
        """Add an existing repository that opens quickly, and return its directory."""
        folder = folder or self.folder / name
        create_repository(folder, PASSWORD)
        password = ("--password-file", self.write(PASSWORD))
        self.repository("create", name, location or folder, *password, *options)
        return folder

    def read_records(self):
        """Return the output, the programs' arguments, the audit log, the tasks and the exports."""
        self("config", "export")
        self("config", "history", "1")
        self.repository("list", "--json")
        folders = (event_log.FOLDER, files.DURABLE, files.VOLATILE)
        logs = (x.read_text() for folder in folders for x in folder.rglob("*") if x.is_file())
        text = "\n".join([*self._printed, self._caplog.text, *logs])
        assert "run: restic --repo=" in text and '"kind":"done"' in text
        return text


@pytest.fixture
def slipway(tmp_path, monkeypatch, capsys, caplog):
    caplog.set_level(logging.DEBUG)
    monkeypatch.setattr(paths, "STATE", tmp_path / "configuration")
    monkeypatch.setattr(hypervisor, "list_pools", list)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    (tmp_path / "node").mkdir()
    with own_folders(tmp_path / "node"):
        disaster_recovery.NODE_CONFIG_PATH.parent.mkdir(exist_ok=True)
        yield CommandLine(tmp_path, capsys, caplog)


@pytest.fixture
def key(slipway, tmp_path):
    """The private key of the backup certificate, which the node has."""
    path, certificate = tmp_path / "backup.key", tmp_path / "backup.crt"
    new = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=backups"]
    run([*new, "-keyout", path, "-out", certificate])
    slipway("backup", "key", certificate)
    return path


@pytest.fixture
def loopback():
    with own_network():
        run(["ip", "link", "set", "lo", "up"])
        yield


def save(name, guest, time, data=b"data", *, files=1):
    """Add a backup of a container; it is incomplete unless `files` is 1."""
    group = snapshots.make_group("container", guest, "02:00:00:00:00:01")
    arguments = snapshots.make_backup_arguments(group, time, files)
    access.open_repository(name).run(*arguments, "--stdin", input=data)


def list_times(name):
    """Return the times of all snapshots, complete or not."""
    return [each.time for each in snapshots.list_snapshots(access.open_repository(name))]


def day(number):
    return f"202601{number:02}T120000Z"
