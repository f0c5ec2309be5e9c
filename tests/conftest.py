"""Which tests stay together when `./build.sh test` runs several at a time, and what keeps them
quick.
"""

from __future__ import annotations

import atexit
import gc
from collections.abc import Generator

import pytest
from hypothesis import HealthCheck, find, settings, strategies

from agent.core import command
from agent.node import guest_lock
from tests.build import only_quick
from tests.spawning import Spawning

# Thousands of tests stay in memory, and Python would look them over for garbage again and again,
# and once more at its end.
gc.set_threshold(50_000)
atexit.register(gc.freeze)


def pytest_configure(config: pytest.Config) -> None:
    """Hypothesis looks at no clock. The quick tests draw fewer examples, and others each time."""
    settings.register_profile(
        "slipway",
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
        max_examples=25 if only_quick(config) else 100,
    )
    settings.load_profile("slipway")


@pytest.hookimpl(trylast=True)
def pytest_sessionstart() -> None:
    """At its first example Hypothesis looks at all objects of the process: there are few yet."""
    find(strategies.none(), lambda _: True)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """What tests of the laboratory share is made once: the installed node, a module's machines."""
    for item in items:
        if not isinstance(item, pytest.Function) or item.get_closest_marker("xdist_group"):
            continue
        if item.get_closest_marker("lab"):
            group = "installed" if "installed" in item.fixturenames else item.module.__name__
            item.add_marker(pytest.mark.xdist_group(group))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Around its fixtures too."""
    with pytest.MonkeyPatch.context() as patched:
        if not item.get_closest_marker("lab"):
            patched.setattr(command, "sh", Spawning())
        return (yield)


@pytest.fixture(autouse=True, scope="session")
def _guest_locks(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Test processes that run at the same time use the same guest names, but not the same locks."""
    guest_lock.FOLDER = tmp_path_factory.mktemp("guest-locks")
