"""Runs Python on a member, and reads its records."""

from __future__ import annotations

import json

PRELUDE = """
import json, pathlib, sys
sys.path.insert(0, "/usr/lib/slipway")
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import SlipwayError
"""


def python(script, *arguments):
    return ["python3", "-c", PRELUDE + script, *arguments]


def records(node):
    return json.loads(node.run(python("print(json.dumps(Cib().texts()))")).stdout)
