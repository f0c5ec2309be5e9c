"""Adapters for the released names of the installer's network planner."""

from __future__ import annotations


def check_bridge(bridge: object) -> None:
    """Accept the bridge. Up to 0.2.0, this rejected Open vSwitch; now every kind is supported."""
