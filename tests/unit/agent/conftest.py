"""A private D-Bus daemon with fakes of systemd's services on it."""

from __future__ import annotations

import shutil
import subprocess
import threading
import warnings
from collections.abc import Iterator
from functools import cache

import pydbus
import pytest

from agent import __main__
from agent.access.sign_in import query as sign_in_query
from agent.configuration import paths
from agent.core import event_log
from agent.core.cli_progress import printing_messages
from agent.guests.settings import kept, known
from agent.ownership import unfinished
from agent.runtime.tasks import files, runner
from tests.unit.agent.configuration.members import Members
from tests.unit.agent.fake_services import Machine, published

BUS_CONFIGURATION = """
<busconfig>
  <type>session</type>
  <listen>unix:dir={folder}</listen>
  <policy context="default">
    <allow send_destination="*"/>
    <allow receive_sender="*"/>
    <allow own="*"/>
  </policy>
</busconfig>
"""


@pytest.fixture(autouse=True)
def operations_in_this_process(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Tasks run without systemd, records go to a temporary folder, and messages are printed."""
    folder = tmp_path_factory.getbasetemp() / "operations"
    with pytest.MonkeyPatch.context() as patched, printing_messages():
        patched.setattr(runner, "SYSTEMD_MARKER", folder / "no-systemd")
        patched.setattr(files, "DURABLE", folder / "durable")
        patched.setattr(files, "VOLATILE", folder / "volatile")
        patched.setattr(event_log, "FOLDER", folder / "history")
        patched.setattr(paths, "STATE", folder / "configuration")
        patched.setattr(paths, "RUNTIME", folder / "configuration-runtime")
        patched.setattr(paths, "INITIAL_FILE", folder / "initial-configuration.toml")
        patched.setattr(kept, "FOLDER", folder / "kept")
        patched.setattr(known, "PATH", folder / "identities/known.json")
        patched.setattr(unfinished, "FOLDER", folder / "unfinished")
        patched.setattr(unfinished, "VOLATILE", folder / "unfinished-volatile")
        patched.setattr(sign_in_query, "ROOT", folder / "sign-in")
        yield
    shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(autouse=True)
def reused_parsers():
    """Building a parser takes longer than most commands. Threads cannot share one."""
    make_parser = __main__.make_parser
    cached = cache(lambda _thread, command: make_parser(command))
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(__main__, "make_parser", lambda x="": cached(threading.get_ident(), x))
        yield


@pytest.fixture
def members(tmp_path, monkeypatch) -> Members:
    """A cluster for the configuration. Without this fixture, a test has an empty standalone one."""
    return Members(tmp_path / "members", monkeypatch)


@pytest.fixture(scope="session")
def bus_address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a real bus that nothing else is on."""
    folder = tmp_path_factory.mktemp("bus")
    configuration = folder / "bus.conf"
    configuration.write_text(BUS_CONFIGURATION.format(folder=folder))
    argv = ["dbus-daemon", f"--config-file={configuration}", "--nofork", "--print-address=1"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as daemon:
        assert daemon.stdout
        try:
            yield daemon.stdout.readline().strip()
        finally:
            daemon.terminate()


@pytest.fixture
def machine(bus_address: str) -> Iterator[Machine]:
    """systemd and timedated as the tests want them, reached over the bus."""
    with pydbus.connect(bus_address) as service_bus, pydbus.connect(bus_address) as client_bus:
        with warnings.catch_warnings():
            # pydbus publishes with a call that PyGObject has renamed.
            warnings.simplefilter("ignore", DeprecationWarning)
            with published(service_bus, client_bus) as machine:
                yield machine
