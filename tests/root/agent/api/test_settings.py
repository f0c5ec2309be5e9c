"""`slipway api enable`, `disable` and `status`, and the routes for Slipway's own subjects."""

import json
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.api import listener
from agent.api.listener import SECTION
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.names import local_node_name
from agent.configuration.sync import synchronize
from agent.core.caller import Caller, Role
from agent.core.errors import CommandFailed
from agent.monitoring.alerts import state


class Systemctl:
    def __init__(self):
        self.verbs, self.port_is_taken = [], False

    def __call__(self, argv, **_):
        if argv[1] == "is-active":
            return SimpleNamespace(
                stdout="active\n" if self.verbs[-1:] == ["start"] else "inactive"
            )
        if self.port_is_taken:
            raise CommandFailed(tuple(argv), 1, "")
        self.verbs.append(argv[1])


@pytest.fixture
def systemctl(api, monkeypatch):
    monkeypatch.setattr(listener, "run", Systemctl())
    return listener.run


def test_the_port_is_closed_until_it_is_enabled(systemctl, capsys):
    synchronize([SECTION])
    assert main(["api", "enable", "--dry-run"]) == main(["api", "status"]) == 0
    assert systemctl.verbs == [] and "The API is disabled." in capsys.readouterr().out
    assert main(["api", "enable"]) == main(["api", "status", "--json"]) == 0
    status = json.loads(capsys.readouterr().out)
    assert status == {"enabled": True, "nodes": {local_node_name(): "active"}, "errors": {}}
    assert main(["api", "disable"]) == main(["api", "status"]) == 0
    assert systemctl.verbs == ["start", "stop"]


def test_a_port_that_is_in_use_is_reported_and_retried(systemctl, capsys):
    systemctl.port_is_taken = True
    main(["api", "enable"])
    assert "port 8006 cannot be opened" in capsys.readouterr().err
    assert main(["api", "status"]) == 3
    systemctl.port_is_taken = False
    synchronize([SECTION])
    assert main(["api", "status"]) == 0


def test_the_configuration_is_changed_through_the_api(api, systemctl):
    file = {"name": "api.toml", "text": "[api]\nenabled = true\n"}
    assert api.post("/slipway/config/apply", file, dry_run=1).data["difference"]
    assert systemctl.verbs == []
    assert api.send("POST", "/slipway/config/apply", json={**file, "base": 0}).data["revision"] == 1
    assert api.get("/slipway/config/export", sections="api").data.strip() == file["text"].strip()
    assert api.get("/slipway/config/history").data[0]["user"] == "alice"
    assert api.as_caller(Caller("bob", Role.OPERATOR)).get("/slipway/config/export").status == 403


def test_an_alert_is_silenced_through_the_api(api, monkeypatch, tmp_path):
    store = LocalRecordStore(tmp_path / "alerts")
    monkeypatch.setattr(state, "require_writable_store", lambda: store)
    assert api.post("/slipway/alerts/silence", name="node2", seconds=60).data is None
    assert list(state.parse_alert_state(store.texts()).silences) == ["node2"]


@pytest.mark.parametrize(
    "path, values, name",
    [
        ("alerts/silence", {"name": "a", "seconds": -1}, "seconds"),
        ("alerts/set", {"key": "colour"}, "parameters"),
        ("upgrade/start", {"source": "relative"}, "source"),
        ("maintenance/on", {"node": "a", "timeout": 1, "plan": "x"}, "plan"),
    ],
)
def test_the_operations_own_validation_gives_400(api, path, values, name):
    assert list(api.post(f"/slipway/{path}", values).errors) == [name]


def test_a_drain_is_a_task(api):
    answer = api.post("/slipway/maintenance/on", node="node2", timeout=1)
    assert ":maintenance-on::alice@pam:" in answer.data and "cluster" in api.exit_status(answer)


def test_operations_between_members_have_no_route(api):
    assert api.get("/slipway/config/secrets/read").status == 501
