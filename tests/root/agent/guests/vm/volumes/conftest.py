"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.guests.vm.volumes.conftest import node, vm

__all__ = ["node", "vm"]
