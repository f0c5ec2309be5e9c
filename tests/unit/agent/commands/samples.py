"""Inputs and helpers that several modules share."""

from __future__ import annotations

import argparse
from dataclasses import is_dataclass
from pathlib import Path
from typing import Literal, get_args, get_origin, get_type_hints

from pydantic import BaseModel

from agent.backup.repository.model import Repository

SETTINGS = """fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "/guests"
[boot]
esps = []
kernel_parameters = []
"""


def walk(parser, listed=True):
    yield parser, listed
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            names = {choice.dest for choice in action._choices_actions}
            for name, child in action.choices.items():
                yield from walk(child, listed and name in names)


def make_example(operation):
    """Return a result of an operation with one entry in each required collection."""
    return _make(get_type_hints(operation.function)["return"])


def _make(kind, name=""):
    origin, members = get_origin(kind), get_args(kind)
    if name in ("fetched", "last"):
        return "2027-01-01T00:00:00"
    if name == "settings" and origin is dict:
        return Repository(location="/web", password="x").model_dump(mode="json")
    if origin is Literal:
        return members[0]
    if origin in (tuple, list):
        return origin([_make(members[0])])
    if origin is dict:
        return {} if name == "errors" else {"web": _make(members[1])}
    if origin:
        return _make(members[0])
    if is_dataclass(kind):
        return kind(**{x: _make(each, x) for x, each in get_type_hints(kind).items()})
    if issubclass(kind, BaseModel):
        fields = kind.model_fields.items()
        return kind.model_construct(
            **{x: _make(each.annotation, x) for x, each in fields if each.is_required()}
        )
    return kind("web" if kind in (str, Path) else 1)
