"""The dashboard's data and the events of a user who has roles only on a pool."""

import pytest

from agent.core import event_log
from agent.core.caller import acting_as
from agent.core.errors import SlipwayError
from agent.monitoring.health.model import DailyCounter, HealthReport
from agent.monitoring.overview import operations
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import NodeReport, Overview, Problem, ReportSection
from tests.unit.agent.access.calls import call

pytestmark = pytest.mark.usefixtures("node")


def make_report(**values):
    return NodeReport(parts={name: ReportSection(value=x) for name, x in values.items()}, heard=0)


def make_guests(name_field="name", **more):
    return {"guests": [{"kind": "machine", name_field: x, **more} for x in ("web", "payroll")]}


@pytest.fixture
def overview(monkeypatch):
    local = make_guests(state="running", cores=1, memory_bytes=0, start_at_boot=False)
    backups = make_guests("guest", schedules=["daily"], age=10**6, late=True)
    seen = Overview(
        node="node1",
        cluster=make_report(guests=make_guests(node="node1"), ha={"old": "payroll"}),
        nodes={"node1": make_report(guests=local, backups=backups, later="payroll")},
        problems=(Problem(level="warning", what="the backup of payroll is late"),),
    )
    monkeypatch.setattr(OverviewPoller, "once", lambda self: seen)
    monkeypatch.setattr(OverviewPoller, "follow", lambda self, seconds: iter([seen]))
    return seen


def test_the_dashboard_has_only_the_users_guests_and_their_problems(accounts, overview):
    with acting_as(accounts("olga")):
        followed = next(operations.follow_overview(5))
    assert followed == call(accounts("olga"), "overview")
    assert "payroll" not in followed.model_dump_json()
    assert followed.nodes["node1"].parts["guests"].value["guests"][0]["name"] == "web"
    problems = call(accounts("olga"), "problems")
    assert problems == followed.problems and any("web" in each.what for each in problems)


def test_a_viewer_sees_everything_and_an_account_without_a_role_nothing(accounts, overview):
    with acting_as(accounts("watcher")):
        assert next(operations.follow_overview(5)) == overview
    assert call(accounts("watcher"), "problems") == overview.problems
    with acting_as(accounts("guest")), pytest.raises(SlipwayError, match="You have no role"):
        next(operations.follow_overview(5))


def test_alerts_and_restarts_do_not_name_the_guests_of_others(accounts, overview):
    sent = {"restarts/vm-payroll": {"level": "warning", "what": "payroll", "since": 1}}
    alerts = {"settings": {}, "known": sent, "silences": {"backup/payroll": 2}}
    restarts = {key: DailyCounter(total=9) for key in ("vm-web", "vm-payroll")}
    overview.cluster.parts["alerts"] = ReportSection(value=alerts)
    health = HealthReport(restarts=restarts).model_dump(mode="json")
    overview.nodes["node1"].parts["health"] = ReportSection(value=health)
    seen = call(accounts("olga"), "overview")
    assert "payroll" not in seen.model_dump_json()
    assert seen.cluster.parts["alerts"].value["known"] == {}
    assert list(seen.nodes["node1"].parts["health"].value["restarts"]) == ["vm-web"]


def test_a_limited_user_sees_only_own_events(accounts, monkeypatch):
    events = [event_log.Event(time=1, kind="done", what="x", who=x) for x in ("olga", "ann", "")]
    monkeypatch.setattr(event_log, "read_events", lambda now: events)
    assert [x["who"] for x in call(accounts("olga"), "events.here", last=1)] == ["olga"]
    assert len(call(accounts("watcher"), "events.here")) == 3
