"""Options, Hypothesis settings and worker groups of all tests."""

from __future__ import annotations

import logging
import os
from collections.abc import Generator
from contextlib import ExitStack
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from agent.core import process
from tests.places import INTEGRATION_FOLDERS

SCENARIOS = ("console", "container", "firewall", "storage", "vm")
pytest.register_assert_rewrite(*(f"tests.lab.{name}_scenarios" for name in SCENARIOS))
pytest.register_assert_rewrite("tests.cluster", "tests.lab.container_life")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--quick",
        action="store_true",
        help="run only the tests that need no ISO, with fewer random examples",
    )


def pytest_configure(config: pytest.Config) -> None:
    quick = config.getoption("quick")
    if quick:
        config.option.markexpr = f"({config.option.markexpr}) and not lab"
    # Hypothesis has no deadlines, because a result must not depend on the host's speed.
    settings.register_profile(
        "slipway",
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
        max_examples=25 if quick else 100,
    )
    settings.load_profile("slipway")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    folder = f"{os.path.relpath(collection_path, config.rootpath)}/"
    return (config.getoption("quick") and folder in INTEGRATION_FOLDERS) or None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Keep tests that share a module's fixtures, or the installed node, in one worker."""
    for item in items:
        if not isinstance(item, pytest.Function) or item.get_closest_marker("xdist_group"):
            continue
        installed = item.get_closest_marker("lab") and "installed" in item.fixturenames
        item.add_marker(pytest.mark.xdist_group("installed" if installed else item.module.__name__))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Tests and entry points replace the executor of programs and the log levels, so they are
    restored. A later test's debug messages may hold text that xdist cannot send.
    """
    with pytest.MonkeyPatch.context() as patched, ExitStack() as stack:
        patched.setattr(process, "execute", process.execute)
        for logger in (logging.getLogger(), logging.getLogger("agent")):
            stack.callback(logger.setLevel, logger.level)
        return (yield)
