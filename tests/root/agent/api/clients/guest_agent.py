"""A stand-in for the guest agent of a VM that has no operating system.

libvirt talks to an agent only after a driver in the guest has opened the channel. This program
therefore takes the place of `virsh qemu-agent-command`, on the command line or on standard input.
"""

import base64
import json
import shlex
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

STATE = Path("/var/tmp/guest-agent.json")
VIRSH, COMMAND = "/usr/bin/virsh", "qemu-agent-command"
PID = 812


@contextmanager
def running():
    """Every running VM has an agent in this block."""
    import pytest

    from agent.guests.vm import interaction
    from tests.unit.agent.own_node import PROGRAMS, stand_in

    set_result("")
    program = shlex.join((sys.executable, __file__))
    cases = f'*" {COMMAND} "* | *" --quiet ") exec {program} "$@" ;;'
    stand_in("virsh", f'case " $* " in {cases} esac; exec {VIRSH} "$@"')
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(interaction, "has_connected_agent", lambda _: True)
            yield
    finally:
        (PROGRAMS / "virsh").unlink()


def set_result(output, status=0):
    """Set the result of the next program. It is still running when it is polled first."""
    STATE.write_text(json.dumps({"output": output, "status": status, "polls": 0}))


def read_program():
    """Return the words of the program that the agent has started."""
    arguments = json.loads(STATE.read_text())["started"]
    return [arguments["path"], *arguments.get("arg", ())]


def answer(state, execute, arguments=None):
    if execute == "guest-get-osinfo":
        return {"id": "debian", "name": "Debian GNU/Linux", "machine": "x86_64"}
    if execute == "guest-exec":
        state["started"] = arguments
        return {"pid": PID}
    if execute != "guest-exec-status" or arguments != {"pid": PID}:
        sys.exit(f"error: internal error: unable to execute QEMU agent command '{execute}'")
    state["polls"] += 1
    if state["polls"] == 1:
        return {"exited": False}
    result = {"exited": True, "exitcode": state["status"]}
    if state["started"].get("capture-output"):
        result["out-data"] = base64.b64encode(state["output"].encode()).decode()
        result |= {"out-truncated": False, "err-truncated": False}
    return result


def main(words):
    if COMMAND not in words:
        line = sys.stdin.read()
        if COMMAND not in line:
            sys.exit(subprocess.run([VIRSH, *words], input=line, text=True, check=False).returncode)
        words = shlex.split(line)
    state = json.loads(STATE.read_text())
    (request,) = (json.loads(word) for word in words if word.startswith("{"))
    print(json.dumps({"return": answer(state, **request)}))
    STATE.write_text(json.dumps(state))


if __name__ == "__main__":
    main(sys.argv[1:])
