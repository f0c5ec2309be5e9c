"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.cluster.conftest import nobody_waits_for_ever, starters

__all__ = ["nobody_waits_for_ever", "starters"]
