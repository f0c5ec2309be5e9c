"""Sends QMP commands to a running VM's QEMU, for what libvirt cannot do."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.hypervisor import make_vm_argv

TIMEOUT_SECONDS = 60


def monitor_argv(name: str, verb: str, arguments: Mapping[str, object]) -> tuple[str, ...]:
    """Return the command line of a QMP command; pass its result to `parse_reply`."""
    request = json.dumps({"execute": verb, "arguments": arguments})
    return make_vm_argv("qemu-monitor-command", name, request)


def parse_reply(result: object) -> Any:
    """Return QEMU's answer. Raises SlipwayError for an error, in spite of which virsh succeeds."""
    reply = json.loads(getattr(result, "stdout"))
    if "error" in reply:
        raise SlipwayError(f"QEMU reports: {reply['error'].get('desc')}")
    return reply["return"]


def call_monitor(name: str, verb: str, arguments: Mapping[str, object]) -> Any:
    """Run a QMP command, and return QEMU's answer. Raises SlipwayError."""
    return parse_reply(run(monitor_argv(name, verb, arguments), timeout=TIMEOUT_SECONDS))


def find_block_node(name: str, alias: str) -> Any:
    """Return QEMU's description of the node that a drive writes to. Raises SlipwayError."""
    for each in call_monitor(name, "query-block", {}):
        if "inserted" in each and alias and alias in each.get("qdev", "").split("/"):
            return each["inserted"]
    raise SlipwayError(f"QEMU does not have the drive {alias} of {name} open")
