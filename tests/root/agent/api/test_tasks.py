"""A task runs its steps with the caller's rights, and clients can follow it."""

import json
import re
import time
from contextvars import Context
from dataclasses import replace
from types import SimpleNamespace

import pytest

from agent.access.scopes import CreationScope
from agent.api import application, operations, steps, tasks
from agent.api.operations import start_steps_here
from agent.api.steps import StepsRequest
from agent.cluster.names import local_node_name
from agent.core import event_log, wait
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.core.operation import load_operations
from agent.runtime.dispatch.router import call
from agent.runtime.tasks import files, runner
from tests.unit.agent.api import samples

TASKS = "/nodes/localhost/tasks"


@pytest.fixture
def words(tmp_path):
    return tmp_path / "words"


@pytest.fixture
def write(api, words):
    api.routes.extend(samples.ROUTES)

    def post(text, client=api, **more):
        return client.post("/nodes/localhost/write", path=str(words), words=text, **more)

    return post


@pytest.fixture
def units(monkeypatch, tmp_path):
    """The IDs of the tasks whose units systemd was asked to start."""
    started = []
    monkeypatch.setattr(runner, "SYSTEMD_MARKER", tmp_path)
    monkeypatch.setattr(runner, "run", lambda argv: started.append(re.split("@", argv[-1])[1][:-8]))
    return started


def read_audit_log():
    lines = [x for path in event_log.FOLDER.glob("*") for x in path.read_text().splitlines()]
    return [(x["kind"], x["who"], x["what"].split()[4]) for x in map(json.loads, lines)]


def read_log(api, upid, **more):
    return [line["t"] for line in api.get(f"{TASKS}/{upid}/log", **more).data]


def test_a_member_with_an_older_release_is_sent_no_warnings(api, write, monkeypatch):
    monkeypatch.setattr(tasks, "list_notices", lambda: ("a=1 has no effect",))
    assert read_log(api, write("a").data)[0] == "WARN: a=1 has no effect"
    monkeypatch.setattr(tasks, "call_as_reader", lambda *_: ())
    assert read_log(api, write("a").data)[0] == "writing a"


def test_steps_run_in_order_in_one_unit_and_are_audited_once(api, write, words, units):
    upid = write("a,b").data
    node = re.escape(local_node_name())
    assert re.fullmatch(rf"UPID:{node}(:[0-7][0-9A-F]{{7}}){{3}}:qmstart:100:alice@pam:", upid)
    assert api.get(f"{TASKS}/{upid}/status").data["status"] == "running"
    assert read_log(api, upid) == ["no content"]
    assert [x["upid"] for x in api.get(TASKS, source="active").data] == [upid]
    assert api.get(TASKS).data == []
    runner.run_pending_task(units[0])
    api.finish(upid)
    assert len(units) == 1
    assert words.read_text().splitlines() == ["a alice", "cleaned", "b alice", "cleaned"]
    assert read_audit_log() == [("done", "alice", "word=a"), ("done", "alice", "word=b")]
    assert read_log(api, upid, start=3) == ["writing b", "TASK OK"]
    assert api.get(f"{TASKS}/{upid}/log", start=1, limit=1).data == [{"n": 2, "t": "writing a"}]


def test_the_answer_waits_briefly_for_a_template(api, write, units, monkeypatch):
    pause = SimpleNamespace(
        monotonic=time.monotonic, sleep=lambda _: Context().run(runner.run_pending_task, units[0])
    )
    with monkeypatch.context() as patch:
        patch.setattr(wait, "time", pause)
        patch.setattr(tasks, "PATIENCE_SECONDS", 60)
        api.finish(write("a", kind="qmtemplate"))
    monkeypatch.setattr(tasks, "PATIENCE_SECONDS", 0.1)
    upid = write("b", kind="qmtemplate").data
    assert api.get(f"{TASKS}/{upid}/status").data["status"] == "running"


def test_a_secret_reaches_only_its_step(api, write, words, units):
    upid = write("a,fails", password="hunter2").data
    runner.run_pending_task(units[0])
    assert "hunter2" in words.read_text()
    stored = [x for top in (files.DURABLE, files.VOLATILE, event_log.FOLDER) for x in top.glob("*")]
    assert len(stored) >= 3 and not [x for x in stored if "hunter2" in x.read_text()]
    assert "hunter2" not in str(read_log(api, upid))


