"""The public Python interface gives what the commands print."""

import json

import pytest

from agent import scripting
from agent.__main__ import main as slipway
from installer.__main__ import main as installer
from tests.places import TOP

ANSWER, INVENTORY = TOP / "examples/answer-zfs-mirror.toml", TOP / "examples/inventory.json"


def test_a_plan_is_that_of_the_command(capsys):
    assert installer(["plan", str(ANSWER), "--inventory", str(INVENTORY), "--json"]) == 0
    assert scripting.plan_installation(ANSWER, INVENTORY) == json.loads(capsys.readouterr().out)


def test_a_loaded_answer_file_has_no_secrets():
    assert "correct horse" in ANSWER.read_text()
    loaded = scripting.load_answer_file(str(ANSWER))
    assert loaded["answer"]["global"]["fqdn"] == "node2.example.org"
    assert "correct horse" not in json.dumps(loaded)


def test_an_operation_returns_what_its_command_prints(capsys):
    slipway(["status", "--json"])
    assert scripting.call("status") == json.loads(capsys.readouterr().out)


def test_the_requests_of_operations_are_described():
    start = scripting.list_operations()["vm.start"]
    assert "name" in start["required"] and start["description"].startswith("Start ")
    assert (start["changes"], start["role"]) == (True, "operator")


@pytest.mark.parametrize(
    ("call", "message", "code"),
    [
        (lambda: scripting.call("vm.fly"), "no operation 'vm.fly'", "not-found"),
        (lambda: scripting.call("vm.start", {"nme": "web"}), "nme", "invalid"),
        (lambda: scripting.call("task.list", []), "dictionary", "invalid"),
        (lambda: scripting.call("task.list", {1: 2}), "dictionary", "invalid"),
        (lambda: scripting.load_answer_file("/no/answer.toml"), "/no/answer.toml", "not-found"),
        (lambda: scripting.plan_installation(ANSWER, ANSWER), "not an inventory", "invalid"),
    ],
)
def test_bad_input_is_an_error_of_slipway(call, message, code):
    with pytest.raises(scripting.SlipwayError, match=message) as raised:
        call()
    assert raised.value.code == code
