"""Parses a container's LXC configuration, and creates modified copies of it. Pure.

See lxc.container.conf(5). A modification leaves all unrelated lines unchanged.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import takewhile
from pathlib import PurePosixPath

from agent.guest_model.grants import COMMON_DEVICES, Grant, parse_entry_type
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.storage.sources import DeviceSource

LINE = re.compile(r"\s*(?P<key>lxc\.[^\s=]+)\s*=(?P<value>.*)", re.DOTALL)
# Settings that work alike on every node.
PORTABLE_KEYS = re.compile(
    r"lxc\.(arch|autodev(\..+)?|environment|ephemeral|group|idmap|monitor\..+|mount\.auto"
    r"|no_new_privs|hook\.version|rootfs\.(options|mount|managed)|uts\.name"
    r"|console\.(size|buffer\.size|rotate)|log\.(level|syslog)|net|net\.\d+(\..+)?"
    r"|(apparmor|cap|cgroup2?|init|keyring|namespace|prlimit|proc|pty|sched|seccomp|selinux|signal"
    r"|start|sysctl|time|tty)\..+)"
)
OUTPUT_KEYS = re.compile(r"lxc\.(log\.file|console\.(logfile|path))")
FILE_KEYS = re.compile(r"lxc\.(include|hook\.(?!version).+|seccomp\.profile|net\.\d+\.script.+)")
# Files of packages that every node has.
PACKAGE_FOLDERS = ("/usr/share/lxc", "/usr/share/lxcfs", "/usr/lib/slipway")
VIRTUAL_FILESYSTEMS = ("tmpfs", "proc", "sysfs", "devpts", "mqueue", "cgroup", "cgroup2")
# The file system type in the mount entries of a container's own volumes. A bind mount ignores it.
VOLUME_TYPE = "slipway"


@dataclass(frozen=True)
class ConfigLine:
    """A line that sets a key. Lines are numbered from 0."""

    number: int
    key: str
    value: str

    def __str__(self) -> str:
        return f"{self.key} = {self.value}"

    @property
    def grant(self) -> Grant | None:
        """The grant that the line mounts, if it does."""
        words = self.value.split() if self.key == "lxc.mount.entry" else []
        return parse_entry_type(_unescaped(words[2])) if len(words) > 2 else None


@dataclass(frozen=True)
class ContainerConfig:
    """The text of a container's configuration."""

    text: str

    @cached_property
    def lines(self) -> tuple[ConfigLine, ...]:
        """Every line that sets a key."""
        texts = self.text.removeprefix("\ufeff").split("\n")
        matches = ((number, LINE.fullmatch(text)) for number, text in enumerate(texts))
        return tuple(
            ConfigLine(n, match["key"], match["value"].strip()) for n, match in matches if match
        )

    @cached_property
    def values(self) -> Mapping[str, tuple[str, ...]]:
        """The values of each key, as they are written."""
        found: dict[str, list[str]] = {}
        for line in self.lines:
            found.setdefault(line.key, []).append(line.value)
        return {key: tuple(values) for key, values in found.items()}

    @property
    def mac(self) -> str:
        """The MAC address of the first network interface, in lower case; empty without one."""
        return self.values.get("lxc.net.0.hwaddr", ("",))[0].lower()

    @property
    def is_privileged(self) -> bool:
        """Whether the container's root is the node's root."""
        # An empty value clears the mappings before it.
        mappings = takewhile(bool, reversed(self.values.get("lxc.idmap", ())))
        return not any(re.match(r"u\s+0\s+[1-9]", each) for each in mappings)

    @property
    def starts_at_boot(self) -> bool:
        """Whether LXC starts the container with the node."""
        return self.values.get("lxc.start.auto", ("",))[-1] == "1"

    @cached_property
    def parts(self) -> tuple[DeviceOrSetting, ...]:
        """Every part that the configuration names."""
        # An empty value clears the earlier values of its key.
        cleared = {line.key: line.number for line in self.lines if not line.value}
        return tuple(
            replace(part, position=(line.number,))
            for line in self.lines
            if line.number > cleared.get(line.key, -1)
            for part in _parts(line.key, _unquoted(line.value))
        )

    def without(self, parts: Iterable[DeviceOrSetting]) -> ContainerConfig:
        """Remove the lines of the given parts, which must come from this configuration."""
        return self.without_lines(part.position[0] for part in parts)

    def without_lines(self, numbers: Iterable[int]) -> ContainerConfig:
        """Remove the lines with these numbers."""
        gone = set(numbers)
        kept = (text for number, text in enumerate(self.text.split("\n")) if number not in gone)
        return ContainerConfig("\n".join(kept))

    def with_first_values(self, key: str, values: Sequence[str]) -> ContainerConfig:
        """Add lines before the key's other effective lines, or else at the end."""
        texts = self.text.removesuffix("\n").split("\n")
        own = [line for line in self.lines if line.key == key]
        cleared = max((line.number for line in own if not line.value), default=-1)
        at = min((line.number for line in own if line.number > cleared), default=len(texts))
        texts[at:at] = [f"{key} = {value}" for value in values]
        return ContainerConfig("\n".join(texts) + "\n")

    def get_value(self, key: str) -> str:
        """Return the value that counts for a key that has only one; empty if it is not set."""
        return _unquoted(self.values.get(key, ("",))[-1])

    def with_values(self, new: Mapping[str, Sequence[str]]) -> ContainerConfig:
        """Replace the lines of these keys: in place of the first, or else at the end."""
        left, keys = dict(new), {line.number: line.key for line in self.lines}
        texts = []
        for number, text in enumerate(self.text.removesuffix("\n").split("\n")):
            key = keys.get(number, "")
            texts += [f"{key} = {each}" for each in left.pop(key, ())] if key in new else [text]
        texts += [f"{key} = {each}" for key, values in left.items() for each in values]
        return ContainerConfig("\n".join(texts) + "\n")


