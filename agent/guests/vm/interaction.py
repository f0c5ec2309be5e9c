"""Queries a running VM's guest agent, and presses keys on its keyboard."""

from __future__ import annotations

import json
import re
from contextlib import suppress

from pydantic import JsonValue

from agent.core.command_plan import Command
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError
from agent.core.process import run
from agent.definitions.guest_model.disks import has_connected_agent
from agent.guests.power import VIRSH
from agent.guests.vm.definition import VmState
from agent.guests.vm.power import require_running

# Clients of the REST API wait for 5 seconds.
AGENT_SECONDS = 3
MONITOR_SECONDS = 30
MAX_ANSWER_CHARACTERS = 1 << 20
# QEMU's names of keys, or their scan codes, joined by hyphens.
KEYS = r"[a-z0-9_]{1,20}(-[a-z0-9_]{1,20}){0,7}"


def query_agent(vm: VmState, query: str) -> JsonValue:
    """Return the answer to guest-QUERY, which the guest chooses. Raises SlipwayError."""
    require_running(vm)
    reason = "is not running"
    if vm.running and has_connected_agent(vm.running):
        request = json.dumps({"execute": f"guest-{query}"})
        argv = (*VIRSH, "qemu-agent-command", "--timeout", str(AGENT_SECONDS), "--domain", vm.name)
        try:
            answer = run((*argv, request), timeout=AGENT_SECONDS + 1).stdout
            with suppress(ValueError, RecursionError, LookupError, TypeError):
                reply = json.loads(answer[:MAX_ANSWER_CHARACTERS], parse_constant=str)
                result: JsonValue = reply["return"]
                return result
            raise SlipwayError(f"the guest agent of the VM {vm.name} has given an invalid answer")
        except CommandTimeout:
            reason = "does not answer"
        except CommandFailed as error:
            if not re.search("not responding|not available|timed out", error.output):
                raise
            reason = "does not answer"
    raise SlipwayError(
        f"the guest agent of the VM {vm.name} {reason}",
        hint="Install and start qemu-guest-agent in the guest.",
        code=ErrorCode.UNAVAILABLE,
    )


def plan_key_press(vm: VmState, keys: str) -> Command:
    """Plan to press keys together. They may spell a password, so no command line has them."""
    require_running(vm)
    if not re.fullmatch(KEYS, keys):
        raise SlipwayError("name keys such as a, ret or ctrl-alt-delete", code=ErrorCode.INVALID)

    def press() -> None:
        line = f"qemu-monitor-command --domain {vm.stored.uuid} --hmp 'sendkey {keys}'\n"
        result = run((*VIRSH, "--quiet"), input=line, timeout=MONITOR_SECONDS, check=False)
        if "invalid parameter" in result.stdout:
            raise SlipwayError("QEMU knows no key of this name", code=ErrorCode.INVALID)
        if result.status or "error:" in result.stderr:
            raise SlipwayError(f"the VM {vm.name} has not accepted the keys: {result.stderr}")

    return Command(
        (*VIRSH, "--quiet"), input="qemu-monitor-command --hmp 'sendkey ***'", call=press
    )
