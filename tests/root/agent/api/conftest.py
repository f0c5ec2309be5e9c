"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.api.conftest import api

__all__ = ["api"]
