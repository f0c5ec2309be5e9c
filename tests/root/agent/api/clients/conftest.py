"""The fixtures of a node with real libvirt."""

from tests.root.agent.api.qemu.real_node import client, node  # noqa: F401
from tests.unit.agent.guests.devices.sysfs import sysfs  # noqa: F401
