"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.api.authentication.conftest import cluster, node, pass_time, stranger

__all__ = ["cluster", "node", "pass_time", "stranger"]
