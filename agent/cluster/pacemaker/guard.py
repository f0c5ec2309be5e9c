"""The quorum guard, through which every write to the CIB passes.

Pacemaker accepts CIB writes without quorum. When a partition heals, the copy with the highest
version replaces all others, even if it is the minority's. Three measures prevent lost writes:

1. A write is refused unless both Corosync and Pacemaker report quorum.
2. Corosync is polled again after the write, because it detects a partition only after several
   seconds. If quorum was lost in the meantime, the outcome is reported as unknown.
3. Before the first write in a new membership, the quorate side raises `admin_epoch`, the most
   significant part of the version. Its copy then wins, however often the minority has written.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TypeVar
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from agent.cluster.pacemaker import controller
from agent.cluster.pacemaker.query import SECONDS
from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, TransientError
from agent.core.process import Argument, run
from agent.core.wait import poll_until

T = TypeVar("T")

# Matches the CIB's root unless the controller has recorded a loss of quorum.
QUORATE_CIB = "/cib[not(@have-quorum='0')]"
# The exit status of cibadmin when its XPath matches nothing.
NO_MATCH = 105
# cibadmin ignores the locale, and GLib would reject arguments that are not ASCII.
UTF8_ARGUMENTS = {"CHARSET": "UTF-8"}
# The property that holds the membership for which admin_epoch was last raised.
RING_PROPERTY = "slipway-membership"
# Pacemaker adds to admin_epoch as it adds scores, so the value stops growing at one million.
MAX_EPOCH_STEP = 256
# In these states the local controller has joined, and its CIB has been synchronized.
JOINED_STATES = (*controller.DESIGNATED_STATES, "S_NOT_DC")
JOIN_SECONDS = 60
POLL_SECONDS = 0.5
# The ID of a property is its name with a suffix. Stored IDs never change, as `--modify` matches by
# ID. The suffix is "-text", which collides with the set of a guest or node called NAME-text, except
# in these records.
_WITH_UNDERSCORE_SUFFIX = re.compile(r"slipway-(guest-(?!.*__)|reads-definitions-)")


class NoQuorumError(TransientError):
    """A change was refused, and nothing was written."""

    code = ErrorCode.NO_QUORUM

    def __init__(self, reason: str = "this node has no quorum") -> None:
        super().__init__(
            f"the change was refused because {reason}",
            hint="Run the command on a member with quorum. See: slipway cluster status",
        )


class OutcomeUnknownError(TransientError):
    """A change was written locally, but the rest of the cluster may never receive it."""

    def __init__(self) -> None:
        super().__init__(
            "outcome unknown: cluster members left, joined or stopped responding during the change",
            hint="When `slipway cluster status` shows quorum, check the result and repeat the "
            "command if necessary.",
        )


@dataclass(frozen=True)
class Membership:
    """Corosync's current membership. The ring's sequence number grows with every change."""

    ring: int
    quorate: bool


def run_with_quorum_check(
    write: Callable[[], T],
    verify: Callable[[], bool] = lambda: False,
    prepared_ring: int | None = None,
) -> T:
    """Run a CIB write, and return its result only if no later merge can revert it.

    verify: reports whether the CIB contains the change. It is called if the membership changed
        during the write; without it, the outcome of such a write is unknown.
    prepared_ring: from `parse_prepared_ring`. If that membership still lasts, it saves a query.
    Raises NoQuorumError, OutcomeUnknownError, and whatever `write` raises.
    """
    before = _prepare(prepared_ring)
    try:
        result = write()
    except CommandTimeout as error:
        raise OutcomeUnknownError from error
    except CommandFailed as error:
        if read_membership() != before:
            raise OutcomeUnknownError from error
        raise
    if read_membership() != before and not _has_survived(verify):
        raise OutcomeUnknownError
    return result


def plan_pcs_cib_write(*words: Argument, undo: tuple[str, ...] = ()) -> Command:
    """Plan a pcs command that writes to the live CIB."""
    return plan_cib_write("pcs", *words, undo=undo)


def plan_cib_write(*argv: Argument, undo: tuple[str, ...] = ()) -> Command:
    """Plan a command that writes to the live CIB. pcs needs a second to start."""
    return replace(command(*argv, undo=undo), guard=run_with_quorum_check)


def add_pcs_fallback(write: Command, *words: str, ring: int | None = None) -> Command:
    """Let pcs make a write that Pacemaker refuses, because it also handles site-made elements."""

    def guard(call: Callable[[], object]) -> object:
        try:
            return run_with_quorum_check(call, prepared_ring=ring)
        except CommandFailed:
            return run_with_quorum_check(lambda: run(["pcs", *words]))

    return replace(write, guard=guard)


def plan_target_role(resource: str, *, started: bool, ring: int | None = None) -> Command:
    """Plan to have Pacemaker start or stop a resource. The step does not wait for that.

    ring: the `prepared_ring` of `run_with_quorum_check`.
    """
    role = ("target-role", "--parameter-value", "Started" if started else "Stopped")
    argv = ("crm_resource", "--resource", resource, "--meta", "--set-parameter", *role)
    # crm_resource refuses if several sets of attributes have a role.
    verb = "enable" if started else "disable"
    return add_pcs_fallback(plan_cib_write(*argv), "resource", verb, resource, ring=ring)


def read_membership() -> Membership | None:
    """Poll Corosync. Returns None if it is not running: Pacemaker then accepts no write either."""
    result = run(["corosync-quorumtool", "-s"], check=False, timeout=SECONDS)
    if "Cannot initialize CMAP" in result.stderr:
        return None
    ring = re.search(r"^Ring ID:\s+\w+\.(\w+)$", result.stdout, re.MULTILINE)
    return Membership(int(ring[1], 16) if ring else 0, quorate=result.status == 0)


def compute_admin_epoch_increment(ring: int, recorded_ring: int) -> int:
    """Return how much admin_epoch grows in a new membership.

    A node that has not detected its isolation yet may also raise admin_epoch, for the previous
    ring. The majority's ring is later, so its step is larger.
    """
    return min(max(ring - recorded_ring, 1), MAX_EPOCH_STEP)


def add_property(crm_config: Element, name: str, value: str) -> Element:
    """Add a property, in a set of its own, to a `crm_config` element, and return its nvpair."""
    property_set = SubElement(crm_config, "cluster_property_set", id=name)
    suffix = "_text" if _WITH_UNDERSCORE_SUFFIX.match(name) else "-text"
    return SubElement(property_set, "nvpair", id=name + suffix, name=name, value=value)


def modify_cib(xpath: str, update: Element, *, check: bool = False) -> bool:
    """Merge an element into the one that the XPath matches.

    Returns False if there is no match; with `check`, raises CommandFailed instead.
    """
    argv = ["cibadmin", "--modify", "--xml-pipe", "--xpath", xpath]
    xml = ElementTree.tostring(update)
    result = run(argv, input=xml, env=UTF8_ARGUMENTS, check=check, timeout=SECONDS)
    if result.status not in (0, NO_MATCH):
        raise CommandFailed(result.argv, result.status, result.stderr)
    return result.status == 0


def _prepare(prepared_ring: int | None = None) -> Membership | None:
    """Wait until this node may write, and return the membership in which it may."""
    ready, membership = poll_until(
        lambda attempt: attempt[0], lambda: _try_prepare(prepared_ring), JOIN_SECONDS, POLL_SECONDS
    )
    if not ready:
        raise NoQuorumError("Pacemaker has not finished joining the cluster's current members")
    return membership


def _try_prepare(prepared_ring: int | None) -> tuple[bool, Membership | None]:
    membership = read_membership()
    if membership is None:
        return True, None
    if not membership.quorate:
        raise NoQuorumError
    if membership.ring == prepared_ring:
        return True, membership
    has_quorum_flag, recorded_ring = _read_cib_state()
    if not has_quorum_flag or recorded_ring == membership.ring:
        return has_quorum_flag, membership
    # corosync-quorumtool reads quorum before the ring, so one poll may mix two memberships.
    ready = has_controller_joined() and read_membership() == membership
    return ready and _raise_admin_epoch(membership.ring, recorded_ring), membership


def _read_cib_state() -> tuple[bool, int]:
    xpath = f"/cib|/cib/configuration/crm_config/*/nvpair[@name='{RING_PROPERTY}']"
    output = run(["cibadmin", "--query", "--no-children", "--xpath", xpath], timeout=SECONDS).stdout
    root = ElementTree.fromstring(output)
    ring = root.find(f".//nvpair[@name='{RING_PROPERTY}']")
    has_quorum_flag = all(cib.get("have-quorum") != "0" for cib in root.iter("cib"))
    return has_quorum_flag, 0 if ring is None else int(ring.attrib["value"])


def parse_prepared_ring(root: Element) -> int | None:
    """Return the membership for which admin_epoch was last raised in a CIB that has quorum."""
    ring = root.find(f"configuration/crm_config/*[@id='{RING_PROPERTY}']/nvpair")
    return None if ring is None or root.get("have-quorum") == "0" else int(ring.attrib["value"])


def has_controller_joined(node: str = "") -> bool:
    """Return False while this node, having just rejoined, may still have an outdated CIB."""
    node = node or run(["crm_node", "--name"], check=False, timeout=SECONDS).stdout.strip()
    return controller.read_state(node) in JOINED_STATES


def _raise_admin_epoch(ring: int, recorded_ring: int) -> bool:
    # Each node applies this to its own copy. A relative step keeps diverged copies in order.
    update = Element(
        "cib", admin_epoch=f"admin_epoch+={compute_admin_epoch_increment(ring, recorded_ring)}"
    )
    crm_config = SubElement(SubElement(update, "configuration"), "crm_config")
    add_property(crm_config, RING_PROPERTY, str(ring))
    return modify_cib(QUORATE_CIB, update)


def _has_survived(verify: Callable[[], bool]) -> bool:
    try:
        membership = _prepare()
        return verify() and read_membership() == membership
    except (NoQuorumError, CommandFailed, CommandTimeout):
        return False