def test_a_change_is_announced_before_its_client_sees_the_end(api, write, monkeypatch):
    states = []
    for module in (application, operations):
        monkeypatch.setattr(
            module, "announce_change", lambda: states.append([x.state for x in files.load_tasks()])
        )
    api.get("/echo/a"), api.post("/echo", bad=1), api.post("/echo"), write("fails")
    assert states == [[], ["running"]]


def test_only_administrators_start_any_number_of_tasks(api, write, units, monkeypatch):
    monkeypatch.setattr(steps, "TASKS_PER_USER", 1)
    bob = api.as_caller(Caller("bob", Role.OPERATOR))
    assert [write("a", client).status for client in (api, api, bob, bob)] == [200, 200, 200, 500]
    runner.run_pending_task(units[-1])
    assert write("a", bob).status == 200


def test_a_new_guest_stays_on_the_tasks_node(api, write, words, monkeypatch):
    placed = replace(samples.write_word, scope=CreationScope("vm"), locate=lambda _: "roomier")
    monkeypatch.setitem(load_operations(), placed.name, placed)
    api.finish(write("a"))
    assert words.read_text().startswith("a alice")


def test_a_failed_step_ends_the_task(api, write, words):
    answer = write("fails,b")
    assert api.exit_status(answer) == "the word fails. Use another."
    assert read_log(api, answer.data)[-1] == "TASK ERROR: the word fails. Use another."
    assert not words.exists() and read_audit_log() == [("failed", "alice", "word=fails")]


def test_independent_steps_continue_after_a_failure(api, write, words):
    assert api.exit_status(write("refused,b", kind="vzdump", keep_going=1)) == "job errors"
    assert words.read_text().startswith("b alice")


def test_a_refused_first_step_starts_no_task(api, write):
    assert write("refused").message == "the word refused. Use another."
    assert api.get("/cluster/tasks").data == []
    assert read_audit_log() == [("failed", "alice", "word=refused")]


def test_every_step_is_authorized_before_the_first_runs(api, write, words):
    assert write("a,erase", api.as_caller(Caller("bob", Role.OPERATOR))).status == 403
    assert not words.exists() and read_audit_log() == [("failed", "bob", "word=erase")]


@pytest.mark.parametrize(
    "given",
    [
        "[",
        [],
        [["api.version", {}]],
        [["no.such", {}]],
        [["api-sample.write", {"path": "/dev/null", "word": "a"}]],
    ],
)
def test_an_account_without_a_role_starts_no_task(given):
    request = StepsRequest(label="a:", steps=json.dumps(given))
    with acting_as(Caller("eve", Role.ANYONE)), pytest.raises(SlipwayError):
        call(start_steps_here, request)
    assert files.load_tasks() == [] and read_audit_log() == []


def test_lists_have_slipways_own_tasks_and_filters(api, write, words):
    with acting_as(Caller("", Role.ROOT)):
        call(samples.write_word, samples.WriteRequest(path=words, word="a"))
    failed = write("fails").data
    newest, own = api.get("/cluster/tasks").data
    assert (newest["upid"], newest["id"]) == (failed, "100")
    assert (own["type"], own["user"], own["status"]) == ("api-sample-write", "root@pam", "OK")
    api.finish(own["upid"])
    for name, value in {"errors": 1, "vmid": 100, "typefilter": "qmstart", "limit": 1}.items():
        assert api.get(TASKS, {name: value}).data == [newest]
    for name, value in {"userfilter": "ROOT", "statusfilter": "ok", "start": 1}.items():
        assert api.get(TASKS, {name: value}).data == [own]
    assert api.get(TASKS, until=1).data == api.get(TASKS, since=2**40).data == []


def test_stopping_an_ended_task_succeeds_and_a_bad_upid_is_refused(api, write):
    assert api.delete(f"{TASKS}/{write('a').data}").data is None
    assert list(api.get(f"{TASKS}/UPID:..:1:2:3:a:b:c:/status").errors) == ["upid"]


def test_an_operators_token_cannot_stop_the_other_tasks_of_its_user(api, write):
    def with_token(name, role):
        return api.as_caller(Caller("alice", role, token=name))

    for upid in (write("a").data, write("a", with_token("deploy", Role.ADMINISTRATOR)).data):
        assert with_token("power", Role.OPERATOR).delete(f"{TASKS}/{upid}").status == 403
        assert api.as_caller(Caller("alice", Role.OPERATOR)).delete(f"{TASKS}/{upid}").status == 200
    assert with_token("deploy", Role.OPERATOR).delete(f"{TASKS}/{upid}").status == 200
