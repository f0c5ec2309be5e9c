"""The node's service identifies and authorizes its callers, and runs their tasks."""

import json
import os
import select
import signal
import threading
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
import requests

from agent.__main__ import main
from agent.access import identity
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.trust import authority
from agent.cluster.trust.identity import ensure_node_key
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.configuration.model import StoredSection
from agent.configuration.records import SECTIONS
from agent.core import ports
from agent.core.caller import Caller, Role, acting_as
from agent.core.command_plan import command, plan_create_directory
from agent.core.errors import SlipwayError, TransientError
from agent.core.operation import Plan, Request, apply_plan
from agent.core.process import run
from agent.core.progress import Message, listening
from agent.monitoring.overview.model import SUBJECTS
from agent.runtime.dispatch import client, protocol, router
from agent.runtime.dispatch.protocol import Call
from agent.runtime.tasks import files
from agent.runtime.tasks.files import TaskFiles
from agent.service.server import CONNECTIONS_PER_CLIENT
from image.tryout.wait import wait_until
from tests.previous_channels import serving_previous_release
from tests.root.agent.service.clients import NOBODY, connect_as, read_audit_log
from tests.unit.agent.service import samples
from tests.unit.agent.service.conftest import now
from tests.unit.agent.service.samples import GATE, WORK, Copy, Login

pytestmark = pytest.mark.usefixtures("service")

RECORDS = Path("/var/lib/slipway/configuration/records")
LOGIN = {"name": "a", "password": "hunter2"}
ALICE = Caller("alice", Role.OPERATOR)


def send(connection, name, request=None, **fields):
    return client.send_call(connection, name, Call(request=request or {}, **fields))


@contextmanager
def raises_code(code):
    with pytest.raises(SlipwayError) as raised:
        yield raised
    assert raised.value.code == code, raised.value


def wait_for(condition, what):
    wait_until(lambda: condition() or None, 120, what, where="node1", interval=0.05)


def start_copy(**request):
    task_id = send(connect_as(NOBODY, "slipway-operators"), "sample.copy", request).task
    wait_for((WORK / "begun").exists, "the task to begin")
    return task_id


def when_begun(action):
    def act():
        wait_for((WORK / "begun").exists, "the task to begin")
        action()

    threading.Thread(target=act, daemon=True).start()


@pytest.mark.parametrize(
    ("groups", "role"),
    [
        ((), "ANYONE"),
        (("slipway-viewers",), "VIEWER"),
        (("slipway-viewers", "slipway-operators"), "OPERATOR"),
        (("sudo",), "ADMINISTRATOR"),
        ((*range(20000, 21000), "Domain Admins"), "ADMINISTRATOR"),
    ],
)
def test_the_role_follows_from_the_peers_groups(groups, role, capsys):
    identity.DIRECTORY_RULES.write_text('# Groups\n"%Domain Admins" ALL=(ALL:ALL) ALL\n')
    forged = Caller("root", Role.ROOT)
    reply = send(connect_as(NOBODY, *groups), "sample.whoami", caller=forged)
    assert reply.result == ["nobody", role, ""]
    assert capsys.readouterr().err == "warning: a warning\n"


def test_a_grant_applies_to_the_peers_group_as_soon_as_it_is_stored():
    store, record = LocalRecordStore(RECORDS), SECTIONS["access"]
    grants = [{"group": "slipway-viewers", "role": "operator"}]
    record.write(store, StoredSection(value={"grants": grants}))
    try:
        assert send(connect_as(NOBODY, "slipway-viewers"), "sample.whoami").result[1] == "OPERATOR"
        assert send(connect_as(NOBODY), "sample.whoami").result[1] == "ANYONE"
    finally:
        record.delete(store)
    assert send(connect_as(NOBODY, "slipway-viewers"), "sample.whoami").result[1] == "VIEWER"


def test_changes_and_refusals_are_audited_without_secrets():
    with raises_code("forbidden"):
        send(connect_as(NOBODY, "slipway-viewers"), "sample.login", LOGIN)
    assert send(connect_as(NOBODY, "slipway-operators"), "sample.login", LOGIN).result == 7
    send(connect_as(0), "sample.whoami")
    with raises_code("forbidden"):
        send(connect_as(NOBODY), "sample.login", LOGIN)
    refused, done = read_audit_log()
    assert done == ("done", "nobody", "slipway sample login name=a password='**********'")
    assert refused[:2] == ("failed", "nobody") and "needs the role operator" in refused[2]


