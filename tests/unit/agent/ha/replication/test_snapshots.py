"""Which of syncoid's snapshots nobody needs."""

from __future__ import annotations

from types import SimpleNamespace

from agent.ha.replication import snapshots
from agent.ha.replication.snapshots import (
    prunable_replica_snapshots,
    prunable_source_snapshots,
    superseded_source_snapshots,
)

# Newest first. The guest was on node9 before, and this node may have had another name then.
HERE = (
    "syncoid_node3_node1_2026-12-20:12:15:01-GMT00:00",
    "syncoid_node2_node1_2026-12-20:12:15:00-GMT00:00",
    "before-the-update",
    "syncoid_node2_node9_2026-12-19:12:00:00-GMT00:00",
    "syncoid_node4_node1_2026-12-18:12:00:00-GMT00:00",
)


def test_each_target_needs_its_newest() -> None:
    assert prunable_source_snapshots(HERE, ("node2", "node3")) == HERE[3:]


def test_while_a_target_is_missing_the_others_keep_their_oldest_and_newest() -> None:
    here = ("syncoid_node2_3", "syncoid_node2_2", "syncoid_node3_1", "syncoid_node2_1")
    assert superseded_source_snapshots(here, ["node2"]) == ("syncoid_node2_2",)


def test_only_replication_snapshots_are_removed_by_name() -> None:
    there = (*HERE, "made-at-the-replica", "syncoid_node3_node1_2026-12-20:12:00:00-GMT00:00")
    assert prunable_replica_snapshots(there, HERE) == there[-1:]


def test_many_go_in_several_commands(monkeypatch) -> None:
    names, asked = [f"syncoid_{number}" for number in range(201)], []

    def target(argv: tuple[str, ...]) -> SimpleNamespace:
        asked.append(argv[-1])
        return SimpleNamespace(stdout="".join(f"tank/web@{x}\tguid\t1\t-\n" for x in names))

    monkeypatch.setattr(snapshots, "run", target)
    monkeypatch.setattr(snapshots, "list_snapshots", lambda _: ())
    snapshots.prune("tank/web", ["node2"], ["node2"])
    commands = [line.split("; ") for line in asked[1:]]
    assert list(map(len, commands)) == [100, 100, 1]
    assert sum(commands, []) == [f"zfs destroy -d 'tank/web'@{name}" for name in names]
