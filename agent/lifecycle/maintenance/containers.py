"""Exchanges replicated containers with members that run 0.2.0, which lack `container migrate`.

During the move the CIB has the record `arriving-KEY`: `NODE:start|off:RECORD`. RECORD is the
metadata that Slipway stores beside LXC's configuration. Every member already has a copy of the
definition. The target completes the move by claiming the container, so it never has two owners.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.core.errors import SlipwayError, TransientError
from agent.core.field_types import NODE_NAME
from agent.core.files import write_atomically
from agent.core.wait import wait_until
from agent.guest_model.lxc.model import CONFIG_FILE, METADATA_FILE, container_dir
from agent.guests import shutdown
from agent.ha.replication.jobs import has_replicated, replicate_guest, run_final_replication
from agent.ownership.claims import write_claim
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    hash_definition,
    parse_claims,
    parse_guest_key,
)

HANDOVER_TIMEOUT_SECONDS = 300.0
_TEXT = re.compile(rf"({NODE_NAME}):(start|off):(.*)", re.DOTALL)


@dataclass(frozen=True)
class ContainerArrival:
    """A container that is moving to this node.

    Attributes:
        starts: Whether it was running, and must be started here.
        record: The content of its slipway.json.
    """

    starts: bool
    record: str


def _parse_move(text: str) -> tuple[str, ContainerArrival] | None:
    match = _TEXT.fullmatch(text)
    return (match[1], ContainerArrival(match[2] == "start", match[3])) if match else None


def _format_move(move: tuple[str, ContainerArrival]) -> str:
    node, arrival = move
    return f"{node}:{'start' if arrival.starts else 'off'}:{arrival.record}"


MOVES = registry.ARRIVING_CONTAINERS.with_codec(_parse_move, _format_move)


def parse_arrivals(texts: Mapping[str, str], own: str) -> dict[str, ContainerArrival]:
    """Return the containers that are moving to this node, by key."""
    return {key: arrival for key, (node, arrival) in MOVES.read_all(texts).items() if node == own}


def replicate_before_move(key: str, node: str, shared: RecordStore) -> None:
    """Replicate a container to a member while it is still running. Raises TransientError.

    This verifies that replication works before the container is stopped, and keeps the downtime
    short if the member's replica is old.
    """
    if not has_replicated(key, node, shared, lambda: replicate_guest(parse_guest_key(key)[1])):
        raise TransientError(f"{format_guest_key(key)} was not moved: replication to {node} failed")


def send_container(key: str, node: str, shared: RecordStore, stopped: Path) -> None:
    """Move a container of this node to another node.

    Args:
        stopped: The directory of markers for guests that must start again here.

    Raises:
        SlipwayError: The move failed. The container is then stopped, and has a marker.
    """
    folder = container_dir(parse_guest_key(key)[1])
    # A container that HA moved here has no metadata file.
    record = (folder / METADATA_FILE).read_text() if (folder / METADATA_FILE).exists() else ""
    starts = key in shutdown.list_running_guests()
    shutdown.shut_down_local_guests(shutdown.read_shutdown_timeout(), stopped, only={key})
    if not has_replicated(key, node, shared, lambda: run_final_replication(key, shared)):
        raise SlipwayError(
            f"{format_guest_key(key)} was not moved: the final replication to {node} failed"
        )
    MOVES[key].write(shared, (node, ContainerArrival(starts, record)))
    try:
        what = f"{node} to take {format_guest_key(key)}"
        wait_until(
            lambda: parse_claims(shared.texts())[key].node == node,
            HANDOVER_TIMEOUT_SECONDS,
            what,
            pause=1,
        )
    except TransientError as error:
        MOVES[key].delete(shared)
        raise SlipwayError(error.message) from error
    for name in (CONFIG_FILE, METADATA_FILE):
        (folder / name).unlink(missing_ok=True)
    (stopped / key).unlink(missing_ok=True)


def accept_containers(own: str, shared: RecordStore, stopped: Path) -> None:
    """Claim the containers that are moving to this node, and mark those that must start.

    Raises TransientError after a concurrent change by another member.
    """
    texts = shared.texts()
    claims = parse_claims(texts)
    for key, arrival in parse_arrivals(texts, own).items():
        claim, copy = claims.get(key), definition_copy_path(key)
        if claim is None:
            MOVES[key].delete(shared)
            continue
        text = copy.read_text() if copy.exists() else ""
        if hash_definition(text) not in claim.digests:
            raise TransientError(f"the definition of {format_guest_key(key)} has not arrived yet")
        folder = container_dir(parse_guest_key(key)[1])
        if arrival.record:
            write_atomically(folder / METADATA_FILE, arrival.record)
        write_atomically(folder / CONFIG_FILE, text, mode=0o640)
        if arrival.starts:
            write_atomically(stopped / key, "")
        if claim.node != own:
            write_claim(shared, key, OwnershipClaim(own, claim.digests, claim.generation + 1))
        MOVES[key].delete(shared)
