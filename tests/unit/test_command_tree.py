"""The commands follow docs/commands.md."""

import json
import re

import pytest

from agent.__main__ import main
from agent.__main__ import make_parser as agent
from agent.runtime.dispatch import router
from tests.unit.agent.commands.samples import make_example, walk

LISTED = {x.prog.removeprefix("slipway "): x for x, listed in walk(agent()) if listed}
VERBS = {"list", "show", "create", "set", "delete"}
FILTERS = {"--node", "--tag", "--pool", "--state"}
LISTS = [name for name in LISTED if name.endswith(" list")]
# Their options describe what only one kind of guest has.
HARDWARE = ("create", "set", "clone", "console", "disk", "nic")
ONLY_ONE_KIND = {
    "snapshot": {"--memory", "--state-storage"},
    "rollback": {"--disks-only"},
    "exec": {"--dry-run", "--explain"},
    # A container is restarted to move it, and a VM's disks keep their storages.
    "migrate": {"--timeout", "--force-after-timeout", "--storage", "--delete-snapshots"},
    # A VM reboots without stopping, unless it has pending changes.
    "reboot": {"--force-after-timeout"},
}


def list_verbs(group):
    return {name.split()[-1] for name in LISTED if name.rpartition(" ")[0] == group}


def list_options(name):
    return {x for action in LISTED[name]._actions for x in action.option_strings}


def test_whatever_can_be_created_has_all_verbs():
    groups = {name.removesuffix(" create") for name in LISTED if name.endswith(" create")}
    lacking = {group: VERBS - list_verbs(group) for group in groups - {"cluster"}}
    # A token cannot change, a volume changes through its VM, and their lists show everything.
    assert {x: verbs for x, verbs in lacking.items() if verbs} == dict.fromkeys(
        ("token", "api token", "volume"), {"show", "set"}
    )


def test_only_parts_and_members_are_added():
    assert {name.removesuffix(" add") for name in LISTED if name.endswith(" add")} == {
        *("vm disk", "vm nic", "container disk", "container nic", "ha", "pool", "firewall rule"),
        *("cluster qdevice", "network forward", "network reservation"),
    }


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("storage add", "create"),
        ("container remove", "delete"),
        ("api token revoke", "delete"),
        ("template fetch", "download"),
        ("backup schedule", "job"),
        ("vm nic create", "add"),
        ("vm rebot", "reboot"),
        ("vm bogus", ""),
    ],
)
def test_an_unknown_verb_gets_a_suggestion(line, meant, capsys):
    with pytest.raises(SystemExit):
        main([*line.split(), "web"])
    error = re.search(r'choose from (.*)\)(?:; did you mean "(.*)"\?)?$', capsys.readouterr().err)
    assert set(error[1].split(", ")) == list_verbs(line.rpartition(" ")[0])
    assert (error[2] or "") == meant


def test_vms_and_containers_have_the_same_commands_and_options():
    assert list_verbs("vm") ^ list_verbs("container") == {"cdrom", "send-keys", "hibernate"}
    assert list_verbs("vm disk") ^ list_verbs("container disk") == {"reassign", "trim"}
    assert list_verbs("vm nic") == list_verbs("container nic")
    for verb in (list_verbs("vm") & list_verbs("container")).difference(HARDWARE):
        different = list_options(f"vm {verb}") ^ list_options(f"container {verb}")
        assert different - {"--no-wait"} == ONLY_ONE_KIND.get(verb, set()), verb
    common = {"--memory", "--cores", "--tags", "--start-at-boot", "--nameserver", "--search-domain"}
    for verb in ("create", "set"):
        assert common <= list_options(f"vm {verb}") & list_options(f"container {verb}")


def test_commands_for_several_guests_have_all_filters():
    verbs = ("list", "start", "stop", "reboot", "suspend", "resume", "migrate")
    names = [f"{kind} {verb}" for kind in ("vm", "container") for verb in verbs]
    names += ["guest list", "ha list", "replicate list", "backup list", "backup run"]
    assert [name for name in names if not FILTERS <= list_options(name)] == []


@pytest.fixture
def with_examples(monkeypatch):
    """Every query returns one entry, in which each text is "web"."""
    monkeypatch.setattr(router, "call", lambda operation, *_: make_example(operation))


@pytest.mark.parametrize("name", LISTS)
def test_a_list_has_a_header_and_json(name, capsys, with_examples, monkeypatch):
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    words = name.split() + ["web"] * (name.split()[1] in ("disk", "nic"))
    words += ["nas"] * (name == "volume list")
    words += ["--from", "nas"] * (name == "backup list")
    assert main(words) == 0
    assert re.search(r"(?m)^[A-Z]+  [A-Z ()]+\n.*[a-z]", capsys.readouterr().out)
    assert main([*words, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)


@pytest.mark.parametrize(
    "group",
    [
        "storage",
        "network",
        "pool",
        "ha",
        "ha group",
        "replicate",
        "backup job",
        "backup repository",
    ],
)
def test_show_prints_one_entry_or_fails(group, capsys, with_examples):
    words = [*group.split(), "show"]
    assert main([*words, "web"]) == 0 and capsys.readouterr().out.count("\n") > 1
    assert main([*words, "web", "--json"]) == 0 and json.loads(capsys.readouterr().out)
    assert main([*words, "other"]) == 1 and "there is no" in capsys.readouterr().err
