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
            f"the cluster does not tell whose {title(guest)} is now",
            hint="try again when it runs: slipway cluster status",
        ) from error
    if claim and claim.node != own:
        raise SlipwayError(
            f"{title(guest)} is on {claim.node}: what {own} has is its replica",
            hint=f"run the command on {claim.node}; to end replication: slipway replicate remove",
        )
