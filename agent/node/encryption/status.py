"""Check that the node could unlock its disks at the next boot."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

from agent.core.errors import CommandFailed
from agent.core.files import write_atomically
from agent.node import config
from agent.node.encryption import clevis, keyring, luks, network, tpm
from agent.node.encryption.devices import Container, list_node_containers
from agent.node.encryption.keyring import Keyring
from agent.node.encryption.model import ContainerStatus, EncryptionStatus, UnlockProblem
from agent.node.encryption.policy import TPM, UnlockPolicy, name_tang_server

# The result of the last check, which the health checks read.
RESULT = Path("/run/slipway/encryption.json")
# The initrd writes here what has unlocked the root.
BOOT_NOTE = Path("/run/slipway-unlocked")
# A container has one key slot for the node key, and one for the recovery key.
OWN_SLOTS = 2
REBIND = "slipway encryption rebind"
NETWORK_HINT = "correct kernel_parameters in /etc/slipway/node.toml, then run: slipway boot sync"


def check_encryption() -> EncryptionStatus:
    """Unseal the key as the initrd would, and record the result. Raises SlipwayError or OSError."""
    if not keyring.is_encrypted():
        return EncryptionStatus()
    node = config.load(config.PATH)
    with keyring.lock_keyring() as keys:
        factors = clevis.probe_factors(keys.jwe) if keys.jwe else {}
        for server in keys.policy.tang:
            if not network.is_reachable_at_boot(node, server):
                factors[name_tang_server(server.url)] = "the node has no route to it at boot"
        status = EncryptionStatus(
            time=time.time(),
            unlock=keys.policy.unlock,
            factors=factors,
            containers=tuple(_read_container(each, keys) for each in list_node_containers(keys)),
            unlocked_by=BOOT_NOTE.read_text().strip() if BOOT_NOTE.exists() else "",
            sealed_recovery_key=keys.sealed_recovery_key,
        )
        stale = ""
        if keys.policy.tang:
            own = network.read_own_addresses()
            stale = network.find_stale_network(node.boot.kernel_parameters, *own)
        problems = tuple(evaluate_status(status, keys.policy, stale))
        status = status.model_copy(update={"problems": problems})
        write_atomically(RESULT, status.model_dump_json())
    return status


def read_last_result() -> EncryptionStatus:
    """Return the result of the last check since the boot. Its time is 0 if there is none."""
    try:
        return EncryptionStatus.model_validate_json(RESULT.read_bytes())
    except (OSError, ValueError):
        return EncryptionStatus()


def _read_container(container: Container, keys: Keyring) -> ContainerStatus:
    try:
        jwe, slot = luks.read_token(container.device)
        key = keys.node_keys[0]
        is_current = jwe == keys.jwe and bool(luks.find_slot(container.device, key, slot))
        other_keys = len(luks.list_slots(container.device)) - OWN_SLOTS
    except CommandFailed:
        is_current, other_keys = False, 0
    return ContainerStatus(
        device=container.device,
        label=container.label,
        is_open=bool(container.mapping),
        is_root=container.label == keys.label,
        is_current=is_current,
        other_keys=other_keys,
    )


def evaluate_status(
    status: EncryptionStatus, policy: UnlockPolicy, stale_network: str
) -> Iterator[UnlockProblem]:
    """Yield the problems in a check's result. Pure."""
    working = {name for name, error in status.factors.items() if not error}
    has_tpm, has_tang = TPM in working, bool(working - {TPM}) and not stale_network
    is_met = all((has_tpm, has_tang)) if policy.unlock == "tpm2-and-tang" else has_tpm or has_tang
    # An interrupted rebind may have left only tokens for the former TPM or servers on the disks.
    is_met = is_met and any(each.is_root and each.is_current for each in status.containers)
    for name, error in status.factors.items():
        if error:
            todo = REBIND if name == TPM else f"start it; if its keys have changed: {REBIND} --tang"
            todo = tpm.UNLOCK_COMMAND if error == tpm.LOCKED else todo
            what = f"{name} does not unseal the disks' key: {error}"
            key = "tpm" if name == TPM else name.partition("://")[2]
            yield UnlockProblem(name=key, what=what, todo=todo)
    if stale_network:
        what = f"Tang is unreachable at boot, because {stale_network}"
        yield UnlockProblem(name="network", what=what, todo=NETWORK_HINT)
    if status.factors and not is_met:
        what = "the disks cannot be unlocked unattended, so the next boot needs the recovery key"
        yield UnlockProblem(name="boot", what=what, todo="slipway encryption status", blocking=True)
    elif status.factors and status.unlocked_by == "recovery key":
        todo = f"find the cause, such as the switch's VLAN; to clear this alert: {REBIND}"
        yield UnlockProblem(
            name="last-boot", what="the last boot needed the recovery key", todo=todo
        )
    for container in status.containers:
        name = container.device.rpartition("/")[2]
        if not container.is_open:
            what = f"the encrypted disk {container.device} is locked"
            yield UnlockProblem(name=name, what=what, todo="slipway encryption open")
        elif not container.is_current:
            what = f"the encrypted disk {container.device} lacks the current keys"
            yield UnlockProblem(name=name, what=what, todo=REBIND)
        elif container.other_keys:
            state = "other keys than the node's" if container.other_keys > 0 else "no recovery key"
            what = f"the encrypted disk {container.device} has {state}"
            yield UnlockProblem(name=name, what=what, todo=REBIND)
