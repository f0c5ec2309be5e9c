"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.backup.transfer.conftest import libvirt_node, messages, node

__all__ = ["libvirt_node", "messages", "node"]
