import tomllib

import pytest

from agent.core.errors import SlipwayError
from agent.core.template import TEMPLATES
from agent.core.toml import format_toml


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
