"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.service.conftest import running_service, service

__all__ = ["running_service", "service"]
