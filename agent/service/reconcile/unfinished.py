"""Acts on the notes that interrupted changes of guests have left."""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import has_controller_joined
from agent.core.errors import SlipwayError, TransientError
from agent.guests.vm.disks.orphans import delete_orphan
from agent.guests.vm.migration.interrupted import clear_move, settle_departure
from agent.node.guest_lock import GuestBusy, lock_guest
from agent.ownership.keys import format_guest_key, parse_guest_key
from agent.ownership.sync import sync_definitions
from agent.ownership.unfinished import Note, list_notes

REPAIRS = {"volume": delete_orphan, "departure": settle_departure, "ha-move": clear_move}


def reconcile_unfinished() -> None:
    """Raises SlipwayError while something is left."""
    errors = []
    for note in list_notes():
        try:
            with lock_guest(parse_guest_key(note.key)[1], "reconcile", timeout=0):
                if note in list_notes():
                    _repair(note)
                    note.forget()
        except GuestBusy:
            continue
        except SlipwayError as error:
            errors.append(f"a change of {format_guest_key(note.key)} is unfinished: {error}")
    if errors:
        raise TransientError("; ".join(errors))


def _repair(note: Note) -> None:
    if local_daemons.is_cluster_configured():
        # Until then, this node has the CIB and the copies from before its failure.
        if not has_controller_joined(local_node_name()):
            raise TransientError("this node has not joined the cluster yet")
        sync_definitions()
    elif note.kind != "volume":
        return
    REPAIRS[note.kind](note)
