"""Clients of the node's service."""

from __future__ import annotations

import grp
import os

from agent.core import event_log
from agent.runtime.dispatch import client

NOBODY = 65534


def connect_as(uid, *groups):
    """Connect with other credentials, which the kernel records at that moment."""
    before = os.getgroups()
    os.setgroups([grp.getgrnam(x).gr_gid if isinstance(x, str) else x for x in groups])
    os.setegid(uid)
    os.seteuid(uid)
    try:
        return client.connect_locally()
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(before)


def read_audit_log():
    return [(x.kind, x.who, x.what) for x in event_log.read_events(0, event_log.FOLDER)]
