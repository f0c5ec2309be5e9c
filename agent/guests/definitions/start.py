"""Decides whether a guest may start on this member. libvirt's and LXC's hooks call it.

A hook must not call libvirt, because libvirt is waiting for the hook.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.cluster import local
from agent.cluster.names import own_name
from agent.cluster.pacemaker import configuration
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.cluster.view import has_quorum
from agent.core.errors import CommandFailed, CommandTimeout, Retry, SlipwayError
from agent.core.files import write_atomically
from agent.core.wait import Tries, persist
from agent.guest_model.vm import Vm
from agent.guests.definitions import look
from agent.guests.definitions.away import MAINTENANCE
from agent.guests.definitions.model import (
    Claim,
    Kind,
    claim_name,
    claim_names,
    claims,
    copy_of,
    digest,
    key,
    title,
)
from agent.guests.definitions.replicas import ahead_name, jobs, left_behind
from agent.guests.definitions.takeover import prepare_start

# A file for each guest whose start was refused because the cluster had no quorum.
REFUSED = Path("/run/slipway/refused")
# A file for each VM that is about to start from its replica; usr/lib/slipway/half-copied reads it.
FROM_REPLICA = Path("/var/lib/slipway/from-replica")
SECONDS = 60
GIVING = Tries(first=0.1, longest=2, total=30)


@dataclass(frozen=True)
class Asked:
    """A request to start a guest on the node `own`.

    Attributes:
        definition: The digest of the local definition, if there is one.
        copy: The digest of this node's copy, if there is one.
        managed: Whether Pacemaker starts the guest from the copies.
    """

    own: str
    guest: str
    claim: Claim
    members: Collection[str]
    definition: str | None
    copy: str | None
    managed: bool

    @property
    def by_pacemaker(self) -> bool:
        """Whether the request must be Pacemaker's, because there is no local definition."""
        return self.managed and self.definition is None


def check(asked: Asked) -> None:
    """Raise SlipwayError if another member's guest must not start here. Pure.

    Pacemaker knows where the guest runs. A user cannot know that while the owner may be alive.
    """
    owner, what = asked.claim.node, title(asked.guest)
    if owner in asked.members and not asked.by_pacemaker:
        raise SlipwayError(
            f"{what} belongs to {owner} and does not start on {asked.own}",
            hint=f"start it there; if {owner} is permanently lost: slipway cluster remove {owner}",
        )
    if (asked.definition or asked.copy) not in asked.claim.digests:
        raise SlipwayError(
            f"the definition of {what} on {asked.own} is stale",
            hint=f"{owner} has changed it since; current copies arrive when {owner} is online",
        )


def claims_first(asked: Asked, *, replicated: bool) -> bool:
    """Return whether this node must claim the guest before it starts. Pure.

    After a CIB change, Pacemaker begins no further start until those in progress have finished. So
    agent.guests.definitions.sync claims the guests that Pacemaker starts later. Replicated guests
    cannot wait for that, because replicas are sent by the owner.
    """
    return replicated or not asked.by_pacemaker


def check_container(guest: str, source: Path, managed: Collection[str]) -> None:
    """Raise SlipwayError if an HA-managed container is not started by Pacemaker. Pure.

    Args:
        source: The configuration file that it is started from. Pacemaker uses the copy.
    """
    if guest in managed and source != copy_of(guest):
        raise SlipwayError(
            f"{title(guest)} is HA-managed, so only Pacemaker may start it",
            hint=f"slipway guest start {title(guest)}",
        )


def may_start(kind: Kind, name: str, source: Path | None = None, shared: Texts = Cib()) -> None:
    """Prepare a guest's start on this node, or raise SlipwayError if it must not start.

    Args:
        source: The configuration file that a container is started from.
    """
    if not local.configured():
        return
    guest, own = key(kind, name), own_name()
    texts = _texts(shared)
    if texts is None:
        write_atomically(REFUSED / guest, "")
        raise SlipwayError(
            f"{title(guest)} does not start: this node is in no cluster with quorum",
            hint="a start at boot is retried automatically; see: slipway cluster status",
        )
    if MAINTENANCE + own in texts:
        raise SlipwayError(
            f"{own} is in maintenance, and starts no guest", hint=f"slipway maintenance off {own}"
        )
    claim = claims(texts).get(guest)
    if claim is None:
        return
    managed = look.managed()
    if source is not None:
        check_container(guest, source, managed)
    if claim.node != own:
        _take_over(guest, claim, managed, texts, shared)
    elif guest in managed:
        _prepare(guest, claim, texts)


def _prepare(guest: str, claim: Claim, texts: Mapping[str, str]) -> None:
    copy = copy_of(guest)
    if guest.startswith("vm-") and copy.exists():
        prepare_start(Vm(copy.read_text()), own_name(), claim.node, texts)


def _take_over(
    guest: str, claim: Claim, managed: Collection[str], texts: Mapping[str, str], shared: Texts
) -> None:
    own = own_name()
    made = configuration.read()
    text = look.counting(look.definitions(), managed).get(guest)
    asked = Asked(
        own=own,
        guest=guest,
        claim=claim,
        members=[node.name for node in made.nodes] if made else [],
        definition=None if text is None else digest(text),
        copy=look.copies().get(guest),
        managed=guest in managed,
    )
    check(asked)
    if asked.by_pacemaker:
        _prepare(guest, claim, texts)
    if newer := left_behind(texts, guest, own, time.time()):
        shared.replace(ahead_name(guest, claim.node), str(newer))
        if guest.startswith("vm-"):
            write_atomically(FROM_REPLICA / guest, "")
    if claims_first(asked, replicated=guest in jobs(texts)):
        say(shared, guest, Claim(own, claim.digests, claim.generation + 1))


def give(kind: Kind, name: str, node: str, shared: Texts = Cib()) -> None:
    """Transfer a guest's claim to another member, which already has it. Raises SlipwayError."""
    guest, own = key(kind, name), own_name()

    def attempt() -> None:
        claim = claims(shared.texts()).get(guest)
        if claim is None or claim.node not in (own, node):
            raise SlipwayError(f"{title(guest)} does not belong to {own}")
        if claim.node == own:
            say(shared, guest, Claim(node, claim.digests, claim.generation + 1))

    # A new definition may be announced at the same moment, or the other member may claim it first.
    persist(attempt, Retry, lambda _error, _wait: None, GIVING)


def say(shared: Texts, guest: str, claim: Claim) -> None:
    """Write a claim. Raises Retry when another member has changed it since."""
    if not shared.create(claim_name(guest, claim.generation), str(claim)):
        raise Retry(f"another member has just changed the claim of {title(guest)}")
    for text in claim_names(shared.texts(), guest, below=claim.generation):
        shared.delete(text)


def _texts(shared: Texts) -> Mapping[str, str] | None:
    """Return the CIB records; None without quorum or before Pacemaker has started.

    This must not wait, because Pacemaker's start waits for the guests that start at boot.
    """
    try:
        return shared.texts() if has_quorum(SECONDS) else None
    except (CommandFailed, CommandTimeout):
        return None
