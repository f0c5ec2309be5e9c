"""Lists what a new storage could be made from, so that the web UI can offer it."""

from __future__ import annotations

import re
from typing import Literal

from agent.core.caller import Role
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError
from agent.core.field_types import Host, Port
from agent.core.operation import Request, operation
from agent.core.ports import format_endpoint
from agent.core.process import run

SECONDS, MAX_RESULTS = 10, 500
# The name in each line of a tool's output.
PATTERNS = {"exports": r"(/.*?)\s+\S+", "targets": r"\S+,-?\d+ (\S+)"}
LOCAL_COMMANDS = {
    "volume-groups": ("vgs", "--noheadings", "--options", "vg_name"),
    "datasets": ("zfs", "list", "-H", "-t", "filesystem", "-d", "1", "-o", "name"),
}


class ScanRequest(Request):
    """The exports of an NFS server, the targets of an iSCSI portal, or this node's own."""

    subject: Literal["exports", "targets", "volume-groups", "datasets"]
    server: Host = "localhost"
    port: Port = 3260


@operation("storage.scan", role=Role.ADMINISTRATOR, changes=False)
def scan(request: ScanRequest) -> tuple[str, ...]:
    """List the names. Nothing is connected or stored."""
    portal = format_endpoint(request.server, request.port)
    commands = LOCAL_COMMANDS | {
        "exports": ("showmount", "--exports", "--no-headers", request.server),
        "targets": ("iscsiadm", "-m", "discovery", "-t", "st", "-o", "nonpersistent", "-p", portal),
    }
    try:
        lines = run(commands[request.subject], timeout=SECONDS).stdout.splitlines()
    except (CommandFailed, CommandTimeout):
        subject = request.subject.replace("-", " ")
        message = f"{request.server} does not list its {subject}"
        raise SlipwayError(message, code=ErrorCode.UNAVAILABLE) from None
    found = (re.fullmatch(PATTERNS.get(request.subject, "(.+)"), line.strip()) for line in lines)
    return tuple(sorted({each[1] for each in found if each and each[1].isprintable()}))[
        :MAX_RESULTS
    ]
