"""Decides whether a guest may start on this member. libvirt's and LXC's hooks call it.

A hook must not call libvirt, because libvirt is waiting for the hook.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import (
    JOIN_SECONDS,
    has_controller_joined,
    read_membership,
)
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import MAINTENANCE
from agent.core import hints
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.wait import Backoff, poll_until, retry_with_backoff
from agent.guest_model.vm import Vm
from agent.ownership import query
from agent.ownership.claims import write_claim
from agent.ownership.copies import refresh_copy
from agent.ownership.keys import (
    GuestKind,
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    hash_definition,
    make_guest_key,
    parse_claim,
)
from agent.ownership.plan import is_copy_outdated
from agent.ownership.replication_outcomes import apply_latest_outcome
from agent.ownership.replication_records import (
    parse_replication_jobs,
    plan_divergence_record,
    select_divergence_record,
)
from agent.ownership.sealing import DefinitionCipher
from agent.ownership.takeover import prepare_firmware_for_start

# A file for each guest whose start was refused because the cluster had no quorum.
REFUSED_START_DIR = Path("/run/slipway/refused")
# A file for each VM that is about to start from its replica; usr/lib/slipway/half-copied reads it.
FROM_REPLICA_DIR = Path("/var/lib/slipway/from-replica")
# A file for each container that a command is starting; usr/lib/slipway/lxc-start-hook reads it.
AUTHORIZED_DIR = Path("/run/slipway/authorized")
TRANSFER_RETRIES = Backoff(first=0.1, longest=2, total=30)


@dataclass(frozen=True)
class StartRequest:
    """A request to start a guest on the node `own`.

    Attributes:
        definition: The digest of the local definition, if there is one.
        copy: The digest of this node's copy, if there is one, from before any refresh.
        managed: Whether Pacemaker starts the guest from the copies.
    """

    own: str
    guest: str
    claim: OwnershipClaim
    members: Collection[str]
    definition: str | None
    copy: str | None
    managed: bool

    @property
    def by_pacemaker(self) -> bool:
        """Whether the request must be Pacemaker's, because there is no local definition."""
        return self.managed and self.definition is None


def check_takeover(asked: StartRequest) -> None:
    """Raise SlipwayError if another member's guest must not start here. Pure.

    Pacemaker knows where the guest runs. A user cannot know that while the owner may be alive.
    """
    owner, what = asked.claim.node, format_guest_key(asked.guest)
    if owner in asked.members and not asked.by_pacemaker:
        raise SlipwayError(
            f"{what} belongs to {owner} and does not start on {asked.own}",
            hint=f"start it there; if {owner} is permanently lost: slipway cluster remove {owner}",
        )
    if (asked.definition or asked.copy) not in asked.claim.digests:
        raise SlipwayError(
            f"the definition of {what} on {asked.own} is stale",
            hint=f"{owner} has changed it since; start it again from the current copy. If "
            "`slipway cluster status` lists the copy as stale, bring that node online first",
        )


def must_claim_before_start(asked: StartRequest, *, replicated: bool) -> bool:
    """Return whether this node must claim the guest before it starts. Pure.

    After a CIB change, Pacemaker begins no further start until those in progress have finished. So
    agent.ownership.sync claims the guests that Pacemaker starts later. Replicated guests
    cannot wait for that, because replicas are sent by the owner.
    """
    return replicated or not asked.by_pacemaker


def check_ha_container_start(guest: str, source: Path, managed: Collection[str]) -> None:
    """Raise SlipwayError if an HA-managed container is not started by Pacemaker. Pure.

    Args:
        source: The configuration file that it is started from. Pacemaker uses the copy.
    """
    if guest in managed and source != definition_copy_path(guest):
        raise SlipwayError(
            f"{format_guest_key(guest)} is HA-managed, so only Pacemaker may start it",
            hint=f"slipway guest start {format_guest_key(guest)}",
        )


def authorize_start(
    kind: GuestKind, name: str, source: Path | None, cluster: ClusterSnapshot
) -> None:
    """Prepare a guest's start on this node, or raise SlipwayError if it must not start.

    Args:
        source: The configuration file that a container is started from.
    """
    if not local_daemons.is_cluster_configured():
        return
    guest, own = make_guest_key(kind, name), local_node_name()
    copy, texts = query.read_copy_digest(guest), _read_current_records(guest, own, cluster)
    if texts is None:
        write_atomically(REFUSED_START_DIR / guest, "")
        raise SlipwayError(
            f"{format_guest_key(guest)} does not start: this node is in no cluster with quorum, "
            "or is still joining it",
            hint="a start at boot is retried automatically; see: slipway cluster status",
        )
    if MAINTENANCE[own].exists(texts):
        raise SlipwayError(
            f"{own} is in maintenance, and starts no guest", hint=f"slipway maintenance off {own}"
        )
    claim = parse_claim(texts, guest)
    if claim is None:
        _hint_unless_published(source, claim)
        return
    managed = query.parse_ha_guests(cluster.get_section("resources"))
    if source is not None:
        check_ha_container_start(guest, source, managed)
    # libvirt or LXC may have read the outdated copy already, so only the next start profits.
    if is_copy_outdated(claim, own, copy, managed=guest in managed):
        refresh_copy(guest, claim, copy, DefinitionCipher())
    if claim.node != own:
        _take_over(guest, claim, copy, managed, texts, cluster)
    elif guest in managed:
        _prepare(guest, claim, texts)
    _hint_unless_published(source, claim)


