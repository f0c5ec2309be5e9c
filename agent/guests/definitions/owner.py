"""Verifies that this node owns a guest, before the guest's disks are deleted or replaced."""

from __future__ import annotations

from agent.cluster import local
from agent.cluster.names import own_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError
from agent.guests.definitions.model import Kind, claims, key, title


def check_own(kind: Kind, name: str, shared: Texts = Cib()) -> None:
    """Raise SlipwayError if another member owns the guest, or if the owner cannot be determined."""
    if not local.configured():
        return
    guest, own = key(kind, name), own_name()
    try:
        claim = claims(shared.texts()).get(guest)
    except (CommandFailed, CommandTimeout) as error:
        raise SlipwayError(
            f"cannot determine which node owns {title(guest)}",
            hint="try again when the cluster is running: slipway cluster status",
        ) from error
    if claim and claim.node != own:
        raise SlipwayError(
            f"{title(guest)} is on {claim.node}: {own} has only its replica",
            hint=f"run the command on {claim.node}; to end replication: slipway replicate remove",
        )
