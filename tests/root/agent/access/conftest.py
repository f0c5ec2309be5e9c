"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.access.conftest import accounts, node

__all__ = ["accounts", "node"]
