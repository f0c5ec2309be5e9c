import tomllib

import pytest

from agent.configuration.parsing import ConfigurationFile
from agent.core.errors import SlipwayError
from agent.core.template import TEMPLATES
from agent.core.toml import MAX_CHARACTERS, TomlError, format_toml, parse_toml, read_exported_toml
from agent.node import ceph, config, stack
from agent.node.ovs.model import parse_config
from agent.storage import registry
from image.core.stack_source import read_stack_source
from installer.answers.parse import parse_document

READERS = {
    "answer and site": lambda path: parse_document(path.read_bytes(), "", "toml"),
    "configuration": lambda path: ConfigurationFile.decode("", path.read_bytes()).parse({}, id),
    "stack": read_stack_source,
    "installed stack": stack.load,
    "backup": read_exported_toml,
    "node": config.load,
    "ceph": lambda path: ceph.parse(path.read_text()),
    "ovs": lambda path: parse_config(path.read_text()),
    "storage": lambda path: registry.parse_file(path.read_text()),
}


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("part", ["a.", '"\\"".', "'a' . "])
def test_a_long_dotted_key_is_refused_before_it_is_parsed(reader, part, tmp_path, monkeypatch):
    path = tmp_path / "file.toml"
    path.write_text(f"[firewall]\n{part * 20_000}a = 1\n")
    monkeypatch.setattr(tomllib, "loads", None)
    with pytest.raises(SlipwayError, match="nested more than 32 levels"):
        READERS[reader](path)


def test_the_size_is_limited():
    assert parse_toml("#" * MAX_CHARACTERS) == {}
    with pytest.raises(TomlError, match="larger than 1024 KiB"):
        parse_toml("#" * (MAX_CHARACTERS + 1))


def test_the_search_for_long_keys_takes_linear_time():
    quotes = '"' * 200_000
    assert parse_toml(f"a = {format_toml(quotes)}") == {"a": quotes}


def test_every_kind_of_character_is_read_back():
    codes = (*range(0x300), 0x2028, 0xD7FF, 0xE000, 0xFFFF, 0x10000, 0x1F600, 0x10FFFF)
    value = ["".join(map(chr, codes)), True, False, -1, [], ["\\u0041"]]
    text = format_toml(value)
    assert text.isascii() and tomllib.loads(f"key = {text}")["key"] == value


@pytest.mark.parametrize("value", [None, {"a": 1}, "not UTF-8: \udcff"])
def test_what_toml_cannot_hold_is_an_error(value):
    with pytest.raises(SlipwayError, match="cannot be written as TOML"):
        format_toml(value)


def test_no_toml_template_is_escaped_as_json():
    assert [path for path in TEMPLATES.rglob("*.toml.j2") if "tojson" in path.read_text()] == []