def test_the_service_never_runs_an_internal_operation():
    with raises_code("forbidden"):
        send(connect_as(0), "sample.hook")
    with raises_code("forbidden"):
        connection = client.connect_to_member("node1", ["127.0.0.1"])
        send(connection, "sample.hook", caller=Caller("root", Role.ROOT))
    assert not WORK.exists()


@pytest.mark.parametrize(
    ("name", "request_", "code", "text"),
    [
        ("sample.login", {**LOGIN, "name": "missing"}, "not-found", "no such account\n  a hint"),
        ("sample.login", {**LOGIN, "name": "bug"}, "failed", "unexpected error: KeyError"),
        ("sample.login", {**LOGIN, "password": ["hunter2"]}, "invalid", "password: "),
        ("sample.login", {**LOGIN, "dry_run": True}, "invalid", "dry_run: "),
        ("sample.login", {**LOGIN, "name": "x" * 2**20}, "invalid", "1 MiB"),
        ("sample.absent", {}, "not-found", "no such operation"),
        ("task.show", {"id": "../../etc/passwd-00000000"}, "invalid", "id: "),
    ],
)
def test_errors_keep_their_code(name, request_, code, text):
    with raises_code(code) as raised:
        send(connect_as(0), name, request_)
    assert text in str(raised.value) and "hunter2" not in str(raised.value)


@pytest.mark.parametrize(
    ("body", "status"), [(b"{", b"400"), (b"[" * 10**5, b"400"), (b" " * (2**20 + 1), b"413")]
)
def test_a_malformed_body_is_refused(body, status):
    with connect_as(NOBODY) as connection:
        head = (
            f"POST /v1/operations/sample.whoami HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}"
        )
        connection.sendall(f"{head}\r\n\r\n".encode() + body)
        assert connection.recv(100).split()[1] == status


def test_the_previous_releases_port_serves_only_reports_and_only_while_it_is_needed():
    def is_open():
        return bool(run(["ss", "-Hlnt", f"sport = {ports.OVERVIEW}"]).stdout)

    assert not is_open()
    with serving_previous_release(), requests.Session() as session:
        wait_for(is_open, "the port to open")
        session.trust_env = False
        base = f"http://127.0.0.1:{ports.OVERVIEW}"
        assert session.get(f"{base}/node").json() == {"parts": {"node": {}}}
        body = Call(caller=ALICE).model_dump_json()
        assert session.post(f"{base}/v1/operations/sample.whoami", body).status_code == 403
        assert session.post(base + protocol.FIRMWARE_ROUTE, body).status_code == 403
        assert session.get(f"{base}{protocol.TEMPLATE_ROUTE}SHA256SUMS").status_code == 403
    wait_for(lambda: not is_open(), "the port to close")


