"""Inputs and helpers that several modules share."""

from __future__ import annotations

from agent.node.ceph import GIB
from agent.storage.ceph.model import Monitor, Osd


def make_monitors(up, down=""):
    return [
        Monitor(name=name, address=f"192.0.2.{ord(name[0])}", in_quorum=name in up)
        for name in (*up, *down)
    ]


def make_osd(number, node, used=10, size=100, **state):
    values = {"is_up": True, "is_in": True, "size_bytes": size * GIB, "used_bytes": used * GIB}
    return Osd(id=number, uuid=str(number), node=node, **values | state)
