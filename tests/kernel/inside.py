"""The pytest plugin in the VM: runs the tests that the host names, and sends their reports."""

import json
from functools import cache
from pathlib import Path

from _pytest.runner import runtestprotocol

from tests.kernel import PORT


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


def pytest_runtestloop(session):
    items, reports = {item.nodeid: item for item in session.items}, []
    while name := ask(reports=reports):
        serialize = session.config.hook.pytest_report_to_serializable
        done = runtestprotocol(items[name], nextitem=None)
        reports = [serialize(config=session.config, report=each) for each in done]
    return True
