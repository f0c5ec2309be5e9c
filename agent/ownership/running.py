"""Records what HA-managed VMs change while they run: their disks and their firmware state.

Pacemaker starts a VM from its copy, as a transient domain, so libvirt stores no changes. The
resource agent triggers recording after a change, and libvirt's hook when the VM stops.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from pathlib import Path

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.guest_model import firmware
from agent.guest_model.live import copy_disks_from_running_vm
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.hypervisor import RUNNING_VMS
from agent.ownership import firmware_sharing, query
from agent.ownership.bundles import list_bundles
from agent.ownership.copies import write_copy
from agent.ownership.firmware_state import FirmwareState
from agent.ownership.keys import (
    definition_copy_path,
    format_guest_key,
    make_guest_key,
    parse_guest_key,
)
from agent.ownership.plan import DefinitionsState

# For each running VM, a list of files. usr/lib/slipway/guest-agent starts slipway-guests.service
# when one of them is newer than the list.
WATCH_LIST_DIR = Path("/run/slipway/recorded")
# libvirt rewrites a VM's file here whenever its devices change.
LIBVIRT_STATUS = RUNNING_VMS
log = logging.getLogger(__name__)


def save_ha_vm_state(state: DefinitionsState) -> list[str]:
    """Record this node's managed VMs. Return the keys of those whose copy has changed.

    A failure is logged, and holds up neither other VMs nor the definitions: the next run retries.
    """
    changed = []
    for name in sorted(_select_ha_vms(state) & state.copies.keys()):
        try:
            changed += [name] if save_vm_definition_and_firmware(name, state, state.records) else []
        except (SlipwayError, OSError) as error:
            log.error("the state of %s was not recorded: %s", format_guest_key(name), error)
    return changed


def share_firmware_state(
    state: DefinitionsState, keys: Collection[str] | None, cluster: ClusterSnapshot
) -> None:
    """Send the new bundles of these guests; for all guests, exchange them. A failure is logged."""
    vms = _select_ha_vms(state)
    try:
        if keys is None:
            if vms or list_bundles():
                firmware_sharing.exchange_bundles(state.own, state.others, vms, cluster)
            return
        for key in sorted(vms):
            if _has_new_bundle(key, state) and cluster.view:
                others = sorted(set(state.others).intersection(cluster.view.online))
                firmware_sharing.publish_bundle(key, state.own, others, cluster)
    except (SlipwayError, OSError) as error:
        log.error("UEFI variables and TPM state were not sent to every member: %s", error)


def _select_ha_vms(state: DefinitionsState) -> set[str]:
    return {name for name in state.managed | state.noted if parse_guest_key(name)[0] == "vm"}


def _has_new_bundle(key: str, state: DefinitionsState) -> bool:
    announced = firmware_sharing.parse_announced_version(state.records, key)
    return any(each.version > announced for each in list_bundles(key).get(key, ()))


def save_vm_definition_and_firmware(
    name: str, state: DefinitionsState, texts: Mapping[str, str]
) -> bool:
    """Record one VM if it is this node's. Return whether its copy has changed."""
    claim = state.claims.get(name)
    owned = claim is not None and claim.node == state.own
    if name not in state.active and not owned:
        return False
    stored = Vm(definition_copy_path(name).read_text())
    files = FirmwareState(stored, state.own)
    if name not in state.active:
        if firmware.has_uefi_or_tpm_state(stored):
            # Never install here: the VM may be starting, or arriving with newer state.
            files.save_stopped()
        return name not in state.definitions and _update_copy(name, None)
    watched = (LIBVIRT_STATUS / f"{stored.name}.xml", *firmware.state_files(stored).values())
    write_atomically(WATCH_LIST_DIR / name, "".join(f"{path}\n" for path in watched))
    # A paused VM may be arriving, and its migration may still fail.
    if name not in state.running and not owned:
        return False
    if firmware.has_uefi_or_tpm_state(stored):
        files.save_running(
            firmware_sharing.parse_announced_version(texts, name),
            lambda: hypervisor.list_active_vms().get(stored.name, False),
        )
    return name not in state.definitions and _record_disks(name, stored.name)


def _record_disks(name: str, domain: str) -> bool:
    """Query libvirt only if its status file or the copy has changed since the last query."""
    memo, status = WATCH_LIST_DIR / f"{name}.read", LIBVIRT_STATUS / f"{domain}.xml"
    # Read under the lock, so that an older state is never written after a newer one.
    with file_lock(WATCH_LIST_DIR / f"{name}.lock"):
        stamps = query.read_inodes_and_mtimes((status, definition_copy_path(name)))
        if all(stamps) and memo.exists() and memo.read_text() == str(stamps):
            return False
        if (xml := hypervisor.read_definition(domain)) is None:
            return False
        changed = _replace_copy(name, Vm(xml))
        write_atomically(memo, str(stamps))
        return changed


def save_stopped_vm_state(stopped: Vm, own: str) -> None:
    """Record a transient VM that has just stopped, before libvirt deletes anything of it."""
    name = make_guest_key("vm", stopped.name)
    (WATCH_LIST_DIR / name).unlink(missing_ok=True)
    if (
        definition_copy_path(name).exists()
        and (stored := Vm(definition_copy_path(name).read_text())).uuid == stopped.uuid
    ):
        try:
            if firmware.has_uefi_or_tpm_state(stopped):
                FirmwareState(stopped, own).save_stopped()
        finally:
            # A failed start ends here too. Only the owner can announce a changed copy, so on
            # another node a needless change would make the copy stale and block the failover.
            if copy_disks_from_running_vm(stored, stopped) != stored:
                _update_copy(name, stopped)


def _update_copy(name: str, running: Vm | None) -> bool:
    with file_lock(WATCH_LIST_DIR / f"{name}.lock"):
        return _replace_copy(name, running)


def _replace_copy(name: str, running: Vm | None) -> bool:
    path = definition_copy_path(name)
    before = Vm(path.read_text())
    after = before.with_persistent_tpm()
    if running is not None and (not before.uuid or running.uuid == before.uuid):
        after = copy_disks_from_running_vm(after, running)
    if after == before:
        return False
    log.info(
        "the definition of %s now has its current disks and keeps its TPM", format_guest_key(name)
    )
    write_copy(path, after.xml)
    return True
