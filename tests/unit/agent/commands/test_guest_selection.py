"""Lists and commands select guests by name, or by node, tag, pool and state."""

import json
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.core.errors import SlipwayError
from agent.core.operation import Plan
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory import collection, search
from agent.monitoring.inventory.model import GuestEntry, GuestSettings
from agent.runtime.dispatch import router

GUESTS = (
    ("vm-web", "node1", "running", {"tags": ("prod", "www"), "cores": 2}),
    ("vm-db", "node2", "stopped", {"tags": ("prod",)}),
    ("vm-base", "node1", "stopped", {"tags": ("prod",), "template": True}),
    ("container-mail", "node2", "running", {"tags": ("prod",)}),
)


@pytest.fixture
def changed(monkeypatch):
    """The names of the guests that commands have changed. The change of "broken" fails."""
    entries = [
        GuestEntry(
            guest=NumberedGuest(number, key, node), state=state, settings=GuestSettings(**values)
        )
        for number, (key, node, state, values) in enumerate(GUESTS, 100)
    ]
    shop, names = SimpleNamespace(name="shop", guests=("vm/db", "container/web")), []

    def call(operation, request, _node=""):
        if not operation.changes:
            return operation(request)
        name = getattr(request, "guest", None) or request.name
        if name == "broken":
            raise SlipwayError("it is broken")
        names.append(f"{name}>{request.node}" if hasattr(request, "node") else name)
        return Plan()

    monkeypatch.setattr(
        collection, "collect_inventory", lambda _cluster: SimpleNamespace(guests=entries)
    )
    monkeypatch.setattr(search, "list_pools", lambda *_: [shop])
    monkeypatch.setattr(router, "call", call)
    return names


@pytest.mark.usefixtures("changed")
@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("vm list", "web db base"),
        ("vm list --tag prod,www", "web"),
        ("vm list --pool shop", "db"),
        ("vm list --node node1 --state stopped", "base"),
        ("container list --cluster", "mail"),
        ("guest list --state running", "web mail"),
        ("guest list --tag prod --node node2", "db mail"),
    ],
)
def test_lists(line, names, capsys):
    assert main([*line.split(), "--json"]) == 0
    assert [x["name"] for x in json.loads(capsys.readouterr().out)] == names.split()
    assert main(line.split()) == 0
    rows = capsys.readouterr().out.splitlines()
    assert [row.split()[2] for row in rows] == ["NAME", *names.split()]


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("vm start web db web", "web db"),
        ("vm stop --force web", "web"),
        ("vm start --tag prod", "web db"),
        ("container stop --node node2", "mail"),
        ("vm reboot --tag typo", ""),
        ("vm migrate web --dry-run node2", "web>node2"),
        ("vm migrate web db node3", "web>node3 db>node3"),
        ("vm migrate --tag prod node2", "web>node2 base>node2"),
    ],
)
def test_commands(changed, line, names):
    assert (main(line.split()), changed) == (0, names.split())


def test_a_failure_does_not_stop_the_other_guests(changed, capsys):
    assert (main("vm start web broken db".split()), changed) == (1, ["web", "db"])
    assert capsys.readouterr().err == "slipway: broken: it is broken\n"


@pytest.mark.parametrize("line", ["vm stop", "vm stop web --tag prod", "container migrate web"])
def test_names_or_a_filter_are_required(changed, line):
    with pytest.raises(SystemExit) as ended:
        main(line.split())
    assert (ended.value.code, changed) == (2, [])


@pytest.mark.parametrize("option", ["--tag", "--pool", "--node"])
def test_an_empty_filter_does_not_select_all_guests(changed, option):
    assert (main(["vm", "stop", option, ""]), changed) == (1, [])
