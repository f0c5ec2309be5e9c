"""`slipway config` on a standalone node."""

from __future__ import annotations

import json
import tomllib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.__main__ import dispatch
from agent.configuration import change_section, operations, read_section
from agent.configuration.document import format_document
from agent.configuration.model import load_sections
from agent.configuration.parsing import ConfigurationFile
from agent.configuration.records import SECTIONS
from agent.configuration.store import open_local_store
from agent.configuration.values import dump_value, parse_value
from agent.core import event_log
from agent.core.errors import ErrorCode, SlipwayError
from agent.ha.transfers.section import SECTION as TRANSFERS
from agent.storage.management.section import SECTION as STORAGES
from tests.unit.agent.configuration.samples import Folder, make_section, put, share

SHARES = make_section()
OTHERS = make_section("other", check=lambda old, new: ["it is reserved"] if "root" in new else [])
ACCOUNTS = [{"user": "ann", "password": "hunter3"}, {"user": "bob", "password": "hunter4"}]


@pytest.fixture
def config(monkeypatch, capsys, tmp_path):
    """Run `slipway config`. With `text`, the last argument is a file that has it."""
    monkeypatch.setattr(operations, "load_sections", lambda: {"other": OTHERS, "share": SHARES})
    monkeypatch.chdir(tmp_path)

    def run(*words, text=None, status=0):
        if text is not None:
            (tmp_path / "c.toml").write_text(text)
            words = (*words, "c.toml")
        assert dispatch(["config", *words]) == status
        return capsys.readouterr().out

    return run


def test_applying_an_export_changes_nothing(config):
    change_section(SHARES, put("a", share(password="hunter2", accounts=ACCOUNTS)))
    change_section(SHARES, put('b "c".d', Folder(comment='"]\n\n[x] \U0001f600 (secret)')))
    exported = config("export")
    assert "hunter" not in exported and 'password = "(secret)"' in exported
    assert config("apply", text=exported) == "There is nothing to change.\n"
    assert len(config("history").splitlines()) == 2


def test_a_file_replaces_its_sections_in_one_revision_and_keeps_secrets(config):
    change_section(SHARES, put("a", share(password="hunter2")))
    text = config("export").replace('"nas"', '"filer"') + '[other.x]\nkind = "folder"\n'
    assert "filer" in config("apply", "--dry-run", text=text)
    assert read_section(OTHERS) == {}
    assert config("apply", text=text).splitlines() == [
        "+ [other.x]",
        '+ kind = "folder"',
        "  [share.a]",
        '- server-name = "nas"',
        '+ server-name = "filer"',
        "Committed revision 2.",
    ]
    assert read_section(SHARES)["a"].password.get_secret_value() == "hunter2"
    config("apply", text="[other]")
    assert (read_section(OTHERS), list(read_section(SHARES))) == ({}, ["a"])


def test_secrets_follow_their_list_items(config):
    change_section(SHARES, put("a", share(accounts=ACCOUNTS)))
    text = config("export").replace("ann", "@").replace("bob", "ann").replace("@", "bob")
    config("apply", text=text)
    found = [(x.user, x.password.get_secret_value()) for x in read_section(SHARES)["a"].accounts]
    assert found == [("bob", "hunter4"), ("ann", "hunter3")]
    with pytest.raises(SlipwayError, match=r"accounts\[0\].password: there is no secret to keep"):
        config("apply", text=text.replace("bob", "eve"))


def test_a_new_secret_is_never_shown(config):
    text = '[share.a]\nkind = "share"\nserver-name = "nas"\npassword = "hunter2"\n'
    shown = config("apply", text=text) + config("apply", text=text.replace("r2", "r5"))
    shown += config("history", "2")
    assert shown.count('+ password = "(new secret)"') == 3
    logged = "".join(path.read_text() for path in event_log.FOLDER.iterdir())
    assert "config apply" in logged and "hunter" not in shown + logged