@contextmanager
def authorizing_container_start(
    name: str, source: Path, cluster: ClusterSnapshot
) -> Iterator[None]:
    """Like `authorize_start`. During the block, LXC's hook does not repeat the check.

    The hook trusts the file only while it is locked, so a killed command leaves no permission.
    """
    authorize_start("container", name, source, cluster)
    path = AUTHORIZED_DIR / name
    with file_lock(path):
        try:
            # On a full disk, the hook makes the check itself.
            with suppress(OSError):
                path.write_text(f"{source}\n")
            yield
        finally:
            path.unlink(missing_ok=True)


def _hint_unless_published(source: Path | None, claim: OwnershipClaim | None) -> None:
    """Nothing else reports that a container was edited by hand, or that Pacemaker has moved it."""
    if source is None:
        return
    with suppress(OSError, ValueError):
        digest = hash_definition(source.read_text())
        if claim and claim.node == local_node_name() and digest in claim.digests:
            return
    hints.request_run("guests")


def _prepare(guest: str, claim: OwnershipClaim, texts: Mapping[str, str]) -> None:
    copy = definition_copy_path(guest)
    if guest.startswith("vm-") and copy.exists():
        prepare_firmware_for_start(Vm(copy.read_text()), local_node_name(), claim.node, texts)


def _take_over(
    guest: str,
    claim: OwnershipClaim,
    copy: str | None,
    managed: Collection[str],
    texts: Mapping[str, str],
    shared: RecordStore,
) -> None:
    own = local_node_name()
    text = query.read_local_definition(guest)
    if text is not None:
        text = query.exclude_ha_container_configs({guest: text}, managed).get(guest)
    asked = StartRequest(
        own=own,
        guest=guest,
        claim=claim,
        members=corosync_conf.list_node_names(),
        definition=None if text is None else hash_definition(text),
        copy=copy,
        managed=guest in managed,
    )
    check_takeover(asked)
    if asked.by_pacemaker:
        _prepare(guest, claim, texts)
    latest = apply_latest_outcome(texts, guest, own)
    if newer := plan_divergence_record(latest, guest, own, time.time()):
        select_divergence_record(guest, claim.node).write(shared, newer)
        if guest.startswith("vm-"):
            write_atomically(FROM_REPLICA_DIR / guest, "")
    if must_claim_before_start(asked, replicated=guest in parse_replication_jobs(texts)):
        write_claim(shared, guest, OwnershipClaim(own, claim.digests, claim.generation + 1))


def transfer_claim(kind: GuestKind, name: str, node: str, shared: RecordStore = Cib()) -> None:
    """Transfer a guest's claim to another member, which already has it. Raises SlipwayError."""
    guest, own = make_guest_key(kind, name), local_node_name()

    def attempt() -> None:
        claim = parse_claim(shared.texts(), guest)
        if claim is None or claim.node not in (own, node):
            raise SlipwayError(f"{format_guest_key(guest)} does not belong to {own}")
        if claim.node == own:
            write_claim(shared, guest, OwnershipClaim(node, claim.digests, claim.generation + 1))

    # A new definition may be written at the same moment, or the other member may claim it first.
    retry_with_backoff(attempt, TransientError, lambda _error, _wait: None, TRANSFER_RETRIES)


def _read_current_records(
    guest: str, own: str, cluster: ClusterSnapshot
) -> Mapping[str, str] | None:
    """Return the cluster's current records; None without quorum or before Pacemaker has started.

    This must not wait for Pacemaker's start, which waits for the guests that start at boot.
    """
    has_joined = partial(has_controller_joined, own)
    try:
        # Corosync has quorum seconds before Pacemaker replaces the CIB that this node had saved, in
        # which a guest may still be its own.
        if cluster.is_of_this_membership():
            return cluster.texts()
        membership = read_membership()
        if not (membership and membership.quorate):
            return None
        is_current = has_joined()
        cluster.refresh()
        # Pacemaker's own starts must not wait for a join, which waits for them.
        if is_current or guest in query.parse_ha_guests(cluster.get_section("resources")):
            return cluster.texts()
        is_current = poll_until(bool, has_joined, JOIN_SECONDS, eager=True)
        cluster.refresh()
        membership = read_membership()
        return cluster.texts() if is_current and membership and membership.quorate else None
    except (CommandFailed, CommandTimeout):
        return None
