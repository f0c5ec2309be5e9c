"""Operations for the tests of the service, and a service that offers them."""

import socket
from pathlib import Path

from agent.core.caller import Role, current_caller
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import command, plan_create_directory
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import (
    ChangeRequest,
    Plan,
    Request,
    Secret,
    apply_plan,
    load_operations,
    operation,
)
from agent.core.progress import report_note, report_progress, warn
from agent.core.wait import wait_until

WORK = Path("/var/lib/work")
GATE = Path("/var/lib/gate")


class Login(Request):
    name: str
    password: Secret


class Copy(ChangeRequest):
    committed: bool = False


@operation("sample.whoami", role=Role.ANYONE, changes=False)
def whoami(request: Request) -> tuple[str, str, str]:
    warn("a warning")
    caller = current_caller()
    return caller.name, caller.role.name, caller.origin


@operation("sample.login", role=Role.OPERATOR, changes=True)
def login(request: Login) -> int:
    if request.name == "missing":
        raise SlipwayError("there is no such account", hint="a hint", code=ErrorCode.NOT_FOUND)
    if request.name == "bug":
        raise KeyError(request.name)
    if request.name == "slow":
        report_note("waiting")
        wait_until(GATE.exists, 120, "the gate")
    return len(request.password.get_secret_value())


@operation("sample.hook", role=Role.ROOT, changes=True)
def hook(request: Request) -> None:
    WORK.mkdir()


@operation("sample.copy", role=Role.OPERATOR, changes=True, task=True)
def copy(request: Copy) -> Plan:
    """Keep writing into WORK until GATE exists. The program ignores SIGINT for a moment."""
    script = (
        f"trap 'sleep 0.3; mkdir -p {WORK}/late; exit 1' INT; touch {WORK}/begun; "
        f"until [ -e {GATE} ]; do sleep 0.05; done"
    )
    plan = (plan_create_directory(WORK), command("sh", "-c", script))
    report_note("before")
    report_progress("disk", 1, 4)
    if request.committed:
        with uninterruptible():
            return apply_plan(plan)
    result = apply_plan(plan, dry_run=request.dry_run, undo=True)
    report_note("after")
    return result


def serve(*descriptors):
    from agent.service.application import make_application
    from agent.service.server import NodeServer

    load_operations("agent.monitoring.activity")
    operations = load_operations("agent.runtime.tasks.operations")
    application = make_application(operations, lambda x: b'{"parts": {"%s": {}}}' % x.encode())
    NodeServer(application).run([socket.socket(fileno=each) for each in descriptors])
