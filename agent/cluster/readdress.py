"""Change a member's addresses on the cluster's links.

Corosync's addresses can change only while it is stopped on all members. The member first gets a
certificate for the old and new addresses, and afterwards one for the new ones only. The CIB record
`links-NODE` requests each certificate, and agent.cluster.reconcile deletes it when done.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address

from agent.cluster import status
from agent.cluster.membership_lock import lock_membership
from agent.cluster.names import check_addresses
from agent.cluster.pacemaker import restart
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import REQUESTED_ADDRESSES
from agent.core.command_plan import Command, command, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.wait import wait_until

# The member checks every two minutes, and after each relevant change of the CIB.
SECONDS = 300.0


@dataclass(frozen=True)
class NodeAddressChange:
    """A change of addresses. `after` has the new ones by link, `members` all current ones."""

    node: str
    after: tuple[str, ...]
    members: Mapping[str, tuple[str, ...]]

    @property
    def before(self) -> tuple[str, ...]:
        """The member's current addresses."""
        return self.members[self.node]

    @property
    def both(self) -> tuple[str, ...]:
        """The new addresses and then the old ones; other members connect to the first."""
        return tuple(dict.fromkeys((*self.after, *self.before)))


def check_address_change(change: NodeAddressChange) -> None:
    """Raise SlipwayError if the change is invalid. Pure."""
    node, after = change.node, change.after
    if node not in change.members:
        known = ", ".join(change.members)
        raise SlipwayError(
            f"{node} is not a member", hint=f"the members are {known}", code=ErrorCode.NOT_FOUND
        )
    if len(after) != len(change.before):
        raise SlipwayError(
            f"{node} has {len(change.before)} links, and these are addresses for {len(after)}",
            hint=f"name all of them, in their order; now: {' '.join(change.before)}",
            code=ErrorCode.INVALID,
        )
    for old, new in zip(change.before, after, strict=True):
        if ip_address(old).version != ip_address(new).version:
            raise SlipwayError(
                f"{new} cannot replace {old}: a link is IPv4 or IPv6", code=ErrorCode.INVALID
            )
    for name, addresses in change.members.items():
        if name != node and (
            taken := set(map(ip_address, addresses)) & set(map(ip_address, after))
        ):
            raise SlipwayError(
                f"{', '.join(map(str, taken))} belongs to {name}", code=ErrorCode.CONFLICT
            )


def plan_address_change(change: NodeAddressChange) -> tuple[Command, ...]:
    """Plan the changes to Corosync's addresses; none if they are already set."""
    pairs = enumerate(zip(change.before, change.after, strict=True))
    updates = [
        command("pcs", "cluster", "link", "update", str(link), f"{change.node}={new}")
        for link, (old, new) in pairs
        if old != new
    ]
    return (restart.STOP, *updates, restart.START) if updates else ()


def change_addresses(node: str, addresses: Sequence[str], own: str, *, dry_run: bool) -> Plan:
    """Change the addresses, or resume after an interruption.

    own: this node's name. Raises SlipwayError; TransientError and OperatorRequiredError as
    `restart.check`.
    """
    state, seen = status.read_cluster(own, ClusterSnapshot())
    members = {member.name: tuple(member.addresses) for member in state.members}
    change = NodeAddressChange(node, check_addresses(addresses), members)
    check_address_change(change)
    commands, shared = plan_address_change(change), Cib()
    if commands:
        resources = seen.resources if seen else ()
        offline = status.list_offline_members(state)
        restart.check_can_restart(
            quorate=state.quorum.quorate, offline=offline, resources=resources
        )
    if dry_run:
        return apply_plan(commands, dry_run=True)
    certify_addresses(node, change.both, shared)
    with lock_membership(shared, own):
        run_plan(commands)
        if commands:
            restart.wait_until_online()
    certify_addresses(node, change.after, shared)
    return Plan()


def certify_addresses(node: str, addresses: Sequence[str], shared: RecordStore) -> None:
    """Wait until the member has a certificate for these addresses. Raises TransientError."""
    request = REQUESTED_ADDRESSES[node]
    request.write(shared, tuple(addresses))
    what = (
        f"a certificate of {node} for {', '.join(addresses)}; give that node its new "
        "addresses beside the earlier ones first"
    )
    wait_until(lambda: not request.exists(shared.texts()), SECONDS, what, pause=1)
