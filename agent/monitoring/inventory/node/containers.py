"""Reads the state and counters of this node's containers, from their processes and cgroups.

`lxc-ls --fancy` and `lxc-info` would start processes for each container.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.lxc.model import LXC_DIR
from agent.guest_model.lxc.query import find_metadata
from agent.monitoring.inventory.model import GuestUsage
from agent.monitoring.inventory.node.host import PROC, measure_file_system, read_counters

CGROUPS = Path("/sys/fs/cgroup")
TIMEOUT_SECONDS = 30


def read_active_containers() -> dict[str, GuestUsage]:
    """Return the state and init of the active containers, by name. Raises SlipwayError."""
    names = run(["lxc-ls", "--active", "-1"], timeout=TIMEOUT_SECONDS).stdout.split()
    inits = _find_inits() if names else {}
    return {
        x: GuestUsage(paused=_is_frozen(inits.get(x, 0)), process=inits.get(x, 0)) for x in names
    }


def _find_inits() -> dict[str, int]:
    """Each init is the child of a monitor, whose title names the container."""
    title, found = f"[lxc monitor] {LXC_DIR} ".encode(), {}
    for process in filter(str.isdigit, os.listdir(PROC)):
        with suppress(OSError, IndexError):
            # A user's process could have any title, and reading another title could block.
            folder = PROC / process
            if folder.stat().st_uid == 0 and b"/lxc.monitor." in (folder / "cgroup").read_bytes():
                if (text := (folder / "cmdline").read_bytes()).startswith(title):
                    children = (folder / f"task/{process}/children").read_text().split()
                    found[os.fsdecode(text.removeprefix(title).rstrip(b"\0 "))] = int(children[0])
    return found


def _find_cgroup(init: int) -> Path:
    text = (PROC / f"{init}/cgroup").read_text(errors="replace")
    if match := re.search(r"^0::/(.*?lxc\.payload\.[^/\n]+)", text, re.MULTILINE):
        return CGROUPS / match[1]
    raise FileNotFoundError(f"process {init} is not in a container")


def _is_frozen(init: int) -> bool:
    with suppress(OSError):
        return bool(read_counters(_find_cgroup(init) / "cgroup.events").get("frozen"))
    return False


def read_cpu_seconds(init: int) -> float:
    """Return the CPU time of the container with this init. Raises OSError."""
    return read_counters(_find_cgroup(init) / "cpu.stat")["usage_usec"] / 1e6


def read_container_counters(init: int, nics: Collection[str]) -> dict[str, int]:
    """Return those fields of GuestUsage that the kernel has for the container with this init."""
    found = {}
    with suppress(OSError):
        cgroup = _find_cgroup(init)
        cache = read_counters(cgroup / "memory.stat").get("inactive_file", 0)
        found["memory_used_bytes"] = max(int((cgroup / "memory.current").read_text()) - cache, 0)
    with suppress(OSError):
        # A request is counted again for each device below the first, such as a volume's disks.
        text = (_find_cgroup(init) / "io.stat").read_text()
        for field, name in (("read_bytes", "rbytes"), ("written_bytes", "wbytes")):
            found[field] = max(map(int, re.findall(rf"\b{name}=(\d+)", text)), default=0)
    with suppress(OSError):
        lines = (PROC / f"{init}/net/dev").read_text(errors="replace").splitlines()[2:]
        # Other interfaces, such as a bridge inside the container, carry the same traffic again.
        rows = [x.partition(":")[2].split() for x in lines if x.partition(":")[0].strip() in nics]
        found["received_bytes"] = sum(int(row[0]) for row in rows)
        found["sent_bytes"] = sum(int(row[8]) for row in rows)
    return found


def read_disk_size(name: str, configuration: str) -> int:
    """Return the size of a container's root disk; 0 if Slipway did not create the container."""
    with suppress(SlipwayError, OSError):
        return find_metadata(name, configuration).disk_bytes
    return 0


def read_disk_usage(init: int, size: int) -> int:
    """Return the data in a container's root disk; 0 if that is part of a larger file system."""
    with suppress(OSError):
        space = measure_file_system(PROC / f"{init}/root")
        return space.used if space.total <= size else 0
    return 0
