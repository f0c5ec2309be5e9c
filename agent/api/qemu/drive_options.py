"""The options of a disk, such as `discard=on`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import quote, unquote

from agent.api.guest_config import parse_integer
from agent.api.parameters import parse_flag
from agent.api.qemu.keys import choose, name_choice
from agent.core.sizes import DECIMAL
from agent.guest_model.drives import DriveOptions

MEBIBYTE = 1 << 20
_DIRECTIONS = {"": "total", "_rd": "read", "_wr": "write"}
# libvirt's name and the unit of each limit.
LIMITS = {
    f"{name}{direction}{end}": (f"{word}_{kind}_sec{end}", unit)
    for name, kind, unit, ends in (
        ("mbps", "bytes", MEBIBYTE, ("", "_max")),
        ("bps", "bytes", 1, ("", "_max_length")),
        ("iops", "iops", 1, ("", "_max", "_max_length")),
    )
    for direction, word in _DIRECTIONS.items()
    for end in ends
}
ERROR_POLICIES = {"enospc": "enospace", **{name: name for name in ("ignore", "report", "stop", "")}}
IO_METHODS = {"": "", "io_uring": "io_uring", "native": "native", "threads": "threads"}
NEUTRAL_FLAGS = dict.fromkeys(("shared", "snapshot", "scsiblock", "detect_zeroes"), False)
NAMES = (
    *("aio", "cache", "discard", "iothread", "queues", "replicate", "rerror", "ro", "serial"),
    *("backup", "ssd", "werror", "wwn", *NEUTRAL_FLAGS, *LIMITS),
)


def parse_options(
    slot: str, values: Mapping[str, str], before: DriveOptions | None
) -> DriveOptions:
    """Return a disk's options; `before` itself if they describe it. Raises ValueError."""
    for name, value in NEUTRAL_FLAGS.items():
        if parse_flag(values.get(name, value)) != value:
            raise ValueError(f"Slipway supports only {name}={value:d}")
    if parse_integer(values.get("queues", "0")):
        raise ValueError("queues: Slipway does not support this option")
    flags = {x: parse_flag(values.get(x, "0")) for x in ("ssd", "iothread", "ro", "replicate")}
    if flags["ssd"] and slot.startswith("virtio"):
        raise ValueError("ssd: a disk on the virtio bus does not have this option")
    io = choose(values.get("aio", ""), IO_METHODS)
    now = before or DriveOptions()
    # Clients repeat their default for each disk, which must not make a running VM's disks pending.
    io = "" if before and (io, now.io) == ("io_uring", "") else io
    # The storage decides whether a disk without this option is cached.
    cache = "" if now.cache == "" and io != "native" else "none"
    return DriveOptions.model_validate(
        {
            "cache": values.get("cache", cache),
            "io": io or (now.io if now.io == "io_uring" else ""),
            "error_policy": choose(values.get("werror", ""), ERROR_POLICIES),
            "rerror_policy": values.get("rerror", ""),
            "discard": choose(values.get("discard", "ignore"), {"on": True, "ignore": False}),
            "ssd": flags["ssd"],
            "io_thread": flags["iothread"] or (now.io_thread and slot.startswith("scsi")),
            "read_only": flags["ro"],
            "serial": unquote(values.get("serial", "")),
            "wwn": values.get("wwn", ""),
            "backup": parse_flag(values.get("backup", "1")),
            "limits": _parse_limits(values),
        }
    )


def _parse_limits(values: Mapping[str, str]) -> dict[str, int]:
    limits = {}
    for name in LIMITS.keys() & values.keys():
        if not re.fullmatch(DECIMAL, values[name]):
            raise ValueError(f"{name}: expected a number")
        if limit := round(float(values[name]) * LIMITS[name][1]):
            limits[LIMITS[name][0]] = limit
    return limits


def format_options(options: DriveOptions) -> dict[str, object]:
    """Return the options that differ from the defaults of clients."""
    values: dict[str, object] = {
        "aio": IO_METHODS[options.io],
        "backup": "" if options.backup else "0",
        "cache": "" if options.cache == "none" else options.cache,
        "discard": "on" if options.discard else "",
        "iothread": options.io_thread,
        "rerror": options.rerror_policy,
        "ro": options.read_only,
        "serial": quote(options.serial, safe=""),
        "ssd": options.ssd,
        "werror": name_choice(options.error_policy, ERROR_POLICIES),
        "wwn": options.wwn,
    }
    for limit, value in options.limits.items():
        name, unit = next((key, x[1]) for key, x in LIMITS.items() if x[0] == limit)
        values[name] = f"{value / unit:.6f}".rstrip("0").removesuffix(".")
    return {name: value for name, value in values.items() if value}
