"""The recorded results of restore tests, and the names of the guests with scheduled ones."""

import json

import pytest

from agent.backup import local_guests
from agent.backup.repository import restore_tests
from agent.backup.repository.restore_tests import MAX_RESULTS, RestoreTestResult, record_result
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.configuration.store import open_local_store
from tests.root.agent.backup.repository.conftest import day, save
from tests.root.agent.backup.repository.maintenance import list_alerts


@pytest.fixture(autouse=True)
def own_guest(monkeypatch):
    monkeypatch.setattr(local_guests, "list_used_names", lambda: {"web": "container"})


def read_tests(slipway):
    return json.loads(slipway.repository("show", "vault", "--json"))["tests"]


def fail(slipway, guest, *options):
    """The backups of `save` have no container in them."""
    return slipway("backup", "test", guest, "--from", "vault", *options, status=1)


def test_a_failed_manual_test_is_shown_but_raises_no_alert(slipway):
    slipway.add("vault", "--test-vms", "web")
    save("vault", "web", day(1))
    save("vault", "deleted", day(2))
    fail(slipway, "deleted")
    fail(slipway, "web", "--time", day(1))
    assert "there is no backup" in fail(slipway, "wbe")
    assert "there is no backup" in fail(slipway, "web", "--time", day(3))
    tested = {guest: each["backup"] for guest, each in read_tests(slipway).items()}
    assert tested == {"deleted": day(2), "web": day(1)}
    assert f"the backup {day(2)} failed on 2" in slipway.repository("show", "vault")
    assert list_alerts() == [] and slipway.repository("list").endswith(" ok\n")
    # Members with 0.4.0 would take these for tests of the newest backup.
    assert "restore-tests-vault" not in open_local_store().texts()

    slipway.repository("delete", "vault")
    assert not [name for name in open_local_store().texts() if "restore-tests" in name]


def test_the_results_of_0_4_0_count_and_displace_only_older_ones(slipway):
    slipway.add("vault", "--test-vms", "web")
    for guest in ("web", "db"):
        record_result("vault", guest, RestoreTestResult(time=100), is_scheduled=False)
    text = '{"schema_version":1,"vms":{"web":{"time":200,"error":"no boot"}}}'
    open_local_store().replace("restore-tests-vault", text)
    assert {x: y["time"] for x, y in read_tests(slipway).items()} == {"web": 200, "db": 100}

    record_result("vault", "web", RestoreTestResult(time=300, backup=day(1)), is_scheduled=False)
    [line] = [x for x in slipway.repository("show", "vault").splitlines() if "tests.web" in x]
    assert f"the backup {day(1)} passed" in line and line.endswith("no boot")
    assert list_alerts() == [("warning", "repository/vault/restore-test/web")]


def test_the_oldest_results_are_dropped(slipway):
    slipway.add("vault")
    for number in range(MAX_RESULTS, -1, -1):
        result = RestoreTestResult(time=number, error="x" * 1000)
        record_result("vault", f"guest{number}", result, is_scheduled=False)
    tests = read_tests(slipway)
    assert len(tests) == MAX_RESULTS and "guest0" in tests and "guest1" not in tests
    assert len(tests["guest0"]["error"]) == 200


def test_a_result_that_cannot_be_recorded_does_not_hide_the_outcome(slipway, monkeypatch):
    def refuse():
        raise NoQuorumError

    slipway.add("vault", "--test-vms", "web")
    monkeypatch.setattr(restore_tests, "read_snapshot", refuse)
    printed = fail(slipway, "web")
    assert "there is no backup of web" in printed and "the result is not recorded" in printed


def test_an_unknown_guest_gives_one_warning_in_each_command(slipway, tmp_path):
    def count_warnings(printed):
        assert "no guest web" not in printed
        return printed.count("warning: there is no guest")

    slipway.add("vault")
    assert count_warnings(slipway.repository("set", "vault", "--test-vms", "web,wbe")) == 1
    assert count_warnings(slipway.repository("set", "vault", "--test-days", "3")) == 0
    file = slipway.write(slipway("config", "export").replace('"wbe"', '"nope"'))
    printed = slipway("config", "apply", "--dry-run", file)
    assert count_warnings(printed) == 1 and "no guest nope" in printed
    for options in (["--dry-run"], []):
        words = ("create", "new", tmp_path / "new", "--test-vms", "wbe", *options)
        assert count_warnings(slipway.repository(*words)) == 1
