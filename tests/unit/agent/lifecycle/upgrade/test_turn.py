"""Whose turn it is: each node finds out for itself, from what all of them know."""

from __future__ import annotations

from datetime import date, timedelta

import pytest

from agent.cluster.store.registry import UPGRADE_PLAN, UPGRADE_PROGRESS
from agent.lifecycle.upgrade.model import (
    UpgradePlan,
    UpgradeProgress,
    is_in_progress,
    select_node_to_upgrade_now,
)
from agent.lifecycle.upgrade.order import select_security_update_node, sort_for_upgrade


def texts(*steps: str, pause: bool = False) -> dict[str, str]:
    nodes = [f"node{number}" for number in range(1, len(steps) + 1)]
    what = UpgradePlan(release="2", source="x", order=tuple(nodes), pause=pause)
    told = {
        UPGRADE_PROGRESS.prefix + node: UpgradeProgress(step=step).model_dump_json()
        for node, step in zip(nodes, steps, strict=True)
        if step != "waiting"
    }
    return {UPGRADE_PLAN.name: what.model_dump_json()} | told


@pytest.mark.parametrize(
    ("steps", "who"),
    [
        (("waiting", "waiting"), "node1"),
        (("starting", "waiting"), "node1"),
        (("done", "waiting"), "node2"),
        (("skipped", "emptying"), "node2"),
        (("failed", "waiting"), None),
        (("returning", "waiting"), None),
        (("done", "done"), None),
    ],
)
def test_one_after_the_other(steps: tuple[str, ...], who: str | None) -> None:
    assert select_node_to_upgrade_now(texts(*steps)) == who


def test_another_release_may_follow_one_that_has_failed() -> None:
    assert not is_in_progress(texts("done", "failed", "waiting"))
    assert is_in_progress(texts("done", "fetching")) and is_in_progress(texts("returning", "done"))


def test_nobody_begins_in_a_pause() -> None:
    assert select_node_to_upgrade_now(texts("waiting", "waiting", pause=True)) == "node1"
    assert select_node_to_upgrade_now(texts("done", "waiting", pause=True)) is None
    # Who has begun is not stopped.
    assert select_node_to_upgrade_now(texts("done", "installing", pause=True)) == "node2"
    assert select_node_to_upgrade_now({}) is None


def test_the_leader_is_last_and_who_has_few_guests_first() -> None:
    guests = {"a": 5, "b": 0, "c": 1}
    assert sort_for_upgrade({"a", "b", "c", "d"}, "b", guests) == ("d", "c", "a", "b")


def test_each_night_another_member_updates_itself() -> None:
    members = ["node3", "node1", "node2"]
    nights = [
        select_security_update_node(date(2026, 12, 23) + timedelta(each), members)
        for each in range(6)
    ]
    assert sorted(nights[:3]) == sorted(members) and nights[:3] == nights[3:]
