"""What an administrator runs from a checkout works with the oldest Python that is promised."""

from __future__ import annotations

import ast
import io
import re
import tokenize
import tomllib

import pytest

from tests.places import TOP

PROMISED = tomllib.loads((TOP / "pyproject.toml").read_text())["project"]["requires-python"]
OLDEST = tuple(map(int, re.fullmatch(r">=(\d+)\.(\d+)", PROMISED).groups()))


@pytest.mark.parametrize("package", ["agent", "image", "installer"])
def test_the_oldest_python_understands_the_source(package):
    assert OLDEST == (3, 11)
    for path in (TOP / package).rglob("*.py"):
        ast.parse(path.read_text(), str(path), feature_version=OLDEST)
        assert find_new_f_strings(path.read_text()) == [], path


def find_new_f_strings(source):
    """Return the lines whose f-strings need Python 3.12; `feature_version` accepts those."""
    quotes, lines = [], []
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        kind = tokenize.tok_name[token.type]
        if kind == "FSTRING_END":
            quotes.pop()
        elif quotes and (kind != "FSTRING_MIDDLE" or len(quotes) > 1):
            outer = quotes[:-1] if kind == "FSTRING_MIDDLE" else quotes
            forbidden = ["\\", *outer, *("\n" for quote in outer if len(quote) == 1)]
            if kind == "COMMENT" or any(text in token.string for text in forbidden):
                lines.append(token.start[0])
        if kind == "FSTRING_START":
            quotes.append(token.string.lstrip("fFrR"))
    return lines


@pytest.mark.parametrize("source", ['f"{a["b"]}"', "f\"{'\\n'.join(a)}\"", 'f"{a +\n1}"'])
def test_a_newer_f_string_is_found(source):
    assert find_new_f_strings(source) == [1]
