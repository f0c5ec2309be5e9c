"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.guests.templates.conftest import (
    certificate,
    fetcher,
    offer,
    server,
    source,
    store,
)

__all__ = ["certificate", "fetcher", "offer", "server", "source", "store"]
