"""The D-Bus system bus. pydbus is imported on first use, because the import is slow."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from agent.core.errors import TransientError

# pydbus has no type annotations, so a bus and its proxy objects are Any.
GetBus = Callable[[], Any]


def system_bus() -> Any:
    """Connect to the system bus, and return it as a pydbus.Bus."""
    import pydbus

    return pydbus.SystemBus()


@contextmanager
def retry_on_bus_error(service: str) -> Iterator[None]:
    """Raise TransientError when a D-Bus call in this context fails or cannot reach the service."""
    from gi.repository import GLib

    try:
        yield
    except GLib.Error as error:
        raise TransientError(f"{service} did not do what it was asked: {error.message}") from error
