"""Guests of a node that leaves its cluster: which go along, and what keeps it there."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from agent.core.errors import OperatorRequiredError
from agent.ha.replication import ssh_keys
from agent.lifecycle.membership import leaving
from agent.lifecycle.membership.leaving import GuestStateBeforeLeave
from agent.ownership import archive, query
from agent.ownership.keys import OwnershipClaim, definition_copy_path
from agent.ownership.plan import DefinitionsState
from agent.ownership.replication_records import ReplicationJob
from tests.unit.agent.own_node import install, own_folders

ALL = frozenset({"node1", "node2", "node3"})
CLAIMS = {
    "vm-plain": OwnershipClaim("node1", ("1",)),
    "vm-here": OwnershipClaim("node1", ("2",)),
    "vm-off": OwnershipClaim("node1", ("3",)),
    "vm-there": OwnershipClaim("node2", ("4",)),
    "container-there": OwnershipClaim("node2", ("5",)),
}
SEEN = GuestStateBeforeLeave(
    DefinitionsState(
        own="node1",
        members=ALL,
        online=ALL,
        definitions={"vm-plain": "1"},
        copies={key: claim.digests[0] for key, claim in CLAIMS.items()},
        claims=CLAIMS,
        managed=frozenset(CLAIMS) - {"vm-plain"},
    ),
    places={
        "vm-here": "node1",
        "vm-off": None,
        "vm-there": "node2",
        "container-there": "node2",
    },
)


def test_its_own_go_along_and_no_others() -> None:
    leaving.check_guests_can_leave(SEEN)
    assert leaving.select_ha_guests_leaving(SEEN) == ("vm-here", "vm-off")
    assert leaving.select_guests_leaving(SEEN) == ("vm-here", "vm-off", "vm-plain")
    assert leaving.select_leftover_containers(SEEN) == ("container-there",)
    assert leaving.format_leave_plan(SEEN).splitlines()[1:] == [
        "  vm here stays here, without HA",
        "  vm off stays here, without HA",
        "  vm plain stays here",
    ]


def test_the_others_keep_their_replicas() -> None:
    jobs = {
        "vm-here": ReplicationJob(900, ("node1", "node2")),
        "vm-there": ReplicationJob(900, ("node1", "node2", "node3")),
    }
    seen = replace(SEEN, jobs=jobs)
    leaving.check_guests_can_leave(seen)
    assert leaving.plan_remaining_replication_jobs(seen) == {
        "vm-there": ReplicationJob(900, ("node2", "node3"))
    }


def test_what_keeps_it() -> None:
    """All of it is said at once."""
    state = replace(
        SEEN.state,
        definitions={"vm-plain": "1", "vm-there": "9"},
        claims={**CLAIMS, "vm-lost": OwnershipClaim("node1", ("6",))},
    )
    seen = replace(
        SEEN, state=state, jobs={"container-there": ReplicationJob(900, ("node1", "node2"))}
    )
    with pytest.raises(OperatorRequiredError) as raised:
        leaving.check_guests_can_leave(seen)
    said = str(raised.value)
    assert "container there of node2 has its only replica here" in said
    assert "vm there is defined here and belongs to node2" in said
    assert "vm lost belongs to node1, which has no definition of it" in said


def test_alone_it_keeps_nothing_of_others(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        install("systemctl")
        for path in (definition_copy_path("vm-there"), query.HA_MARKER_DIR / "vm-here"):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("<domain/>")
        ssh_keys.write_changed_files(
            ssh_keys.render_ssh_files(
                {"node2": ("key", "host")}, {"node2": ("192.0.2.2",)}, "node1"
            )
        )
        for _ in range(2):
            leaving.delete_cluster_guest_state()
        assert not query.read_copy_digests() and not query.list_ha_markers()
        assert [path.name.partition(".")[0] for path in archive.ARCHIVE_DIR.iterdir()] == [
            "vm-there"
        ]
        assert ssh_keys.AUTHORIZED_KEYS.read_text() == ""
