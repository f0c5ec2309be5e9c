"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.importing.conftest import node, storage

__all__ = ["node", "storage"]
