"""Formats metrics for Prometheus."""

from __future__ import annotations

from collections.abc import Iterable
from types import SimpleNamespace
from typing import cast

from prometheus_client import CollectorRegistry, Metric, generate_latest


def format_families(families: Iterable[Metric]) -> str:
    """Return the metrics in the text format 0.0.4."""
    registry = cast(CollectorRegistry, SimpleNamespace(collect=lambda: families))
    return generate_latest(registry).decode()
