"""Calls a running VM's guest agent, and presses keys on its keyboard."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from pydantic import JsonValue

from agent.core.command_plan import Command
from agent.core.errors import CommandTimeout, ErrorCode, SlipwayError
from agent.core.process import ProcessResult, run
from agent.guest_model.disks import has_connected_agent
from agent.guests.vm.definition import VmState
from agent.guests.vm.model import ProgramState
from agent.guests.vm.power import require_running
from agent.node.hypervisor import VIRSH

# Clients of the REST API wait for 5 seconds.
AGENT_SECONDS = 3
MONITOR_SECONDS = 30
# libvirt passes on at most 4 MiB.
MAX_ANSWER_CHARACTERS = 4 << 20
MAX_OUTPUT_BYTES = 256 << 10
# QEMU's names of keys, or their scan codes, joined by hyphens.
KEYS = r"[a-z0-9_]{1,20}(-[a-z0-9_]{1,20}){0,7}"


def query_agent(vm: VmState, query: str) -> JsonValue:
    """Return the answer to guest-QUERY, which the guest chooses. Raises SlipwayError."""
    return call_agent(vm, query)


def call_agent(
    vm: VmState, name: str, arguments: JsonValue = None, seconds: int = AGENT_SECONDS
) -> JsonValue:
    """Like `query_agent`, for any command. Its arguments may be secret."""
    require_running(vm)
    reason = "is not running"
    if vm.running and has_connected_agent(vm.running):
        request = {"execute": f"guest-{name}"} | ({"arguments": arguments} if arguments else {})
        text, reason = json.dumps(request).replace("'", r"\u0027"), "does not answer"
        line = f"qemu-agent-command --timeout {seconds} --domain {vm.stored.uuid} '{text}'"
        with suppress(CommandTimeout):
            process = _run_privately(line, seconds + 1)
            if not re.search("not responding|not available|timed out", process.stderr):
                return _parse_answer(vm.name, process)
    raise SlipwayError(
        f"the guest agent of the VM {vm.name} {reason}",
        hint="Install and start qemu-guest-agent in the guest.",
        code=ErrorCode.UNAVAILABLE,
    )


def _run_privately(line: str, seconds: float) -> ProcessResult:
    """Run a command of virsh, which then appears in no process list and in no history."""
    argv, quiet = (*VIRSH, "--quiet"), {"VIRSH_HISTSIZE": "0"}
    return run(argv, input=f"{line}\n", env=quiet, timeout=seconds, check=False)


def _parse_answer(vm: str, process: ProcessResult) -> JsonValue:
    # virsh may repeat its prompt and the command, in whose strings quotes are escaped.
    start = process.stdout.find('{"return":')
    with suppress(ValueError, RecursionError, LookupError, TypeError):
        text = process.stdout[start:][:MAX_ANSWER_CHARACTERS] if start >= 0 else ""
        result: JsonValue = json.JSONDecoder(parse_constant=str).raw_decode(text)[0]["return"]
        return result
    if reason := "".join(filter(str.isprintable, process.stderr.rpartition("': ")[2]))[:500]:
        raise SlipwayError(f"the guest agent of the VM {vm} has failed: {reason}")
    raise _invalid_answer_error(vm)


def _invalid_answer_error(vm: str) -> SlipwayError:
    return SlipwayError(f"the guest agent of the VM {vm} has given an invalid answer")


def start_program(vm: VmState, words: Sequence[str], data: str) -> int:
    """Have the guest agent start a program with this input. Returns its process ID."""
    given: dict[str, JsonValue] = {"path": words[0], "arg": [*words[1:]], "capture-output": True}
    given |= {"input-data": base64.b64encode(data.encode()).decode()} if data else {}
    answer = call_agent(vm, "exec", given)
    if isinstance(answer, dict) and type(pid := answer.get("pid")) is int:
        return pid
    raise _invalid_answer_error(vm.name)


def read_program(vm: VmState, pid: int) -> ProgramState:
    """Return the state of such a program. The agent reports its end only once."""
    answer: Any = call_agent(vm, "exec-status", {"pid": pid})
    with suppress(ValueError, AttributeError, TypeError):
        output, errors = (base64.b64decode(answer.get(f"{x}-data", "")) for x in ("out", "err"))
        return ProgramState(
            exited=answer.get("exited"),
            status=answer.get("exitcode"),
            signal=answer.get("signal"),
            output=output[:MAX_OUTPUT_BYTES].decode(errors="replace"),
            errors=errors[:MAX_OUTPUT_BYTES].decode(errors="replace"),
            truncated=max(len(output), len(errors)) > MAX_OUTPUT_BYTES
            or any(answer.get(f"{x}-truncated") for x in ("out", "err")),
        )
    raise _invalid_answer_error(vm.name)


def plan_key_press(vm: VmState, keys: str) -> Command:
    """Plan to press keys together. They may spell a password, so no command line has them."""
    require_running(vm)
    if not re.fullmatch(KEYS, keys):
        raise SlipwayError("name keys such as a, ret or ctrl-alt-delete", code=ErrorCode.INVALID)

    def press() -> None:
        line = f"qemu-monitor-command --domain {vm.stored.uuid} --hmp 'sendkey {keys}'"
        result = _run_privately(line, MONITOR_SECONDS)
        if "invalid parameter" in result.stdout:
            raise SlipwayError("QEMU knows no key of this name", code=ErrorCode.INVALID)
        if result.status or "error:" in result.stderr:
            raise SlipwayError(f"the VM {vm.name} has not accepted the keys: {result.stderr}")

    return Command(
        (*VIRSH, "--quiet"), input="qemu-monitor-command --hmp 'sendkey ***'", call=press
    )
