"""The fixtures that these tests share with the unit tests."""

from tests.unit.agent.node.encryption.conftest import node, tangs, tpm

__all__ = ["node", "tangs", "tpm"]
