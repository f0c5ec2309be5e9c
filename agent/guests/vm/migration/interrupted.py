"""Removes what an interrupted migration has left: a second definition, or a constraint."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from agent.cluster.names import local_node_name
from agent.cluster.network import libvirt
from agent.cluster.pacemaker import controller, guard
from agent.cluster.pacemaker.cib import Cib, read_section
from agent.cluster.pacemaker.query import SECONDS
from agent.core.command_plan import destructive_command, plan_described_call, run_plan
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.preconditions import require_output
from agent.core.process import run
from agent.guest_model.vm import Vm
from agent.guests.vm.migration.plan import MigratingGuest, MigrationPlan
from agent.ha.placement.state import MOVE_PREFIX
from agent.node import hypervisor
from agent.ownership.archive import ARCHIVE_DIR, archive_definition
from agent.ownership.claims import write_claim
from agent.ownership.keys import parse_claims, parse_guest_key
from agent.ownership.owner import list_members
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR, list_autostart_guests, list_ha_guests
from agent.ownership.unfinished import Note, list_notes
from agent.storage.space import StorageFullError

log = logging.getLogger(__name__)


def clear_move(note: Note) -> None:
    """Delete the constraint of `pcs resource move`. Raises SlipwayError until the move ends."""
    path = f"rsc_location[@id='{MOVE_PREFIX}{note.identity}'][@node='{note.node}']"
    if read_section("constraints").find(path) is None:
        return
    if not controller.is_idle(controller.find_designated()):
        raise TransientError("Pacemaker is still moving guests")
    argv = ["cibadmin", "--delete", f"--xpath={guard.QUORATE_CIB}/configuration/constraints/{path}"]
    guard.run_with_quorum_check(lambda: run(argv, timeout=SECONDS))


def noting_departure(move: MigrationPlan, what: MigratingGuest, node: str) -> MigrationPlan:
    """Return the plan with a note for the time in which both nodes may have the definition."""
    if what.resource:
        return move
    *before, migrate = move.begin
    copies = what.runs and bool(what.volumes)
    note = Note(key=what.key, kind="departure", identity=what.uuid, node=node, may_diverge=copies)

    def note_and_run(call: Callable[[], object]) -> object:
        note.save()
        try:
            return migrate.guard(call) if migrate.guard else call()
        except (CommandFailed, StorageFullError):
            # The VM has stayed. A target that has failed must not block its next migration.
            if what.runs and hypervisor.list_active_vms().get(parse_guest_key(what.key)[1]):
                with suppress(SlipwayError):
                    settle_departure(note.model_copy(update={"may_diverge": False}))
                note.forget()
            raise

    finish = (*move.finish, plan_described_call(note.forget, "forget the migration"))
    return replace(move, begin=(*before, replace(migrate, guard=note_and_run)), finish=finish)


def settle_departure(note: Note) -> None:
    """Undefine the VM on the node that does not own it. Disks stay. Raises SlipwayError."""
    name, there = parse_guest_key(note.key)[1], libvirt.member_uri(note.node)
    if not _is_defined(note, hypervisor.SYSTEM_URI):
        return
    claim = parse_claims(Cib().texts()).get(note.key)
    if note.node not in list_members():
        return
    if claim and claim.node == local_node_name():
        if _is_defined(note, there):
            if name in hypervisor.list_active_vms(there):
                raise TransientError(f"{note.node} claims {name} as soon as it runs there")
            if note.may_diverge:
                # The conflict is reported, and a person must choose the disks.
                return
            # This proves that the claim is current.
            write_claim(Cib(), note.key, replace(claim, generation=claim.generation + 1))
            # A target that could not save the definition keeps a stopped, transient VM, which
            # libvirt can neither destroy nor undefine.
            xml = hypervisor.read_definition(name, there, stored=True)
            run(["virsh", "--connect", there, "define", "/dev/stdin"], input=xml, check=False)
            _undefine(note, there)
    elif name not in hypervisor.list_active_vms():
        is_expected = claim and claim.node == note.node and note.key not in list_ha_guests()
        if is_expected and not _is_defined(note, there):
            return
        if note.key in list_autostart_guests() and _is_defined(note, there):
            run(["virsh", "--connect", there, "autostart", note.identity])
        archive_definition(LIBVIRT_DEFINITIONS_DIR / f"{name}.xml")
        log.warning("%s has left this node; its definition is kept in %s", name, ARCHIVE_DIR)
        _undefine(note, hypervisor.SYSTEM_URI)


def settle_departures(key: str) -> None:
    """Before a VM's name leaves this node, make sure that no second definition can revive it."""
    for note in list_notes():
        if (note.key, note.kind) == (key, "departure"):
            try:
                settle_departure(note)
            except TransientError as error:
                raise TransientError(
                    f"an interrupted migration may have left the VM on {note.node} too: {error}",
                    hint=f"Try again when the migration has ended, and {note.node} is online or "
                    "has been removed. If the VM is paused there and does not run here, resume it.",
                ) from error
            note.forget()


def _is_defined(note: Note, uri: str) -> bool:
    xml = hypervisor.read_definition(parse_guest_key(note.key)[1], uri)
    return xml is not None and Vm(xml).uuid == note.identity


def _undefine(note: Note, uri: str) -> None:
    log.info("undefining %s in %s after an interrupted migration", note.key, uri)
    stopped = require_output(
        "virsh", "--connect", uri, "domstate", note.identity, contains="shut off"
    )
    undefine = destructive_command(
        *("virsh", "--connect", uri, "undefine", note.identity, *hypervisor.KEEP_FIRMWARE),
        preconditions=[stopped],
    )
    run_plan([undefine])
