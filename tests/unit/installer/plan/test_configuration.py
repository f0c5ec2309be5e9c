"""The configuration's sections in an answer or site file reach the node's own parser."""

from __future__ import annotations

import tomllib

import pytest

from agent.configuration.model import load_sections
from agent.configuration.parsing import ConfigurationFile
from agent.configuration.paths import INITIAL_FILE
from agent.core.errors import SlipwayError
from image.media.prepare import find_secret_keys
from installer.answers.load import load_answer
from installer.plan.model import WriteSecret
from installer.plan.planner import check_answer, collect_secrets, make_plan
from installer.session.draft import draft_from_answer
from tests.unit.installer.answers.files import MINIMAL_TOML, errors_of_text, load
from tests.unit.installer.plan.network.machines import lease, nic
from tests.unit.installer.plan.storage.machines import disk, machine

SECRET = 'open "sesame"'
SMB = '[storages.share]\ntype = "smb"\nserver = "192.0.2.9"\nshare = "vms"\nusername = "node"\n'
TABLES = f"""{SMB}password = '{SECRET}'
nodes = ["node1"]

[guest-networks.lab]
nat = "10.10.0.1/24"
reservations = {{ "52:54:00:12:34:56" = "10.10.0.10" }}
forwards = [{{ port = 8080, to = "10.10.0.10:80" }}]

[firewall]
enabled = true
management = ["@admins"]
address-set.admins.addresses = ["192.0.2.0/24"]
rule = [{{ action = "accept", protocol = "tcp", ports = [9100], comment = 'a "b" # c' }}]

[transfers.migration]
network = "198.51.100.0/24"
bandwidth-mib = 400

[api]
enabled = true

[template-sources.own]
kind = "directory"
url = "https://files.example.org/templates"

[backup-jobs.nightly]
on = "daily"
to = "share"
"""
SERVER = machine(disk("sda")).model_copy(update={"interfaces": (nic(1),), "leases": (lease(),)})


def answer_with(tables):
    return load_answer((MINIMAL_TOML + tables).encode(), "answer.toml").answer


def parse_on_node(text):
    return ConfigurationFile("file", text).parse(load_sections(), lambda section: section.default)


def test_the_node_reads_what_config_apply_would():
    answer = answer_with(TABLES)
    (action,) = (x for x in make_plan(answer, SERVER).actions if isinstance(x, WriteSecret))
    assert action.path == str(INITIAL_FILE)
    written = collect_secrets(answer)[action.secret].get_secret_value()
    assert parse_on_node(written) == parse_on_node(TABLES)
    assert tomllib.loads(written)["storages"]["share"]["password"] == SECRET


def test_only_that_file_is_added_to_the_plan():
    plain, full = (make_plan(answer_with(x), SERVER) for x in ("", TABLES))
    others = tuple(x for x in full.actions if not isinstance(x, WriteSecret))
    assert full.model_copy(update={"actions": others}) == plain


def test_secrets_are_hidden_like_the_other_secrets():
    answer = answer_with(TABLES)
    shown = answer.model_dump_json() + repr(answer) + make_plan(answer, SERVER).model_dump_json()
    assert "sesame" not in shown
    assert "storages.share.password" in find_secret_keys(answer.model_dump(by_alias=True))


def test_an_interactive_session_keeps_the_sections():
    answer = answer_with(TABLES)
    assert load(draft_from_answer(answer)).answer.sections == answer.sections


@pytest.mark.parametrize(
    ("tables", "line", "words"),
    [
        ("[firewall]\nenable = true", 2, 'firewall.enable: is not a known key; did you mean "en'),
        ('[firewall]\nmanagement = ["@nobody"]', 1, "nobody"),
        ('[backup-jobs.a]\non = "daily"\nto = "b"\nkeep = 0', 4, "backup-jobs.a.keep: 0 is given"),
        ('[storages.a]\ntype = "tape"', 2, 'storages.a.type: "tape" is given'),
        (SMB + "password = 1234567", 6, "storages.share.password: a hidden value"),
        (SMB + 'password = "(secret)"', 6, "write the secret itself"),
        ("[[guest-networks]]", 1, "guest-networks: a list is given, expected a table"),
    ],
)
def test_errors_have_their_line(tables, line, words):
    (error,) = errors_of_text(MINIMAL_TOML + tables)
    assert error.startswith(f"answer.toml:{len(MINIMAL_TOML.splitlines()) + line}:")
    assert words in error


@pytest.mark.parametrize("name", ["local", "nas"])
def test_a_storage_needs_a_name_of_its_own(name):
    nfs = 'type = "nfs"\nserver = "192.0.2.9"\nexport = "/a"\n'
    with pytest.raises(SlipwayError, match="already has this name"):
        check_answer(answer_with(f'[[storage]]\nname = "nas"\n{nfs}[storages.{name}]\n{nfs}'))


def test_an_answer_file_has_a_table_for_every_section():
    fields = type(answer_with("")).model_fields.values()
    assert load_sections().keys() <= {field.alias for field in fields}


def test_a_backup_job_needs_a_target_that_the_node_will_have():
    job = '[backup-jobs.second]\non = "02:00"\nto = "{}"\n'
    for target in ("share", "local", "/srv/backups"):
        check_answer(load(tomllib.loads(f"{MINIMAL_TOML}{TABLES}{job.format(target)}")).answer)
    with pytest.raises(SlipwayError, match="no storage or backup repository shaer"):
        check_answer(load(tomllib.loads(MINIMAL_TOML + job.format("shaer"))).answer)
