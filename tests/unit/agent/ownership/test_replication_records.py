"""What members know together of replicas."""

from __future__ import annotations

from agent.ownership.replication_records import (
    ReplicationJob,
    ReplicationOutcome,
    parse_replica_nodes,
    parse_replication_jobs,
    parse_replication_outcomes,
    select_outcome_record,
)


def test_records_in_the_cib_are_read_as_they_were_written() -> None:
    job = ReplicationJob(900, ("node1", "node2", "node3"))
    outcome = ReplicationOutcome("node1", 1764000000, 4096, "ssh: connect: 10.0.0.2: no route")
    texts = {
        "replica-vm-web": str(job),
        select_outcome_record("vm-web", "node2").name: str(outcome),
        select_outcome_record("vm-web", "node3").name: str(
            ReplicationOutcome("node1", error="no space")
        ),
        "replica-vm-bad": "often",
        "guest-vm-web__1": "node1:" + "1" * 64,
    }
    assert parse_replication_jobs(texts) == {"vm-web": job}
    assert parse_replication_outcomes(texts)["vm-web", "node2"] == outcome
    assert parse_replica_nodes(texts) == {"vm-web": frozenset({"node2"})}
