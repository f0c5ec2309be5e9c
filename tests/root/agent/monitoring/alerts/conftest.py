"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.monitoring.alerts.conftest import node

__all__ = ["node"]
