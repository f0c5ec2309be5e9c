"""The fixture of an imitated sysfs."""

from tests.unit.agent.guests.devices.sysfs import sysfs  # noqa: F401
