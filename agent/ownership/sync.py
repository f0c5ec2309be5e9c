"""Synchronizes this member's definitions, copies and claims."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import run_with_quorum_check
from agent.cluster.paths import COPIES
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.core.errors import TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.firmware import has_uefi_or_tpm_state
from agent.guest_model.lxc.model import CONFIG_FILE, container_dir
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.guest_lock import GuestBusy, lock_guest
from agent.ownership import archive, query, running
from agent.ownership.archive import archive_definition
from agent.ownership.claims import ClaimConflictError, commit_claims
from agent.ownership.copies import finish_staged_changes, refresh_copy, write_copy
from agent.ownership.firmware_state import FirmwareState
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    hash_definition,
    parse_guest_key,
    select_claims,
)
from agent.ownership.limits import LIMITS, select_fitting
from agent.ownership.plan import (
    CopyDefinition,
    DefineFromCopy,
    DefinitionsState,
    DeleteClaim,
    DeleteCopy,
    DeleteLeftoverDefinition,
    SetHaMarker,
    StartGuest,
    SyncAction,
    UndefineVm,
    WriteClaim,
    is_final,
    is_safe_if_outdated,
    plan_sync,
    select_copies_to_refresh,
)
from agent.ownership.previous_release import announce_member
from agent.ownership.sealing import DefinitionCipher
from agent.ownership.start_guard import REFUSED_START_DIR

START_SECONDS = 300
# The definition of an HA-managed guest takes two rounds, and others may change meanwhile.
MAX_ROUNDS = 20

log = logging.getLogger(__name__)


class DefinitionChangedError(TransientError):
    """A definition or copy has changed since the plan was made."""

    def __init__(self, key: str) -> None:
        super().__init__(f"{format_guest_key(key)} has changed meanwhile")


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

    def run(self, actions: Iterable[SyncAction], seen: Mapping[str, str]) -> None:
        """Execute a plan that was made from the snapshot `seen`. Claims are written in batches."""
        for _, group in groupby(actions, type):
            batch = list(group)
            if changes := [each for each in batch if isinstance(each, WriteClaim | DeleteClaim)]:
                self._commit(changes, seen)
                continue
            if deleted := {each.guest for each in batch if isinstance(each, DeleteCopy)}:
                self._confirm_unclaimed(deleted - select_claims(seen, deleted).keys())
            for action in batch:
                self.do(action)

    def do(self, action: SyncAction) -> None:
        """Execute one action.

        Raises SlipwayError, OSError, and TransientError after a concurrent change.
        """
        match action:
            case WriteClaim() | DeleteClaim():
                self._commit([action], self.shared.texts())
            case CopyDefinition(guest=name, digest=planned):
                text = query.read_local_definition(name) or ""
                if hash_definition(text) != planned:
                    raise DefinitionChangedError(name)
                write_copy(definition_copy_path(name, self.folder), text, self.earlier)
            case DeleteCopy(guest=name):
                archive_definition(definition_copy_path(name, self.folder), self.earlier)
                definition_copy_path(name, self.folder).unlink(missing_ok=True)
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
            case UndefineVm(guest=name):
                self._undefine(name)

    def _confirm_unclaimed(self, keys: set[str]) -> None:
        """Raise TransientError unless the majority has no claims of these guests either.

        A partition can revert the deletion of a claim. The owner repeats it only if it still has
        the copy, and would otherwise keep the guest listed as missing.
        """
        if keys:
            cluster = self.shared if isinstance(self.shared, ClusterSnapshot) else None
            ring = cluster.get_prepared_ring() if cluster else None
            if cluster:
                cluster.refresh()
            texts = run_with_quorum_check(self.shared.texts, prepared_ring=ring)
            if claimed := select_claims(texts, keys):
                raise ClaimConflictError(claimed)

    def _commit(self, actions: Sequence[WriteClaim | DeleteClaim], seen: Mapping[str, str]) -> None:
        written = {each.guest: each.claim for each in actions if isinstance(each, WriteClaim)}
        deleted = [each.guest for each in actions if isinstance(each, DeleteClaim)]
        for key in deleted:
            log.info("%s no longer exists", format_guest_key(key))
        changes = {**self._attach_definitions(written, seen), **dict.fromkeys(deleted)}
        commit_claims(self.shared, seen, changes)

    def _attach_definitions(
        self, claims: Mapping[str, OwnershipClaim], seen: Mapping[str, str]
    ) -> dict[str, OwnershipClaim]:
        """A claim whose definition does not fit is written without it, so old copies get stale."""
        cipher, before, sealed = DefinitionCipher(), select_claims(seen, claims), {}
        for key, claim in claims.items():
            if key in before and claim.generation <= before[key].generation:
                raise ClaimConflictError([key])
            path = definition_copy_path(key, self.folder)
            if path.exists() and claim.digests == (hash_definition(text := path.read_text()),):
                sealed[key] = cipher.seal(key, text)
            elif path.exists() and len(claim.digests) == 1:
                raise DefinitionChangedError(key)
        fitting = select_fitting(sealed, seen)
        for key in sealed.keys() - fitting:
            log.error("%s does not fit into the cluster store: %s", format_guest_key(key), LIMITS)
        return {
            key: replace(claim, sealed=sealed[key] if key in fitting else "")
            for key, claim in claims.items()
        }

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

    def _undefine(self, name: str) -> None:
        """`ha remove` holds the lock from defining a VM until it has deleted the VM's resource."""
        plain = parse_guest_key(name)[1]
        with suppress(GuestBusy), lock_guest(plain, "guest sync", timeout=0):
            is_defined = plain in hypervisor.list_persistent_vms()
            if is_defined and name in query.list_ha_guests(self.folder):
                log.warning("%s is HA-managed, so it is undefined in libvirt", plain)
                archive_definition(query.LIBVIRT_DEFINITIONS_DIR / f"{plain}.xml", self.earlier)
                run(hypervisor.make_vm_argv("undefine", plain, *hypervisor.UNDEFINE_OPTIONS))

    def _start(self, name: str) -> None:
        kind, plain = parse_guest_key(name)
        argv = ["virsh", "start", plain] if kind == "vm" else ["lxc-start", "--name", plain]
        log.info("starting %s", format_guest_key(name))
        (self.refused / name).unlink(missing_ok=True)
        done = run(argv, check=False, timeout=START_SECONDS)
        if done.status != 0:
            log.error("%s did not start: %s", format_guest_key(name), done.stderr.strip())


