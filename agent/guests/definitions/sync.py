"""Synchronizes this member's definitions, copies and claims, on a timer and after changes."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.network import csync2
from agent.cluster.network.csync2 import COPIES
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.core.errors import TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.firmware import has_uefi_or_tpm_state
from agent.guest_model.vm import Vm
from agent.guests.containers.model import CONFIG_FILE, container_dir
from agent.guests.definitions import archive, query, running
from agent.guests.definitions.archive import archive_definition
from agent.guests.definitions.firmware_state import FirmwareState
from agent.guests.definitions.model import (
    COPY_REQUEST_PREFIX,
    definition_copy_path,
    format_guest_key,
    hash_definition,
    parse_guest_key,
    select_claim_names,
)
from agent.guests.definitions.plan import (
    CopyDefinition,
    DefineFromCopy,
    DeleteClaim,
    DeleteCopy,
    DeleteLeftoverDefinition,
    RequestCopies,
    SendCopies,
    SetHaMarker,
    StartGuest,
    SyncAction,
    WriteClaim,
    plan_sync,
)
from agent.guests.definitions.start_guard import REFUSED_START_DIR, write_claim
from agent.node import hypervisor

START_SECONDS = 300
# A changed definition takes two rounds, and other members may request copies meanwhile.
MAX_ROUNDS = 20
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class SyncExecutor:
    """Executes planned actions.

    Attributes:
        folder: The directory of the copies.
        refused: The directory of the markers for refused starts.
        noted: The directory of the markers for HA-managed guests.
        earlier: The archive of replaced and deleted definitions.
    """

    own: str
    shared: RecordStore
    folder: Path = COPIES
    refused: Path = REFUSED_START_DIR
    noted: Path = query.HA_MARKER_DIR
    earlier: Path = archive.ARCHIVE_DIR

    def do(self, action: SyncAction) -> None:
        """Execute one action. Raises SlipwayError, OSError, and Retry after a concurrent change."""
        match action:
            case WriteClaim(guest=name, claim=claim):
                write_claim(self.shared, name, claim)
            case CopyDefinition(guest=name, digest=announced):
                text = query.read_local_definitions().get(name, "")
                if hash_definition(text) != announced:
                    raise TransientError(f"{format_guest_key(name)} has changed meanwhile")
                archive_definition(definition_copy_path(name, self.folder), self.earlier)
                write_atomically(definition_copy_path(name, self.folder), text, mode=0o600)
            case SendCopies(guests=names, nodes=nodes):
                csync2.send_files(
                    self.own, [definition_copy_path(name, self.folder) for name in names], nodes
                )
            case DeleteClaim(guest=name):
                log.info("%s no longer exists", format_guest_key(name))
                for text in select_claim_names(self.shared.texts(), name):
                    self.shared.delete(text)
            case DeleteCopy(guest=name):
                archive_definition(definition_copy_path(name, self.folder), self.earlier)
                definition_copy_path(name, self.folder).unlink(missing_ok=True)
            case RequestCopies(wanted=True):
                self.shared.replace(COPY_REQUEST_PREFIX + self.own, "yes")
            case RequestCopies():
                self.shared.delete(COPY_REQUEST_PREFIX + self.own)
            case SetHaMarker(guest=name, managed=True):
                write_atomically(self.noted / name, "")
            case SetHaMarker(guest=name):
                (self.noted / name).unlink(missing_ok=True)
            case DefineFromCopy(guest=name):
                self._hand_back(name)
            case StartGuest(guest=name):
                self._start(name)
            case DeleteLeftoverDefinition(guest=name):
                (query.LIBVIRT_DEFINITIONS_DIR / f"{parse_guest_key(name)[1]}.xml").unlink(
                    missing_ok=True
                )

    def _hand_back(self, name: str) -> None:
        kind, plain = parse_guest_key(name)
        log.info(
            "%s is no longer HA-managed, and is defined on this node again", format_guest_key(name)
        )
        if kind == "vm":
            run(["virsh", "define", definition_copy_path(name, self.folder)])
            vm = Vm(definition_copy_path(name, self.folder).read_text())
            if has_uefi_or_tpm_state(vm) and plain not in hypervisor.list_active_vms():
                FirmwareState(vm, self.own).install()
        else:
            text = definition_copy_path(name, self.folder).read_text()
            write_atomically(container_dir(plain) / CONFIG_FILE, text, mode=0o640)

    def _start(self, name: str) -> None:
        kind, plain = parse_guest_key(name)
        argv = ["virsh", "start", plain] if kind == "vm" else ["lxc-start", "--name", plain]
        log.info("starting %s", format_guest_key(name))
        (self.refused / name).unlink(missing_ok=True)
        done = run(argv, check=False, timeout=START_SECONDS)
        if done.status != 0:
            log.error("%s did not start: %s", format_guest_key(name), done.stderr.strip())


def sync_definitions() -> None:
    """Read, plan and execute until nothing is left to do and nothing changed during the last read.

    This loops because systemd does not restart the service for changes made while it runs. Raises
    SlipwayError, OSError, and Retry without quorum.
    """
    executor = SyncExecutor(local_node_name(), Cib())
    for _ in range(MAX_ROUNDS):
        before = query.read_inodes_and_mtimes(query.WATCHED_PATHS)
        state = query.read_definitions_state(REFUSED_START_DIR)
        if state is None:
            raise TransientError("this node is in no cluster with quorum")
        if running.save_and_sync_ha_vm_state(state, executor.shared):
            continue
        actions = plan_sync(state)
        if not actions and query.read_inodes_and_mtimes(query.WATCHED_PATHS) == before:
            archive.delete_expired_definitions()
            return
        for action in actions:
            executor.do(action)
    raise TransientError("guest definitions keep changing during synchronization")