@pytest.mark.parametrize(
    "text, expected",
    [
        (
            '[other.x]\nkind = "folder"\n[share.a]\nkind = "share"\nport = 0\n  prot = 1\n[shares]',
            [
                "c.toml:3:1: share.a.server-name: is missing",
                "c.toml:5:1: share.a.port: Input should be greater than or equal to 1",
                "c.toml:6:3: share.a.prot: is not a known key",
                "c.toml:7:1: shares: is not one of the sections other, share",
            ],
        ),
        ("\n[share\n", ["c.toml:2:7: not valid TOML: Expected ']'"]),
        ("share = 1", ["c.toml:1:1: share: Input should be a valid dictionary"]),
        (
            "share = " + "[" * 5000,
            ["c.toml:1:1: tables and lists are nested more than 32 levels deep"],
        ),
        ("#" * 600_000, ["c.toml: it is larger than 512 KiB"]),
        (
            '[share.a]\nkind = "folder"\n[other.root]\nkind = "folder"',
            ["c.toml:3:1: other: it is reserved"],
        ),
    ],
    ids=["values", "syntax", "type", "depth", "size", "check"],
)
def test_errors_have_positions_and_nothing_is_changed(config, text, expected):
    with pytest.raises(SlipwayError) as caught:
        config("apply", text=text)
    lines = caught.value.hint.split("\n  ")
    assert [line[: len(start)] for line, start in zip(lines, expected, strict=True)] == expected
    assert open_local_store().texts().keys() <= {"config-origins"}


def test_errors_say_what_is_expected():
    text = '[storages.x]\ntype = "dir"\n[transfers.migration]\nnetwork = "10.0.0.1/24"\n'
    file = ConfigurationFile.decode("a.toml", text.encode())
    with pytest.raises(SlipwayError) as caught:
        file.parse({x.name: x for x in (STORAGES, TRANSFERS)}, lambda each: each.default)
    assert "a.toml:2:1: storages.x.type: expected one of 'directory', " in caught.value.hint
    assert "a.toml:4:1: transfers.migration.network: expected a network" in caught.value.hint


def test_a_change_after_the_difference_was_shown_is_a_conflict(config, monkeypatch):
    def change_meanwhile(options, question):
        change_section(SHARES, put("b", Folder()))

    monkeypatch.setattr("agent.commands.config.ask_for_confirmation", change_meanwhile)
    for options in ((), ("--if-revision", "0")):
        with pytest.raises(SlipwayError) as caught:
            config("apply", *options, text='[share.a]\nkind = "folder"')
        assert caught.value.code == ErrorCode.CONFLICT and "(revision 1)" in caught.value.hint
    assert list(read_section(SHARES)) == ["b"]


def test_revert_restores_values_and_secrets(config):
    change_section(SHARES, put("a", share(password="hunter2")))
    change_section(OTHERS, put("x", Folder()))
    change_section(SHARES, put("a", share(password="hunter5")))
    change_section(SHARES, lambda old: {})
    assert config("revert", "1").endswith("Committed revision 5.\n")
    assert read_section(SHARES)["a"].password.get_secret_value() == "hunter2"
    assert read_section(OTHERS) == {}
    assert json.loads(config("history", "--json"))[-1]["summary"] == "revert to revision 1"
    for words in (("revert", "6"), ("history", "6")):
        with pytest.raises(SlipwayError, match="no revision 6"):
            config(*words)


def test_revert_does_not_reach_beyond_the_history(config, monkeypatch):
    monkeypatch.setattr("agent.configuration.plan.MAX_REVISIONS", 2)
    for name in "abcd":
        change_section(SHARES, put(name, Folder()))
    with pytest.raises(SlipwayError, match="no revision 1"):
        config("revert", "1")
    config("revert", "2")
    assert list(read_section(SHARES)) == ["a", "b"]


def test_a_damaged_section_can_be_replaced(config):
    change_section(SHARES, put("a", Folder()))
    open_local_store().replace(SECTIONS["share"].name, "damaged")
    assert "cannot be read" in config("sync", status=3)
    assert "incomplete" in config("status", status=3)
    config("apply", text="[share]")
    assert read_section(SHARES) == {}
    config("sync")
    assert config("status").splitlines()[-1].endswith(": applied")


KEYS = st.text(st.characters(codec="utf-8"), max_size=4)
VALUES = st.recursive(
    KEYS | st.integers(-(2**63), 2**63 - 1) | st.booleans() | st.floats(allow_nan=False),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=3),
)


@given(st.dictionaries(KEYS, VALUES, max_size=3))
def test_any_data_survives_toml(data):
    assert tomllib.loads(format_document(data)) == data


@pytest.mark.parametrize("section", load_sections().values(), ids=lambda each: each.name)
def test_the_default_of_every_section_survives_toml(section):
    text = format_document({section.name: dump_value(section, section.default)})
    assert parse_value(section, tomllib.loads(text)[section.name]) == section.default
