"""Restart Corosync and Pacemaker on all members, and check when that is allowed.

Guests that Pacemaker does not manage keep running. Pacemaker's resources would stop.
"""

from __future__ import annotations

from collections.abc import Sequence

from agent.cluster.pacemaker import crm_mon
from agent.core.command_plan import command
from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.wait import wait_until

# A lone node elects itself after 20 s; an emulated one takes three times as long.
START_SECONDS = 300
# The timeout of one pcs command that contacts all members.
SECONDS = 600
START = command("pcs", "cluster", "start", "--all")
STOP = command("pcs", "cluster", "stop", "--all", undo=START.argv)


def check_can_restart(*, quorate: bool, offline: Sequence[str], resources: Sequence[str]) -> None:
    """Raise TransientError if a member is offline, OperatorRequiredError if a resource runs."""
    if offline or not quorate:
        raise TransientError(
            "all members must change at once, and these are missing: "
            + (", ".join(offline) or "a quorum"),
            hint="start them, or remove them with: slipway cluster remove NODE",
        )
    if resources:
        raise OperatorRequiredError(
            "the cluster's daemons must be restarted, and these run under Pacemaker: "
            + ", ".join(resources),
            hint="stop them with pcs resource disable, and try again",
        )


def wait_until_online() -> None:
    """Wait until all members are online again. Raises TransientError.

    pcs's own wait would poll every member's pcsd, which starts Python for each response.
    """
    wait_until(_all_online, START_SECONDS, "all members to be online again")


def _all_online() -> bool:
    view = crm_mon.read_pacemaker()
    return view is not None and view.quorate and len(view.online) == len(view.nodes)
