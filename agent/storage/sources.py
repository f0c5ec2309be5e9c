"""Where a guest's disk has its data, and which storage that is."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass, field

from agent.node.storage import StorageKind

# The name of a volume that belongs to no guest. Kubernetes' CSI plugin chooses the first two forms.
INDEPENDENT_NAME = r"vm-(?P<number>[1-9][0-9]{0,8})-(pvc|snapshot|volume)-[A-Za-z0-9._-]{1,60}"


def is_independent(name: str) -> bool:
    """Return whether a volume's name or location is that of one that belongs to no guest."""
    return re.fullmatch(INDEPENDENT_NAME, name.rpartition("/")[2]) is not None


@dataclass(frozen=True)
class DeviceSource:
    """The location of a part's data: a path, a volume in a libvirt pool, or a server.

    Attributes:
        name: The name of the volume in the pool, or of the image on the server.
        format: The image format, such as "qcow2"; empty if the definition names none.
        hosts: The servers of a network disk.
        username, secret: The account on the server, and the UUID of its secret in libvirt.
    """

    path: str = ""
    pool: str = ""
    protocol: str = ""
    name: str = ""
    format: str = ""
    hosts: tuple[str, ...] = field(default=(), compare=False)
    username: str = field(default="", compare=False)
    secret: str = field(default="", compare=False)

    def __str__(self) -> str:
        return f"{self.pool}/{self.name}" if self.pool else self.path or self.name


def is_stored_on(name: str, storage: StorageKind, source: DeviceSource) -> bool:
    """Return whether a source is on the storage with this name."""
    if source.pool:
        return source.pool == name
    if source.protocol:
        return storage.has(name, f"{source.protocol}:{source.name}")
    # With the slash, a storage's own folder counts too.
    return storage.has(name, f"{os.path.normpath(source.path)}/")
