"""Where guest and container operations run, what they cost, and their errors."""

import json
from types import SimpleNamespace

import pytest

from agent.__main__ import dispatch
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.guest_model.lxc import query
from agent.guests import operations, power
from agent.guests.container import operations as lifecycle
from agent.guests.container.model import ContainerRequest
from agent.ownership import owner, start_guard
from tests.root.agent.guests.disks_in_memory import STORAGES, new_node

pytestmark = pytest.mark.usefixtures("node_in_memory")


def slipway(line):
    assert dispatch(line.split()) == 0


@pytest.mark.parametrize(
    ("resource", "online", "responds", "expected"),
    [
        ("web", True, True, "node2"),
        ("web", False, True, ""),
        ("web", True, False, ""),
        ("", False, False, "node2"),
    ],
)
def test_only_an_ha_guest_is_independent_of_its_node(
    resource, online, responds, expected, monkeypatch
):
    view = SimpleNamespace(online=("node2",) if online else ())
    monkeypatch.setattr(owner, "locate_guest", lambda *_: "node2")
    monkeypatch.setattr(owner, "is_member_responding", lambda _: responds)
    monkeypatch.setattr(power, "find_ha_resource_id", lambda *_: resource)
    monkeypatch.setattr(ClusterSnapshot, "view", view)
    assert operations.stop_guest.locate(operations.StopRequest(name="web")) == expected


def test_only_a_guest_without_ha_is_stopped_while_pacemaker_is_down(monkeypatch):
    def fail(*_):
        raise CommandFailed(("cibadmin",), 102, "")

    disks = new_node(STORAGES["zfs"])
    for name in ("mail", "db"):
        slipway(f"container create {name} --template debian --start")
    assert disks.states["mail"] == "RUNNING"
    monkeypatch.setattr(power, "find_ha_resource_id", fail)
    monkeypatch.setattr(power, "list_ha_markers", lambda: {"container-db"})
    assert (
        power.plan_stop(
            power.find_kind("mail", "stop", ClusterSnapshot()),
            "mail",
            power.Shutdown(),
            ClusterSnapshot(),
        )[0].argv[0]
        == "lxc-stop"
    )
    with pytest.raises(CommandFailed):
        slipway("guest stop db")


def test_a_refused_start_does_not_reach_lxc(monkeypatch):
    def refuse(kind, name, source, _cluster):
        raise SlipwayError(f"{kind} {name} from {source}")

    disks = new_node(STORAGES["zfs"])
    slipway("container create web --template debian")
    monkeypatch.setattr(start_guard, "authorize_start", refuse)
    with pytest.raises(SlipwayError, match="container web from /var/lib/lxc/web/config"):
        slipway("container start web")
    assert "web" not in disks.states


def test_removing_a_replica_is_not_forwarded_to_the_original(monkeypatch):
    new_node(STORAGES["zfs"])
    slipway("container create web --template debian")
    monkeypatch.setattr(owner, "locate_guest", lambda *_: "node2")
    assert lifecycle.remove_container.locate(ContainerRequest(name="web")) == ""
    assert lifecycle.remove_container.locate(ContainerRequest(name="mail")) == "node2"


def test_a_name_that_another_member_takes_meanwhile_is_given_up(monkeypatch):
    def check(name, _cluster):
        if name in query.list_containers():
            raise SlipwayError("it already exists on node2")

    disks = new_node(STORAGES["zfs"])
    monkeypatch.setattr(owner, "check_name_unused_elsewhere", check)
    with pytest.raises(SlipwayError, match="already exists"):
        slipway("container create web --template debian")
    assert not query.is_name_used("web") and not disks.disks


@pytest.mark.parametrize("storage", STORAGES)
def test_listing_runs_no_program_for_each_container(storage, monkeypatch, capsys):
    new_node(STORAGES[storage])
    for name in ("web", "web-2", "db"):
        slipway(f"container create {name} --template debian")
    for words in ("snapshot web one", "snapshot web-2 two", "clone db copy --linked", "start db"):
        slipway(f"container {words}")
    programs, run = [], query.run
    monkeypatch.setattr(query, "run", lambda argv, **how: programs.append(argv) or run(argv, **how))
    capsys.readouterr()
    slipway("container list --json")
    rows = json.loads(capsys.readouterr().out)
    assert [(row["name"], row["state"], row["snapshots"]) for row in rows] == [
        ("copy", "STOPPED", []),
        ("db", "RUNNING", []),
        ("web", "STOPPED", ["one"]),
        ("web-2", "STOPPED", ["two"]),
    ]
    assert len(programs) <= 2


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("container start other", ErrorCode.NOT_FOUND),
        ("container start ../web", ErrorCode.INVALID),
        ("guest stop container -- -web", ErrorCode.NOT_FOUND),
        ("container rollback web never", ErrorCode.NOT_FOUND),
        ("container create web --template debian", ErrorCode.CONFLICT),
        ("container create new --template debian --disk big", ErrorCode.INVALID),
        ("container create new --template other", ErrorCode.NOT_FOUND),
        ("template download", ErrorCode.INVALID),
    ],
)
def test_error_codes(line, code):
    new_node(STORAGES["zfs"])
    slipway("container create web --template debian")
    with pytest.raises(SlipwayError) as raised:
        slipway(line)
    assert raised.value.code == code


def test_the_templates_unit_records_no_task(monkeypatch):
    new_node(STORAGES["zfs"])
    monkeypatch.setattr("agent.runtime.tasks.runner.TaskFiles", None)
    slipway("template download --wanted")