@pytest.mark.parametrize("groups", [(), ("slipway-viewers",)])
def test_the_unix_socket_serves_no_reports(groups):
    for subject in SUBJECTS:
        with connect_as(NOBODY, *groups) as connection:
            connection.sendall(f"GET /{subject} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
            assert connection.recv(100).split()[1] == b"403"


def test_one_account_cannot_take_all_connections():
    with ExitStack() as stack:
        for _ in range(CONNECTIONS_PER_CLIENT):
            stack.enter_context(connect_as(1234))
        with pytest.raises(TransientError):
            send(connect_as(1234), "sample.whoami")
        assert send(connect_as(NOBODY), "sample.whoami").result[0] == "nobody"


def test_a_call_is_forwarded_with_the_callers_identity(monkeypatch):
    monkeypatch.setattr(router, "local_node_name", lambda: "node2")
    with acting_as(ALICE):
        assert router.call(samples.whoami, Request(), "node1") == ("alice", "OPERATOR", "node1")
        assert router.call(samples.login, Login(**LOGIN), "node1") == 7
        with raises_code("not-found"):
            router.call(samples.login, Login(**LOGIN), "node9")
    done, failed = read_audit_log()
    with raises_code("not-found") as raised:
        router.call(samples.login, Login(name="missing", password="x"), "node1")
    assert str(raised.value).startswith("on node1: there is no such account")
    assert done[:2] == ("done", "alice") and done[2].endswith("(from node1)")
    assert "node9 is not a member" in failed[2]


def test_a_server_must_have_the_members_name():
    with pytest.raises(client.ServiceUnreachable, match="node2"):
        client.connect_to_member("node2", ["127.0.0.1"])


def test_only_members_with_an_unrevoked_certificate_can_forward(service, tmp_path):
    def whoami(folder):
        connection = client.connect_to_member("node1", ["127.0.0.1"], folder)
        return send(connection, "sample.whoami", caller=ALICE).result

    def is_refused(folder):
        try:
            whoami(folder)
        except TransientError as error:
            return "refused" not in error.message
        return False

    member, stranger, server = (ClusterStateDir(tmp_path / name) for name in "abc")
    certificate = service.enrol("node2", member)
    assert whoami(member) == ["alice", "OPERATOR", "node2"]
    service.enrol("node3", stranger)
    with raises_code("forbidden"):
        whoami(stranger)
    service.enrol("node2", server)
    server_only = service.ca.sign_server(ensure_node_key(server).public_key(), certificate)
    server.write(server.certificate, authority.to_pem(server_only))
    assert is_refused(server)

    own = ClusterStateDir()
    revoked = [authority.RevokedCertificate(certificate.serial_number, now())]
    own.write(own.revoked, service.ca.revocation_list(revoked, now()))
    wait_for(lambda: is_refused(member), "the revocation to apply")
    assert whoami(own) == ["alice", "OPERATOR", "node1"]


def test_a_task_survives_its_client_and_a_restart_of_the_service(service, monkeypatch, capsys):
    task_id = start_copy()
    task = send(connect_as(NOBODY, "slipway-viewers"), "task.show", {"id": task_id}).result
    assert (task["state"], task["owner"], task["progress"]["total"]) == ("running", "nobody", 4)

    def restart_once(message):
        seen.append(message)
        if len(seen) == 1:
            service.stop()
            service.start()
            GATE.touch()

    seen = []
    monkeypatch.setattr(router, "current_listener", lambda: restart_once)
    monkeypatch.setattr(router.os, "geteuid", lambda: NOBODY)
    assert router.TaskFollower(task_id).wait().state == "succeeded"
    assert [each.text for each in seen if each.kind == "note"] == ["before", "after"]
    assert read_audit_log() == [("done", "nobody", "slipway sample copy")]


@pytest.mark.parametrize("lost", ["client", "service"])
def test_a_querys_worker_ends_with_its_client_or_the_service(service, lost):
    def list_workers():
        pid = service.process.pid
        return Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    task_id = start_copy()
    wait_for(lambda: not list_workers(), "the first worker to end")
    body = Call(request={"id": task_id, "follow": True}).model_dump_json()
    with connect_as(0) as connection:
        head = f"POST /v1/operations/task.log HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}"
        connection.sendall(f"{head}\r\n\r\n{body}".encode())
        with connection.makefile("rb") as lines:
            assert any(line.startswith(b'{"message') for line in lines)
        (pid,) = list_workers()
        worker = os.pidfd_open(int(pid))
        if lost == "service":
            service.stop()
            service.start()
    wait_for(lambda: select.select([worker], [], [], 0)[0], "the worker to end")
    os.close(worker)
    wait_for(lambda: not list_workers(), "the worker to be reaped")
    assert main(["task", "cancel", task_id]) == 0


def test_a_cancelled_task_stops_its_programs_before_it_undoes_its_work():
    task_id = start_copy()
    with raises_code("forbidden"):
        send(connect_as(1234, "slipway-operators"), "task.cancel", {"id": task_id})
    assert main(["task", "cancel", task_id]) == 0
    assert not WORK.exists()
    assert TaskFiles(task_id).load().state == "cancelled"
    assert main(["task", "cancel", task_id]) == 1
    assert list(files.VOLATILE.iterdir()) == []


def test_a_task_that_has_just_started_can_be_cancelled():
    task_id = router.submit(samples.copy, Copy()).id
    assert main(["task", "cancel", task_id]) == 0
    assert not WORK.exists()


def test_a_task_past_its_commit_point_finishes():
    task_id = start_copy(committed=True)
    send(connect_as(0), "task.cancel", {"id": task_id})
    GATE.touch()
    assert router.TaskFollower(task_id).wait().state == "succeeded"
    assert WORK.exists()


def test_ctrl_c_cancels_the_task():
    when_begun(lambda: os.kill(os.getpid(), signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):
        router.call(samples.copy, Copy())
    assert not WORK.exists()
    assert [task.state for task in files.load_tasks()] == ["cancelled"]


def test_ctrl_c_warns_of_a_change_that_the_service_finishes(monkeypatch):
    def interrupt(operation, request):
        def listen(message):
            seen.append(message.text)
            if len(seen) == 1:
                raise KeyboardInterrupt

        seen = []
        with listening(listen), pytest.raises(KeyboardInterrupt):
            router.call(operation, request)
        return seen[1:]

    monkeypatch.setattr(router.os, "geteuid", lambda: NOBODY)
    assert interrupt(samples.whoami, Request()) == []
    assert interrupt(samples.login, Login(name="slow", password="x")) == [
        "`sample login` may still take effect; see its result with: slipway events"
    ]
    GATE.touch()
    wait_for(read_audit_log, "the change to end")
    assert [outcome for outcome, _, _ in read_audit_log()] == ["done"]


def run_interrupted_task(plan):
    def function(_request: Copy) -> Plan:
        return apply_plan(plan, undo=True)

    with pytest.raises(KeyboardInterrupt):
        router.runner.run_task_here(replace(samples.copy, function=function), Copy(), ALICE)


def test_a_repeated_interrupt_does_not_cut_off_the_cleanup():
    interrupt = ("sh", "-c", "kill -INT $PPID")
    plan = (plan_create_directory(WORK), command(*interrupt, undo=interrupt), command("false"))
    run_interrupted_task(plan)
    assert not WORK.exists()
    assert [task.state for task in files.load_tasks()] == ["cancelled"]


@pytest.mark.parametrize(("last", "state"), [("true", "succeeded"), ("false", "failed")])
def test_an_interrupt_after_the_commit_point_ends_the_caller_after_the_task(last, state):
    interrupt = replace(command("sh", "-c", "kill -INT $PPID"), final=True)
    run_interrupted_task((interrupt, command("mkdir", WORK), command(last)))
    assert WORK.exists()
    assert [task.state for task in files.load_tasks()] == [state]


def test_a_killed_task_is_reported_as_interrupted(capsys):
    task_id = start_copy()
    os.killpg(TaskFiles(task_id).read_pid(), signal.SIGKILL)
    assert main(["task", "log", task_id, "--follow"]) == 1
    assert "was interrupted" in capsys.readouterr().err


def test_roots_task_needs_no_service_and_a_dry_run_is_no_task(monkeypatch, capsys):
    monkeypatch.setattr(protocol, "SOCKET", Path("/run/slipway/absent"))
    assert router.call(samples.copy, Copy(dry_run=True)).commands[0].startswith("mkdir")
    assert files.load_tasks() == [] and read_audit_log() == []
    when_begun(GATE.touch)
    assert router.call(samples.copy, Copy()) == Plan()
    capsys.readouterr()
    assert main(["task", "list", "--json"]) == 0
    listing = json.loads(capsys.readouterr().out)
    assert [(x["node"], x["state"]) for x in listing["tasks"]] == [("node1", "succeeded")]
    assert list(listing["errors"]) == ["node2"]


def test_a_sites_service_runs_its_task_itself_unless_it_does_not_wait():
    GATE.touch()
    with acting_as(Caller("nightly.service", Role.ROOT)):
        assert router.submit(samples.copy, Copy(), waiting=True) == Plan()
        task_id = router.submit(samples.copy, Copy()).id
    assert "File exists" in router.TaskFollower(task_id).wait().error.hint


def test_a_task_runs_while_its_records_cannot_be_written_to_disk(monkeypatch, tmp_path):
    (tmp_path / "file").touch()
    monkeypatch.setattr(files, "DURABLE", tmp_path / "file/tasks")
    monkeypatch.setattr(files, "VOLATILE", tmp_path / "volatile")
    GATE.touch()
    with acting_as(Caller("", Role.ROOT)):
        router.call(samples.copy, Copy())
    (task,) = files.load_tasks()
    assert task.state == "succeeded"
    assert [each.text for each in TaskFiles(task.id).read_log()] == ["before", "after"]


def test_retention_is_per_operation_and_logs_are_limited(monkeypatch):
    monkeypatch.setattr(files, "KEPT_PER_OPERATION", 2)
    monkeypatch.setattr(files, "MAX_LOG_BYTES", 10)
    GATE.touch()
    with acting_as(Caller("", Role.ROOT)):
        router.runner.run_task_here(samples.whoami, Request(), ALICE)
        for _ in range(5):
            router.call(samples.copy, Copy())
            (WORK / "begun").unlink()
            WORK.rmdir()
    tasks = files.load_tasks()
    assert [task.operation for task in tasks] == ["sample.whoami", *["sample.copy"] * 3]
    assert TaskFiles(tasks[-1].id).read_log() == [Message("note", "before"), files.LOG_IS_FULL]
