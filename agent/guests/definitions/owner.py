"""Verifies that this node owns a guest, before the guest's disks are deleted or replaced."""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError
from agent.guests.definitions.model import GuestKind, format_guest_key, make_guest_key, parse_claims


def check_owned_locally(kind: GuestKind, name: str, shared: RecordStore = Cib()) -> None:
    """Raise SlipwayError if another member owns the guest, or if the owner cannot be determined."""
    if not local_daemons.is_cluster_configured():
        return
    guest, own = make_guest_key(kind, name), local_node_name()
    try:
        claim = parse_claims(shared.texts()).get(guest)
    except (CommandFailed, CommandTimeout) as error:
        raise SlipwayError(
            f"cannot determine which node owns {format_guest_key(guest)}",
            hint="try again when the cluster is running: slipway cluster status",
        ) from error
    if claim and claim.node != own:
        raise SlipwayError(
            f"{format_guest_key(guest)} is on {claim.node}: {own} has only its replica",
            hint=f"run the command on {claim.node}; to end replication: slipway replicate remove",
        )