def _unquoted(value: str) -> str:
    return value[1:-1] if len(value) > 1 and value[0] == value[-1] and value[0] in "'\"" else value


def _parts(key: str, value: str) -> Iterator[DeviceOrSetting]:
    if key == "lxc.rootfs.path":
        yield DeviceOrSetting(DeviceKind.ROOT_FILESYSTEM, source=DeviceSource(value))
    elif key == "lxc.mount.entry":
        yield from _mount(value)
    elif key == "lxc.mount.fstab":
        # The file's entries can name anything, wherever the file itself is.
        yield DeviceOrSetting(DeviceKind.MOUNT, f"table {value}")
    elif re.fullmatch(r"lxc\.net\.\d+\.type", key):
        card = key.removesuffix(".type")
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE if value == "phys" else DeviceKind.NIC, card)
    elif re.fullmatch(r"lxc\.cgroup2?\.cpuset\.(cpus|mems)", key):
        yield DeviceOrSetting(DeviceKind.PINNING, f"{key} = {value}")
    elif OUTPUT_KEYS.fullmatch(key):
        yield from (
            [DeviceOrSetting(DeviceKind.HOST_OUTPUT, key, DeviceSource(value))]
            if value != "none"
            else []
        )
    elif FILE_KEYS.fullmatch(key):
        yield from _file(key, PurePosixPath(value.partition(" ")[0]))
    elif not PORTABLE_KEYS.fullmatch(key):
        yield DeviceOrSetting(DeviceKind.UNKNOWN, key)


def _file(key: str, path: PurePosixPath) -> Iterator[DeviceOrSetting]:
    if ".." in path.parts or not any(map(path.is_relative_to, PACKAGE_FOLDERS)):
        yield DeviceOrSetting(DeviceKind.HOST_FILE, key, DeviceSource(str(path)))


def _mount(entry: str) -> Iterator[DeviceOrSetting]:
    """Yield the part that a mount entry in fstab format depends on, if any."""
    source, target, kind, options, *_ = (*map(_unescaped, entry.split()), "", "", "", "")
    bound = bool({"bind", "rbind"} & set(options.split(",")))
    if (kind in VIRTUAL_FILESYSTEMS and not bound) or source in COMMON_DEVICES:
        return
    if grant := parse_entry_type(kind):
        yield grant.part
    elif kind == VOLUME_TYPE:
        # Like the root file system, a volume belongs to the container and goes wherever it goes.
        yield DeviceOrSetting(DeviceKind.ROOT_FILESYSTEM, f"/{target}", DeviceSource(source))
    elif bound and source.startswith("/dev/"):
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, source)
    else:
        yield DeviceOrSetting(DeviceKind.MOUNT, f"/{target.lstrip('/')}", DeviceSource(source))


def _unescaped(word: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), word)
