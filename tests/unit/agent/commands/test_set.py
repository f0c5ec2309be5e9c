"""`set` changes what is given and keeps the rest, also where the operation replaces everything."""

import pytest

from agent.__main__ import main
from agent.core.operation import Plan
from agent.runtime.dispatch import router
from tests.unit.agent.commands.samples import make_example

JOB = {"on": "daily", "to": "nas", "keep": 30, "guests": ["db"]}
SAVED = {"name": "web", "calendar": "daily", "target": "nas", "keep": 30}


@pytest.fixture
def sent(monkeypatch):
    requests = []

    def call(operation, request, _node=""):
        if operation.name == "backup.schedule.list":
            return operation.parse_result([{"name": "web", "job": JOB, "next_run": 0}])
        if not operation.changes:
            return make_example(operation)
        requests.append(request.dump_given_values())
        return Plan()

    monkeypatch.setattr(router, "call", call)
    return requests


@pytest.mark.parametrize(
    ("line", "values"),
    [
        ("backup job set web --on weekly", SAVED | {"calendar": "weekly", "guests": ["db"]}),
        ("backup job set web a,b", SAVED | {"guests": ["a", "b"]}),
        ("backup job set web --all", SAVED),
        ("ha group set web node2=5", {"name": "web", "nodes": {"node2": 5}, "restricted": True}),
        ("ha group set web --no-restricted", {"name": "web", "nodes": {"web": 1}}),
        ("replicate set web --every 1h", {"guest": "web", "nodes": ["web"], "every": 3600}),
        ("replicate set web node3", {"guest": "web", "nodes": ["node3"], "every": 1}),
        (
            "backup run --state running --to nas",
            {"target": "nas", "guests": ["web"], "keep": 999999999},
        ),
        ("guest start vm -- -x", {"name": "-x", "kind": "vm"}),
    ],
)
def test_the_request(sent, line, values):
    assert (main(line.split()), sent) == (0, [values])


@pytest.mark.parametrize(
    "line",
    [
        "backup job create web --on daily --to nas",
        "backup job set typo",
        "backup run db --tag a --to nas",
    ],
)
def test_a_refusal_changes_nothing(sent, line):
    assert (main(line.split()), sent) == (1, [])
