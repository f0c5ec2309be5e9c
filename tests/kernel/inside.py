"""The pytest plugin in the VM: runs the tests that the host names, and sends their reports."""

import json
import traceback
from functools import cache, partial
from importlib import import_module
from pathlib import Path

from _pytest.runner import runtestprotocol

from tests.kernel import PORT
from tests.kernel.commands import start_command_service


@cache
def open_port():
    names = Path("/sys/class/virtio-ports").glob("*/name")
    (port,) = (each.parent.name for each in names if each.read_text().strip() == PORT)
    raw = open(f"/dev/{port}", "r+b", buffering=0)
    return raw, open(raw.fileno(), "rb", closefd=False)


def ask(**message):
    """Send a line to the host, and return its answer."""
    writer, reader = open_port()
    left = f"{json.dumps(message)}\n".encode()
    while left:
        left = left[writer.write(left) :]
    return json.loads(reader.readline() or "null")


def on_node2(function, *arguments):
    """Call a module's function in a second VM, and return its result."""
    answer = ask(call=[function.__module__, function.__name__, *arguments])
    assert "error" not in answer, answer["error"]
    return answer["value"]


def call(module, name, *arguments):
    try:
        return {"value": getattr(import_module(module), name)(*arguments)}
    except Exception:  # noqa: BLE001 - the first VM's test reports it
        return {"error": traceback.format_exc()}


def pytest_runtestloop(session):
    start_command_service()
    items, result = {item.nodeid: item for item in session.items}, None
    serialize = partial(session.config.hook.pytest_report_to_serializable, config=session.config)
    while order := ask(result=result):
        if isinstance(order, list):
            result = call(*order)
        else:
            result = [serialize(report=x) for x in runtestprotocol(items[order], nextitem=None)]
    return True
