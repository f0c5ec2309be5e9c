"""Strings of the site file become values of an answer, and its problems places in the file."""

from __future__ import annotations

import pytest

from image.serve.layers import map_problems_to_site_keys, merge_layers
from image.serve.templates import TemplateProblem, render_tree
from installer.answers.problems import KeyValidationProblem
from installer.answers.schema_index import SchemaIndex

LAYERS = [
    (("answer",), {"a": {"kept": 1, "list": [1]}, "b": 1}),
    (("groups", 0), {"a": {"list": [{"x": "{{ gone }}"}]}, "b": {"c": "<{{ '&' }}>"}}),
]


@pytest.mark.parametrize(
    ("kinds", "text", "value"),
    [
        (["integer"], "{{ 1 }} ", 1),
        (["number"], "{{ 0.5 }}", 0.5),
        (["integer", "number"], "{{ 2 }}", 2),
        (["boolean"], "{{ true }}", True),
        (["integer"], "{{ 'One' }}", "One"),
        (["integer"], "{}", "{}"),
        (["integer", "string"], "{{ 1 }}", "1"),
    ],
)
def test_a_template_gives_what_its_key_wants(kinds: list[str], text: str, value: object) -> None:
    allowed = SchemaIndex({"properties": {"key": {"anyOf": [{"type": kind} for kind in kinds]}}})
    assert render_tree(merge_layers([((), {"key": text})]), {}, allowed) == {"key": value}


def test_later_tables_win_key_by_key() -> None:
    made = render_tree(merge_layers(LAYERS), {"gone": "here"}, SchemaIndex({}))
    assert made == {"a": {"kept": 1, "list": [{"x": "here"}]}, "b": {"c": "<&>"}}
    with pytest.raises(TemplateProblem, match="'gone' is undefined") as raised:
        render_tree(merge_layers(LAYERS), {}, SchemaIndex({}))
    assert raised.value.problem.path == ("groups", 0, "a", "list", 0, "x")


def test_a_problem_is_where_its_value_came_from() -> None:
    paths = [("a", "kept"), ("a", "list", 0, "x"), ("a", "missing"), ("b",)]
    problems = [KeyValidationProblem(path, "is wrong") for path in paths]
    found = [
        KeyValidationProblem(("answer", "a", "kept"), "is wrong"),
        KeyValidationProblem(("groups", 0, "a", "list", 0, "x"), "is wrong"),
    ]
    assert list(map_problems_to_site_keys(problems, merge_layers(LAYERS), ("here",))) == [
        *found,
        KeyValidationProblem(("here",), "a.missing: is wrong"),
        KeyValidationProblem(("here",), "b: is wrong"),
    ]
