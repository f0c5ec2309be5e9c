"""Parse the output of `udevadm info --export-db`."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True)
class UdevDevice:
    """A device in udev's database.

    Attributes:
        path: The path in /sys.
        links: The symlinks in /dev.
        properties: The "E:" lines.
    """

    path: str
    links: tuple[str, ...] = ()
    properties: dict[str, str] = field(default_factory=dict)

    @property
    def is_virtual(self) -> bool:
        return self.path.startswith("/devices/virtual/")


def parse_udev_database(text: str) -> tuple[UdevDevice, ...]:
    """All devices of the database, in its order."""
    return tuple(_parse_device(record) for record in text.strip().split("\n\n") if record)


def _parse_device(record: str) -> UdevDevice:
    path = ""
    links = []
    properties = {}
    for line in record.splitlines():
        key, _, value = line.partition(": ")
        if key == "P":
            path = value
        elif key == "S":
            links.append(f"/dev/{value}")
        elif key == "E":
            name, _, content = value.partition("=")
            properties[name] = content
    return UdevDevice(path, tuple(sorted(links)), properties)
