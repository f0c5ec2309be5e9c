"""The cluster's membership, as this node currently sees it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.pcs import ConfiguredMembers, Pcsd
from agent.core.ports import format_endpoint
from agent.core.process import run

SECONDS = 120
# The group in which Pacemaker's controllers find each other through Corosync.
CONTROLLERS = "crmd"


@dataclass(frozen=True)
class MembershipSnapshot:
    """A snapshot of the membership.

    Attributes:
        own: This member's name.
        leader: The designated controller, if there is one.
        members: The addresses by link of each node in corosync.conf.
        device: The quorum device's server, or an empty string.
        device_votes: The quorum device currently votes.
    """

    own: str
    quorate: bool
    leader: str | None
    online: frozenset[str]
    members: Mapping[str, tuple[str, ...]]
    device: str = ""
    device_votes: bool = False

    @property
    def leading(self) -> bool:
        """Whether this member is the designated controller."""
        return self.leader == self.own

    def offline(self, but: str) -> tuple[str, ...]:
        """Return the offline members other than `but`."""
        return tuple(sorted(set(self.members) - self.online - {but}))

    def endpoint(self, member: str) -> str:
        """Return a member's enrolment endpoint as HOST:PORT."""
        return format_endpoint(self.members[member][0])


def has_quorum(seconds: int = SECONDS) -> bool:
    """Return whether this node's partition has quorum. Raises CommandTimeout or ToolMissing."""
    return run(["corosync-quorumtool", "-s"], check=False, timeout=seconds).status == 0


def is_pacemaker_halted(seconds: int = SECONDS) -> bool:
    """Return whether Corosync runs here but no member runs Pacemaker's controller."""
    done = run(["corosync-cpgtool", "-e"], check=False, timeout=seconds)
    # Only the prefix is compared, because each group name ends with a zero byte.
    return done.status == 0 and f"\n{CONTROLLERS}" not in done.stdout


def is_device_voting(seconds: int = SECONDS) -> bool:
    """Return whether the quorum device votes for this node's partition."""
    output = run(["corosync-quorumtool", "-s"], check=False, timeout=seconds).stdout
    return parse_device_vote(output)


def read_members(own: str, pcsd: Pcsd | None = None) -> MembershipSnapshot:
    """Read the membership. Raises SlipwayError if Pacemaker or pcsd does not respond.

    `pcsd` reads corosync.conf for a caller that needs pcsd anyway. Other callers do not start it.
    """
    quorate = has_quorum()
    state = crm_mon.read_status_xml()
    if pcsd is None:
        conf = ConfiguredMembers.from_corosync_conf(corosync_conf.require_corosync_conf())
    else:
        conf = pcsd.configured()
    votes = bool(conf.device) and is_device_voting()
    return MembershipSnapshot(
        own, quorate, *parse_controller_and_online(state), conf.members, conf.device, votes
    )


def parse_device_vote(text: str) -> bool:
    """Parse corosync-quorumtool's output for the vote of the device, whose node id is 0."""
    rows = (line.split() for line in text.splitlines())
    return any(row[0] == "0" and row[1] != "0" for row in rows if "Qdevice" in row[2:3])


def parse_controller_and_online(xml: str) -> tuple[str | None, frozenset[str]]:
    """Parse the controller and the online members from crm_mon's XML."""
    seen = crm_mon.parse_status(xml)
    return seen.controller or None, frozenset(seen.online)
