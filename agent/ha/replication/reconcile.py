"""Keeps this member's replication timers and SSH keys in line with the jobs and guests.

A reconciler runs this whenever the CIB changes. So does a command that changes a job.
"""

from __future__ import annotations

from pathlib import Path

from agent.cluster import volatile_records
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import REPLICATION_KEYS, TRANSFER_ADDRESSES
from agent.core.command_plan import run_plan
from agent.core.lock import file_lock
from agent.ha.replication import diverged_disks, ssh_keys
from agent.ha.replication.plan import (
    UNIT_DIR,
    UNIT_PREFIX,
    plan_systemd_timer_changes,
    render_units,
)
from agent.ownership.keys import parse_claims
from agent.ownership.replication_records import (
    parse_divergences,
    parse_replication_jobs,
    select_divergence_record,
)

LOCK = Path("/run/slipway/replication-jobs.lock")


def reconcile_replication(shared: RecordStore = Cib()) -> None:
    """Update the SSH keys, records of diverged disks, and timers. Raises SlipwayError, OSError."""
    with file_lock(LOCK):
        _reconcile(shared)


def _reconcile(shared: RecordStore) -> None:
    own, texts = local_node_name(), shared.texts()
    cluster, all_jobs = corosync_conf.read_corosync_conf(), parse_replication_jobs(texts)
    if cluster is None:
        return
    if all_jobs:
        volatile_records.announce_support(own)
    if any(own in job.nodes for job in all_jobs.values()):
        public_keys = ssh_keys.ensure_local_keys()
        if REPLICATION_KEYS[own].read(texts) != public_keys:
            REPLICATION_KEYS[own].write(shared, public_keys)
        dedicated = TRANSFER_ADDRESSES.read_all(texts)
        members = {x.name: (*x.addresses, *dedicated.get(x.name, ())) for x in cluster.nodes}
        ssh_keys.write_changed_files(
            ssh_keys.render_ssh_files(ssh_keys.parse_member_keys(texts), members, own)
        )
    for (key, node), left in parse_divergences(texts).items():
        # An administrator who deletes the diverged disks has acknowledged them.
        if node == own and left.kept and not any(map(diverged_disks.read_dataset, left.kept)):
            select_divergence_record(key, node).delete(shared)
    before = {path.name: path.read_text() for path in UNIT_DIR.glob(f"{UNIT_PREFIX}*")}
    run_plan(
        plan_systemd_timer_changes(before, render_units(all_jobs, parse_claims(texts), own)),
        undo=False,
    )
