"""The operations that report a node's DNS settings, time and pending updates."""

from __future__ import annotations

import re
import time
from pathlib import Path

from agent.core.caller import Role
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.process import run
from agent.guest_model.lxc.query import RESOLV_CONF
from agent.monitoring.health.updates import APT_TIMEOUT, SIMULATE_UPGRADE_COMMAND

LOCAL_TIME = Path("/etc/localtime")
_UPDATE = re.compile(r"^Inst (\S+) (?:\[(\S+)\] )?\((\S+) (.*?) ?\[(\S+)\]\)", re.MULTILINE)


class NodeSettings(LenientModel):
    """A node's resolver and clock. `time` and `utc_offset` are in seconds."""

    nameservers: tuple[str, ...]
    search_domains: tuple[str, ...]
    time: int
    utc_offset: int
    timezone: str


class PackageUpdate(LenientModel):
    """A package that an upgrade would install. `old` is empty for a new one."""

    name: str
    old: str
    new: str
    origin: str
    architecture: str


@operation("node.settings", role=Role.VIEWER, changes=False)
def read_node_settings(_request: Request) -> NodeSettings:
    """Return this node's DNS settings and time."""
    text = RESOLV_CONF.read_text() if RESOLV_CONF.exists() else ""
    searches = re.findall(r"(?m)^(?:search|domain)\s+(.*)", text)
    return NodeSettings(
        nameservers=tuple(re.findall(r"(?m)^nameserver\s+(\S+)", text)),
        search_domains=tuple(searches[-1].split() if searches else ()),
        time=int(time.time()),
        utc_offset=time.localtime().tm_gmtoff,
        timezone=str(LOCAL_TIME.resolve()).partition("/zoneinfo/")[2] or "UTC",
    )


@operation("node.updates", role=Role.VIEWER, changes=False)
def list_package_updates(_request: Request) -> tuple[PackageUpdate, ...]:
    """List the updates in apt's current package lists."""
    found = _UPDATE.findall(run(SIMULATE_UPGRADE_COMMAND, timeout=APT_TIMEOUT).stdout)
    return tuple(PackageUpdate(**dict(zip(PackageUpdate.model_fields, x))) for x in found)
