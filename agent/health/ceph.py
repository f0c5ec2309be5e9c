"""Reads the problems that Ceph reports."""

from __future__ import annotations

from agent.ceph import client, query
from agent.ceph.model import HealthCheck
from agent.health.model import HealthReport


def read_ceph_checks(_before: HealthReport, _now: float) -> tuple[HealthCheck, ...] | None:
    """Return Ceph's health checks; None on a node that cannot run its commands."""
    return query.read_health() if client.is_available() else None
