"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.conftest import (
    bus_address,
    machine,
    members,
    operations_in_this_process,
    reused_parsers,
)

__all__ = ["bus_address", "machine", "members", "operations_in_this_process", "reused_parsers"]
