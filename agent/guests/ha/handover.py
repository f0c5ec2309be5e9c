"""Transfers a VM's disk list and firmware state when it enters HA, leaves HA or changes nodes."""

from __future__ import annotations

import logging

from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import Retry, SlipwayError
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.guests.definitions import firmware_sharing, look, running
from agent.guests.definitions.firmware_state import FirmwareState
from agent.guests.definitions.model import copy_of, digest, guest
from agent.guests.definitions.plan import DefinitionsState
from agent.guests.definitions.start import REFUSED
from agent.guests.definitions.sync import sync

log = logging.getLogger(__name__)


def hand_to_ha(key: str) -> None:
    """Send a guest's firmware state to all members, as Pacemaker may start it on any of them."""
    if guest(key)[0] == "vm" and firmware.has_state(vm := Vm(copy_of(key).read_text())):
        state, shared = _read_state(), Cib()
        FirmwareState(vm, state.own).begin(firmware_sharing.announced(shared.texts(), key))
        firmware_sharing.publish(key, state.own, state.others, shared)


def take_from_ha(key: str) -> None:
    """Update a guest's local copy and firmware files before libvirt manages the guest again."""
    if guest(key)[0] != "vm":
        return
    state, texts = _read_state(), Cib().texts()
    running.record(key, state, texts)
    if key not in state.active and firmware.has_state(vm := Vm(copy_of(key).read_text())):
        files = FirmwareState(vm, state.own)
        try:
            firmware_sharing.check_current(files, texts)
        except SlipwayError as error:
            log.warning("warning: %s; the VM continues with the older state", error.message)
        files.install()


def publish(key: str) -> None:
    """Record a managed VM that has stopped or arrived here, and send what has changed."""
    state, shared = _read_state(), Cib()
    if guest(key)[0] != "vm" or key not in state.managed & state.copies.keys():
        raise SlipwayError(f"{key} is not an HA-managed VM", hint="see: pcs resource status")
    running.record(key, state, shared.texts())
    files = FirmwareState(Vm(copy_of(key).read_text()), state.own)
    # Backups read the files, and libvirt may have deleted the TPM's at the stop.
    if key not in state.active and (newest := files.newest()) and newest.node == state.own:
        files.install()
    try:
        firmware_sharing.publish(key, state.own, state.others, shared)
    finally:
        claim = state.claims.get(key)
        if claim and claim.digests != (digest(copy_of(key).read_text()),):
            sync()


def _read_state() -> DefinitionsState:
    state = look.read_definitions(REFUSED)
    if state is None:
        raise Retry("this node is in no cluster with quorum", hint="slipway cluster status")
    return state
