"""The page's modules load, and each form's equivalent command makes the same call as the form."""

from __future__ import annotations

import io
import json
import re
from pathlib import Path

import pytest

from agent.__main__ import dispatch
from agent.commands.syntax import SyntaxRequest, read_syntax
from agent.core.operation import load_operations
from agent.core.process import run
from agent.runtime.dispatch import router
from tests.places import TOP

OPERATIONS = load_operations()
# A name in a call, a query or a form, also as a branch of a condition.
NAMED_OPERATION = re.compile(
    r"""(?:\b(?:call|query|send)\(|\boperation: (?:[\w.]+ \? )?)"(.+?)\""""
)
# The password or key of every example, which a command reads from standard input.
SECRET = "s3cret"
# The results of the queries that commands make before their call.
ANSWERS = {
    "backup.schedule.list": [{"name": "old", "job": {"on": "weekly", "to": "nas"}, "next_run": 0}],
    "maintenance.table": {"node": "node2", "takers": [], "rows": []},
    "node.network.list": {
        "interfaces": {},
        "changed": ["vmbr1"],
        "difference": [],
        "digest": "9f",
        "confirm_within": 0,
    },
}


class Submitted(BaseException):
    """Ends a command at its call."""


@pytest.fixture(scope="module")
def page():
    script = Path(__file__).with_name("describe.js")

    def describe(syntax):
        return json.loads(run(["node", script], input=json.dumps(syntax)).stdout)

    names = {step["name"] for example in describe({})["examples"] for step in example["steps"]}
    return describe({x: read_syntax(SyntaxRequest(words=x.split())).model_dump() for x in names})


def describe_call(operation, request, node):
    """What two calls must agree in. Only the page knows which firewall rule the user saw."""
    values = request.model_dump(mode="json", exclude={"expected"})
    return {"called": operation.name, "called on": node, **values}


def call_of_command(words, monkeypatch):
    def submit(operation, request, node="", **_):
        if operation.name in ANSWERS:
            return operation.parse_result(ANSWERS[operation.name])
        if getattr(request, "dry_run", False):
            return operation.parse_result({})
        raise Submitted(describe_call(operation, request, node))

    monkeypatch.setattr(router, "submit", submit)
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(f"{SECRET}\n".encode())))
    with pytest.raises(Submitted) as submitted:
        dispatch([str(word) for word in words])
    return submitted.value.args[0]


def compare_step(step, monkeypatch):
    operation = OPERATIONS[step["operation"]]
    sent = describe_call(operation, operation.parse_request(step["request"]), step.get("node", ""))
    typed = call_of_command(step["words"][1:], monkeypatch)
    # The page says on which node to type a command, and a command may look up a guest's kind.
    typed |= {key: sent[key] for key in ("called on", "kind") if key in sent and not typed.get(key)}
    differences = {key: (sent.get(key), typed.get(key)) for key in sent | typed}
    differences = {key: pair for key, pair in differences.items() if pair[0] != pair[1]}
    assert not differences, f"(form, command): {differences}"


def test_every_module_can_be_imported_without_a_browser(page):
    assert page["failures"] == {}


def test_every_form_has_an_example(page):
    assert page["forms"]
    assert set(page["forms"]) - {example["form"] for example in page["examples"]} == set()


def test_each_command_makes_the_call_of_its_form(page, monkeypatch):
    failures = []
    for example in page["examples"]:
        try:
            assert example["steps"], f"nothing is sent: {example['errors']}"
            for step in example["steps"]:
                compare_step(step, monkeypatch)
        except (Exception, SystemExit, pytest.fail.Exception) as error:
            failures.append(f"{example['form']}: {error}\n{example['steps']}")
    assert not failures, "\n\n".join(failures)


def test_every_operation_that_the_page_names_exists():
    sources = (path.read_text() for path in (TOP / "agent/page").rglob("*.js"))
    names = {name for source in sources for name in NAMED_OPERATION.findall(source)}
    assert {"acl.show", "pool.create", "api.enable"} <= names
    assert names - OPERATIONS.keys() == set()


def test_more_memory_than_the_node_has_is_questioned():
    script = f"""import {{ memoryField }} from "{TOP}/agent/page/guest/fields.js";
const field = memoryField({{ node: "node1", memory_bytes: 2 ** 36 }}, {{ value: 2 ** 37 }});
console.log(JSON.stringify([2 ** 31, 2 ** 37, 2 ** 41].map(field.validate)));"""
    errors = json.loads(run(["node", "--input-type=module"], input=script).stdout)
    assert errors[:2] == [False, False] and "2.0 TiB, but node1 has 64" in errors[2]
