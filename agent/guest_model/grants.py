"""The directories and devices of the node that a container has been granted. Pure.

Each grant is one mount entry, whose file system type holds the grant's text; a bind mount ignores
that field. The entry's source is a place that LXC's hook fills before each start.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import Literal

from agent.guest_model import device_names
from agent.guest_model.device_names import MAPPING, USB_IDS, USB_PORT, is_mapping
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.storage.sources import DeviceSource

GrantKind = Literal["bind", "device"]
# Devices that every node has, and that hold no state.
COMMON_DEVICES = ("/dev/net/tun", "/dev/net", "/dev/fuse", "/dev/kvm", "/dev/kmsg", "/dev/null")
# A device's permissions unless others are given, and those of a grant that names none. Every Linux
# system opens OPEN_DEVICES to all users, and 0.4.0 did that with all grants.
DEFAULT_MODE, OPEN_MODE = 0o660, 0o666
OPEN_DEVICES = ("/dev/net/tun", "/dev/net", "/dev/fuse", "/dev/null")
_ID_OPTIONS = r":user=(?P<user>[0-9]{1,5})|:group=(?P<group>[0-9]{1,5})"
_DEVICE = r"/dev(?:/[A-Za-z0-9_][A-Za-z0-9_.:+@#=-]*?)+/?"
_FORMS = {
    "bind": rf"(?P<source>[^:]+):(?P<path>(?:/(?!\.\.?(?:[/:]|$))[A-Za-z0-9_.+@-]+)+/?)"
    rf"(?:(?P<ro>:ro)|:rw|{_ID_OPTIONS})*",
    "device": rf"(?:(?P<usb>{USB_IDS}|{USB_PORT}|{MAPPING})|(?P<source>{_DEVICE}))"
    rf"(?::(?P<path>{_DEVICE}))?(?::mode=(?P<mode>0?[0-7]{{3}})|{_ID_OPTIONS})*",
}
_EXAMPLES = {
    "bind": "write SOURCE:PATH, with letters, digits and _.+@- in the absolute PATH; the options "
    "are :ro, and :user=ID and :group=ID with numbers up to 65534",
    "device": "name a device in /dev, USB IDs, a USB port or a mapping; the options are :PATH, "
    ":mode=0660, :user=ID and :group=ID",
}


@dataclass(frozen=True)
class Grant:
    """A directory or a device.

    Attributes:
        source: What the node calls it. A directory of devices ends with a slash.
        path: Where the container has it; for a device, empty if that is the source.
        user, group: The container's IDs for its owner.
        mode: A device's permissions.
    """

    kind: GrantKind
    source: str
    path: str = ""
    read_only: bool = False
    user: int | None = None
    group: int | None = None
    mode: int | None = None

    def __str__(self) -> str:
        mode = None if self.mode is None else f"{self.mode:04o}"
        values = {"user": self.user, "group": self.group, "mode": mode}
        options = (f"{name}={value}" for name, value in values.items() if value is not None)
        return ":".join(filter(None, (self.source, self.path, "ro" * self.read_only, *options)))

    @property
    def is_usb(self) -> bool:
        """Whether it is a raw USB device, which programs find in /dev/bus/usb."""
        return self.kind == "device" and not self.source.startswith("/")

    @property
    def permissions(self) -> int:
        """The mode of a device in the container."""
        return OPEN_MODE if self.mode is None else self.mode

    def with_default_mode(self) -> Grant:
        """Return a new grant as it is stored."""
        has_owner = self.user is not None or self.group is not None
        is_open = self.source.rstrip("/") in OPEN_DEVICES and not has_owner
        is_complete = self.kind == "bind" or self.mode is not None or is_open
        return self if is_complete else replace(self, mode=DEFAULT_MODE)

    @property
    def target(self) -> str:
        """Its mount point in the container."""
        return "/dev/bus/usb" if self.is_usb else (self.path or self.source).rstrip("/")

    @property
    def part(self) -> DeviceOrSetting:
        """What the container depends on."""
        if is_mapping(self.source):
            return DeviceOrSetting(DeviceKind.MAPPING, self.source)
        if self.kind == "bind":
            return DeviceOrSetting(DeviceKind.MOUNT, self.path, DeviceSource(self.source))
        is_common = self.source.rstrip("/") in COMMON_DEVICES
        kind = DeviceKind.COMMON_DEVICE if is_common else DeviceKind.HOST_DEVICE
        return DeviceOrSetting(kind, self.source)


def parse_grant(kind: GrantKind, text: str) -> Grant:
    """Parse the text of a grant. Raises ValueError."""
    found = re.fullmatch(_FORMS[kind], text) if len(text) <= 2048 else None
    if not found:
        raise ValueError(_EXAMPLES[kind])
    values = {name: value for name, value in found.groupdict().items() if value}
    user, group = (int(values[x]) if x in values else None for x in ("user", "group"))
    if max(user or 0, group or 0) > 65534:
        raise ValueError("a container's IDs go up to 65534")
    if kind == "bind":
        source = device_names.parse_directory(values["source"])
        return Grant(kind, source, values["path"].rstrip("/"), "ro" in values, user, group)
    if re.search(":(user|group|mode)=", values.get("path") or values.get("source", "")):
        raise ValueError("write :user and :group as numbers, and :mode in octal")
    if "usb" in values and "path" in values:
        raise ValueError("a USB device is always in /dev/bus/usb")
    source = values.get("source") or device_names.parse_usb(values["usb"])
    mode = int(values["mode"], 8) if "mode" in values else None
    return Grant(kind, source, values.get("path", ""), False, user, group, mode)


def parse_entry_type(word: str) -> Grant | None:
    """Return the grant that a mount entry's unescaped type holds, if it holds a valid one."""
    kinds: dict[str, GrantKind] = {"slipway-bind": "bind", "slipway-device": "device"}
    name, _, text = word.partition("=")
    try:
        return parse_grant(kinds[name], text) if name in kinds else None
    except ValueError:
        return None
