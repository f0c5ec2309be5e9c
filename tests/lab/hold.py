"""Machines that stay while their tests are written: installed once, for many runs of pytest.

    ./build.sh run -- python3 -m pytest -s tests/lab/hold.py -k test_fleet
    ./build.sh run -- python3 -m pytest -s tests/lab/hold.py -k "test_host and zfs"

Each line of standard input is then the arguments of one run, like `-m matrix -k numa
tests/lab/test_guests.py`. Changed tests are read anew; the modules that the machines use are not.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest

from image.tryout.fleet import EmulatedMember
from image.tryout.ssh import SshKeyPair
from tests.lab.host import InstalledHost


class Held:
    """A plugin of pytest that gives fixtures which are there already, by their names."""

    def __init__(self, values: Mapping[str, object]) -> None:
        self.values = values

    @pytest.hookimpl(tryfirst=True)
    def pytest_fixture_setup(
        self, fixturedef: pytest.FixtureDef[object], request: pytest.FixtureRequest
    ) -> object | None:
        """The value, or None to have pytest make it."""
        value = self.values.get(fixturedef.argname)
        if value is not None:
            fixturedef.cached_result = (value, getattr(request, "param", None), None)
        return value


def test_host(key: SshKeyPair, guest_initrd: Path, host: InstalledHost) -> None:
    run_others({"key": key, "guest_initrd": guest_initrd, "host": host})


def test_fleet(key: SshKeyPair, guest_initrd: Path, fleet: tuple[EmulatedMember, ...]) -> None:
    run_others({"key": key, "guest_initrd": guest_initrd, "fleet": fleet})


def run_others(values: Mapping[str, object]) -> None:
    """Run pytest for each line of standard input."""
    loaded = set(sys.modules)
    print("\nThe machines are ready. Arguments for pytest:", flush=True)
    for line in sys.stdin:
        pytest.main(shlex.split(line), plugins=[Held(values)])
        for name in set(sys.modules) - loaded:
            if name.startswith("tests."):
                del sys.modules[name]
