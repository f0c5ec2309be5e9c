"""Transfers a VM's disk list and firmware state when it enters HA, leaves HA or changes nodes."""

from __future__ import annotations

import logging

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.ownership import firmware_sharing
from agent.ownership import query as definitions_query
from agent.ownership import running
from agent.ownership.bundles import list_bundles
from agent.ownership.firmware_state import FirmwareState
from agent.ownership.keys import definition_copy_path, hash_definition, parse_guest_key
from agent.ownership.plan import DefinitionsState
from agent.ownership.publishing import publish
from agent.ownership.start_guard import REFUSED_START_DIR

log = logging.getLogger(__name__)


def send_firmware_to_members(key: str, cluster: ClusterSnapshot) -> None:
    """Send a guest's firmware state to all members, as Pacemaker may start it on any of them."""
    if parse_guest_key(key)[0] == "vm" and firmware.has_uefi_or_tpm_state(
        vm := Vm(definition_copy_path(key).read_text())
    ):
        announced = firmware_sharing.parse_announced_version(cluster.texts(), key)
        FirmwareState(vm, local_node_name()).begin(announced)
        _publish_bundle(key, cluster)


def refresh_copy_before_ha_removal(key: str, cluster: ClusterSnapshot) -> None:
    """Update a guest's local copy and firmware files before libvirt manages the guest again."""
    if parse_guest_key(key)[0] != "vm":
        return
    state, texts = _read_state(key, cluster), cluster.texts()
    running.save_vm_definition_and_firmware(key, state, texts)
    if key not in state.active and firmware.has_uefi_or_tpm_state(
        vm := Vm(definition_copy_path(key).read_text())
    ):
        files = FirmwareState(vm, state.own)
        try:
            firmware_sharing.check_firmware_up_to_date(files, texts)
        except SlipwayError as error:
            log.warning("warning: %s; the VM continues with the older state", error.message)
        files.install()


def save_and_publish_vm_state(key: str, cluster: ClusterSnapshot) -> None:
    """Record a managed VM that has stopped or arrived here, and send what has changed."""
    state = _read_state(key, cluster)
    if parse_guest_key(key)[0] != "vm" or key not in state.managed & state.copies.keys():
        raise SlipwayError(f"{key} is not an HA-managed VM", hint="see: pcs resource status")
    running.save_vm_definition_and_firmware(key, state, cluster.texts())
    files = FirmwareState(Vm(definition_copy_path(key).read_text()), state.own)
    # Backups read the files, and libvirt may have deleted the TPM's at the stop.
    if key not in state.active and (newest := files.newest()) and newest.node == state.own:
        files.install()
    try:
        _publish_bundle(key, cluster)
    finally:
        claim = state.claims.get(key)
        if claim and claim.digests != (hash_definition(definition_copy_path(key).read_text()),):
            publish([key], cluster)


def _publish_bundle(key: str, cluster: ClusterSnapshot) -> None:
    if list_bundles(key):
        own, online = local_node_name(), cluster.view.online if cluster.view else ()
        firmware_sharing.publish_bundle(key, own, sorted(set(online) - {own}), cluster)


def _read_state(key: str, cluster: ClusterSnapshot) -> DefinitionsState:
    return definitions_query.read_definitions_state(REFUSED_START_DIR, [key], cluster)
