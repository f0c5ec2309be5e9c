"""Use cases are in registered operations; commands only parse and format."""

from __future__ import annotations

import argparse
import ast
import re
from functools import cache

import pytest

from agent import features
from agent.__main__ import make_parser
from agent.core.caller import Role
from agent.core.operation import Operation, Request, load_operations
from agent.service.preloading import EVERYDAY_MODELS
from tests.places import TOP

FILES = {str(path.relative_to(TOP)): path for path in sorted((TOP / "agent").rglob("*.py"))}
COMMANDS = [name for name in FILES if name.startswith("agent/commands/")]
FRONT_END = (
    "agent/__main__.py",
    "agent/commands/",
    "agent/core/cli_",
    "agent/core/entry_point.py",
    "agent/lifecycle/first_boot/console.py",
    "agent/service/launcher/",
    "agent/service/command_worker.py",
)
LIBRARIES = [name for name in FILES if not name.startswith(FRONT_END)]
OPERATIONS = {
    name: each
    for name, each in load_operations().items()
    if each.function.__module__.startswith("agent.")
}
# The modules with which code changes the node or the cluster.
EXECUTORS = re.compile(
    r"agent\.(core\.(process|command_plan|files|lock)|node\.(guest_lock|systemd|hypervisor)"
    r"|cluster\.(pacemaker\.cib|local_store|store))\b|.*\.plan\b|subprocess|shutil|sh$"
)
# The commands whose handler calls no operation, with the reason.
WITHOUT_OPERATION = {
    "it is a daemon": (
        "agent run",
        "api serve",
        "api serve-rest",
        "enrolment member",
        "enrolment serve",
        "template serve",
        "enrolment sign",
        "task run",
        "usage record",
        "watch run",
    ),
    "it writes only the user's own files, also on a workstation": ("kit",),
}


@cache
def parse(name):
    return ast.parse(FILES[name].read_text())


def list_imports(name):
    for node in ast.walk(parse(name)):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{each.name}" for each in node.names)


def list_handlers(parser):
    if function := parser.get_default("function"):
        yield parser.prog.removeprefix("slipway "), parser, function
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for child in action.choices.values():
                yield from list_handlers(child)


def find_operations(function, seen=()):
    """Return the operations that a handler names, also through its module's other functions."""
    codes, names = [function.__code__], set()
    while codes:
        code = codes.pop()
        names |= set(code.co_names)
        codes += [each for each in code.co_consts if isinstance(each, type(code))]
    values = [function.__globals__[name] for name in names if name in function.__globals__]
    values += [cell.cell_contents for cell in function.__closure__ or ()]
    modules = [vars(each) for each in values if isinstance(each, type(ast))]
    values += [module[name] for module in modules for name in names if name in module]
    found = {each.name for each in values if isinstance(each, Operation)}
    for each in values:
        is_helper = str(getattr(each, "__module__", "")).startswith("agent.commands.")
        if is_helper and hasattr(each, "__code__") and each not in seen:
            found |= find_operations(each, (*seen, function))
    return found


HANDLERS = {name: (parser, find_operations(x)) for name, parser, x in list_handlers(make_parser())}


def test_no_library_prints_or_parses_arguments():
    streams = {"print", "sys.stdout", "sys.stderr", "sys.stdin"}
    streams |= {"argparse.ArgumentParser", "argparse.Namespace"}
    wrong = [
        f"{name}:{node.lineno}"
        for name in LIBRARIES
        for node in ast.walk(parse(name))
        if isinstance(node, ast.Name | ast.Attribute)
        and isinstance(node.ctx, ast.Load)
        and ast.unparse(node) in streams
    ]
    assert wrong == []


def test_nothing_runs_or_parses_slipways_command_line():
    front_end = ("agent.__main__", "agent.commands")
    assert [x for x in LIBRARIES if any(y.startswith(front_end) for y in list_imports(x))] == []
    assert [x for x in COMMANDS if any("__main__" in y for y in list_imports(x))] == []
    starts = {"run", "command", "Command", "destructive_command", "plan_create_with_undo"}
    program = re.compile(r"[(\[]*'(/usr/bin/)?slipway'")
    wrong = [
        f"{name}:{node.lineno}"
        for name in FILES
        for node in ast.walk(parse(name))
        if isinstance(node, ast.Call)
        and ast.unparse(node.func) in starts
        and node.args
        and program.match(ast.unparse(node.args[0]))
        and "call" not in {each.arg for each in node.keywords}
    ]
    assert wrong == []


def test_commands_cannot_change_anything_themselves():
    assert [(x, y) for x in COMMANDS for y in list_imports(x) if EXECUTORS.match(y)] == []


def test_every_command_calls_a_registered_operation():
    without = sorted(name for name, (_, operations) in HANDLERS.items() if not operations)
    assert without == sorted(sum(WITHOUT_OPERATION.values(), ()))


def test_no_command_runs_a_change_past_the_router():
    changes = {each.function.__name__ for each in OPERATIONS.values() if each.changes}
    wrong = [
        f"{name}:{node.lineno}"
        for name in COMMANDS
        for node in ast.walk(parse(name))
        if isinstance(node, ast.Call)
        and ast.unparse(node.func).rpartition(".")[2] in changes
        and [ast.unparse(each) for each in node.args] != ["options"]
    ]
    assert wrong == []


@pytest.mark.parametrize(
    ("listed", "pattern"),
    [(features.OPERATIONS, r"(?m)(^@|= )operation\("), (features.SECTIONS, r"= Section[(\[]")],
)
def test_each_module_that_registers_something_is_listed(listed, pattern):
    found = (x for x in FILES if re.search(pattern, FILES[x].read_text()))
    assert sorted(x.removesuffix(".py").replace("/", ".") for x in found) == list(listed)


@pytest.mark.parametrize("name", OPERATIONS)
def test_an_operation_is_typed(name):
    operation = OPERATIONS[name]
    assert issubclass(operation.request_type, Request)
    assert operation.request_type.model_json_schema() and operation._result
    assert not operation.changes or operation.role >= Role.OPERATOR
    assert not operation.task or (operation.changes and operation.role < Role.ROOT)


def test_the_commands_of_tasks_have_no_wait():
    for name, (parser, operations) in HANDLERS.items():
        is_task = any(OPERATIONS[each].task for each in operations)
        assert is_task == ("--no-wait" in parser._option_string_actions), name


def test_operators_can_only_start_stop_and_migrate():
    allowed = {x for x, each in OPERATIONS.items() if each.changes and each.role == Role.OPERATOR}
    power = {
        f"{kind}.{verb}" for kind in ("guest", "vm", "container") for verb in ("start", "stop")
    }
    power |= {f"{x}.{y}" for x in ("vm", "container") for y in ("reboot", "suspend", "resume")}
    power |= {"vm.hibernate", *(f"node.{x}-guests" for x in ("start", "stop", "hibernate"))}
    assert allowed == {*power, "migrate", "container.migrate", "task.cancel"}


@pytest.mark.parametrize("prefix", EVERYDAY_MODELS)
def test_the_preloaded_models_have_their_current_names(prefix):
    assert any(name.startswith(prefix.replace(".", "/")) for name in FILES)