def sync_definitions() -> None:
    """Compare and repair all guests.

    Raises SlipwayError, OSError, and TransientError without quorum.
    """
    synchronize(None, ClusterSnapshot())


def synchronize(keys: Collection[str] | None, cluster: ClusterSnapshot) -> None:
    """Read, plan and execute until nothing is left to do for these guests, or for all."""
    executor = SyncExecutor(local_node_name(), cluster)
    tried: set[SyncAction] = set()
    may_be_outdated = cluster.is_read
    for _ in range(MAX_ROUNDS):
        state = query.read_definitions_state(REFUSED_START_DIR, keys, cluster)
        if may_be_outdated and not is_safe_if_outdated(state):
            cluster.refresh()
            state = query.read_definitions_state(REFUSED_START_DIR, keys, cluster)
        may_be_outdated = False
        if finish_staged_changes(keys, cluster):
            cluster.refresh()
            continue
        if keys is None:
            announce_member(state.own, cluster, state.records)
        state = _update_copies(state, keys, cluster)
        # A VM whose lock is held is undefined by a later synchronization.
        actions = [each for each in plan_sync(state) if each not in tried]
        try:
            executor.run(actions, state.records)
        except (ClaimConflictError, DefinitionChangedError) as error:
            log.info("%s", error.message)
        else:
            if is_final(state, actions):
                if keys is None:
                    archive.delete_expired_definitions()
                return
            tried.update(each for each in actions if isinstance(each, UndefineVm))
        cluster.refresh()
    raise TransientError("guest definitions keep changing during synchronization")


def _update_copies(
    state: DefinitionsState, keys: Collection[str] | None, cluster: ClusterSnapshot
) -> DefinitionsState:
    """Write outdated copies from the store, and then record what running VMs have changed.

    In this order, a node that takes a VM over builds on the VM's newest definition.
    """
    cipher, outdated = DefinitionCipher(), select_copies_to_refresh(state)
    for key in outdated:
        refresh_copy(key, state.claims[key], state.copies.get(key), cipher)
    state = _reread_copies(state, outdated)
    changed = running.save_ha_vm_state(state)
    running.share_firmware_state(state, keys, cluster)
    return _reread_copies(state, changed)


def _reread_copies(state: DefinitionsState, keys: Collection[str]) -> DefinitionsState:
    others = {key: digest for key, digest in state.copies.items() if key not in keys}
    return replace(state, copies=others | query.select_copy_digests(keys))
