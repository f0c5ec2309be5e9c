"""Inputs and helpers that several modules share."""

from __future__ import annotations

import argparse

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
