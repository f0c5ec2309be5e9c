"""Waiting for Pacemaker's events, which are given as crm_mon 3.0.0 and `env` print them."""

import time

import pytest

from agent.cluster.pacemaker import events

EVENT = """OCF_OUTPUT_FORMAT=none
CRM_notify_rsc={}
CRM_notify_node=node2
CRM_notify_task=start
CRM_notify_desc=OK
CRM_notify_rc=0
CRM_notify_target_rc=0
CRM_notify_status={}
"""


def count_looks(monkeypatch, script, output, seconds):
    """The second look succeeds. Return the number of looks, and how long they took."""
    monkeypatch.setattr(events, "WATCH", ("sh", "-c", script, output))
    looks, begin = iter(range(1, 9)), time.monotonic()
    found = events.wait_for_resource("vm-web", (2).__eq__, looks.__next__, seconds)
    return found, time.monotonic() - begin


@pytest.mark.parametrize("status", [0, 2])
def test_a_result_ends_the_wait_at_once(monkeypatch, status):
    monkeypatch.setattr(events, "POLL_SECONDS", 30)
    output = EVENT.format("vm-web", -1) + EVENT.format("vm-web", status)
    looks, seconds = count_looks(monkeypatch, 'printf %s "$0"; exec cat', output, 30)
    assert looks == 2 and seconds < 20


@pytest.mark.parametrize("ending", ["exec cat", "exit 1"])
def test_otherwise_it_polls_slowly(monkeypatch, ending):
    monkeypatch.setattr(events, "POLL_SECONDS", 0.5)
    output = EVENT.format("vm-web", -1) + EVENT.format("vm-web2", 0)
    looks, seconds = count_looks(monkeypatch, f'printf %s "$0"; {ending}', output, 30)
    assert looks == 2 and 0.5 <= seconds < 20


def test_the_timeout_returns_the_last_result(monkeypatch):
    assert count_looks(monkeypatch, "exec cat", "", 0)[0] == 1
