"""Keeps this member's replication timers and SSH keys in line with the jobs and guests.

systemd runs this with the synchronization of definitions, whenever the CIB changes.
"""

from __future__ import annotations

from agent.cluster.names import own_name
from agent.cluster.pacemaker import configuration
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.commands import perform
from agent.guests.definitions.model import claims
from agent.guests.definitions.replicas import ahead, ahead_name, jobs
from agent.guests.replication import aside, trust
from agent.guests.replication.plan import UNIT, UNITS, bring_units, units


def refresh(shared: Texts = Cib()) -> None:
    """Update the SSH keys, records of diverged disks, and timers. Raises SlipwayError, OSError."""
    own, texts = own_name(), shared.texts()
    cluster, all_jobs = configuration.read(), jobs(texts)
    if cluster is None:
        return
    if any(own in job.nodes for job in all_jobs.values()):
        public_keys = trust.own_keys()
        if texts.get(trust.TRUST + own) != public_keys:
            shared.replace(trust.TRUST + own, public_keys)
        members = {node.name: node.addresses for node in cluster.nodes}
        trust.write(trust.files(trust.keys(texts), members, own))
    for (key, node), left in ahead(texts).items():
        # An administrator who deletes the diverged disks has acknowledged them.
        if node == own and left.kept and not any(map(aside.look, left.kept)):
            shared.delete(ahead_name(key, node))
    before = {path.name: path.read_text() for path in UNITS.glob(f"{UNIT}*")}
    perform(bring_units(before, units(all_jobs, claims(texts), own)), undo=False)
