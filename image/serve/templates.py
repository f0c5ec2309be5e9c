"""Render the templates of a site file in a sandbox."""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

import jinja2
from jinja2.sandbox import ImmutableSandboxedEnvironment

from agent.core.key_positions import KeyPath
from image.serve.layers import SiteFileValue, Tree, select_applicable_keys
from installer.answers.problems import KeyValidationProblem
from installer.answers.schema_index import SchemaIndex

ENVIRONMENT = ImmutableSandboxedEnvironment(undefined=jinja2.StrictUndefined, autoescape=False)
# A site file may have that many different templates before some are compiled again.
COMPILED = 10_000
NOT_TEXT = ({"integer"}, {"number"}, {"boolean"}, {"integer", "number"})


class TemplateProblem(Exception):
    """A template cannot be rendered for this machine."""

    def __init__(self, problem: KeyValidationProblem) -> None:
        super().__init__(problem.message)
        self.problem = problem


def render_tree(tree: Tree, values: Mapping[str, object], allowed: SchemaIndex) -> dict[str, Any]:
    """Render every string of the tree that applies. Raises TemplateProblem.

    A result is converted to a number or a boolean where `allowed` requires one.
    """

    def render_choice(choice: SiteFileValue) -> object:
        return _render_value(choice.value, choice.path, values, allowed, ())

    def render_table(table: Tree, key: KeyPath) -> dict[str, Any]:
        return {
            name: (
                render_table(node, (*key, name))
                if isinstance(node, dict)
                else _render_value(node.value, node.path, values, allowed, (*key, name))
            )
            for name, node in select_applicable_keys(table, key, allowed, render_choice).items()
        }

    return render_table(tree, ())


def _render_value(
    value: Any, path: KeyPath, values: Mapping[str, object], allowed: SchemaIndex, key: KeyPath
) -> object:
    if isinstance(value, list):
        return [
            _render_value(item, (*path, number), values, allowed, (*key, number))
            for number, item in enumerate(value)
        ]
    if isinstance(value, Mapping):
        return {
            name: _render_value(item, (*path, name), values, allowed, (*key, name))
            for name, item in value.items()
        }
    if not isinstance(value, str) or "{" not in value:
        return value
    text = render_text(value, path, values)
    kinds = {str(node.get("type")) for node in allowed.at(key)}
    return _typed(text) if kinds in NOT_TEXT and text != value else text


def render_text(template: str, path: KeyPath, values: Mapping[str, object]) -> str:
    """Render one string of the site file, at this place. Raises TemplateProblem."""
    try:
        return _compiled(template).render(values)
    except TemplateProblem:
        raise
    except Exception as error:
        # A template is a program: any error of Python may come out of it.
        message = f"the template cannot be rendered: {error}"
        raise TemplateProblem(KeyValidationProblem(path, message)) from None


@lru_cache(COMPILED)
def _compiled(template: str) -> jinja2.Template:
    return ENVIRONMENT.from_string(template)


def _typed(text: str) -> object:
    try:
        return json.loads(text.strip().lower())
    except ValueError:
        return text
