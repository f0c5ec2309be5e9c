"""Check that the node could unlock its disks at the next boot."""

from __future__ import annotations

import json
import time
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from agent.core.errors import CommandFailed
from agent.core.files import write_atomically
from agent.core.process import run
from agent.node import config
from agent.node.encryption import clevis, keyring, luks
from agent.node.encryption.containers import Container, list_node_containers
from agent.node.encryption.keyring import Keyring
from agent.node.encryption.model import ContainerStatus, EncryptionStatus, UnlockProblem
from agent.node.encryption.names import DHCP, IP_PARAMETER, NICS_PARAMETER, read_parameter
from agent.node.encryption.policy import TPM, UnlockPolicy

# The result of the last check, which the health checks read.
RESULT = Path("/run/slipway/encryption.json")
# The initrd writes here what has unlocked the root.
BOOT_NOTE = Path("/run/slipway-unlocked")
REBIND = "slipway encryption rebind"
NETWORK_HINT = "correct kernel_parameters in /etc/slipway/node.toml, then run: slipway boot sync"


def check_encryption() -> EncryptionStatus:
    """Unseal the key as the initrd would, and record the result. Raises SlipwayError or OSError."""
    if not keyring.is_encrypted():
        return EncryptionStatus()
    with keyring.lock_keyring() as keys:
        containers = tuple(_read_container(each, keys) for each in list_node_containers(keys))
        status = EncryptionStatus(
            time=time.time(),
            unlock=keys.policy.unlock,
            factors=clevis.probe_factors(keys.jwe) if keys.jwe else {},
            containers=containers,
            unlocked_by=BOOT_NOTE.read_text().strip() if BOOT_NOTE.exists() else "",
            sealed_recovery_key=keys.sealed_recovery_key,
        )
        parameters = config.load(config.PATH).boot.kernel_parameters
        stale = find_stale_network(parameters, *read_own_addresses()) if keys.policy.tang else ""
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
    except CommandFailed:
        is_current = False
    return ContainerStatus(
        device=container.device,
        label=container.label,
        is_open=bool(container.mapping),
        is_current=is_current,
    )


def read_own_addresses() -> tuple[set[str], set[str]]:
    """Return the MAC addresses and the IP addresses of this host. Raises CommandFailed."""
    links = json.loads(run(["ip", "-json", "address", "show"]).stdout)
    macs = {link.get("permaddr", link.get("address", "")) for link in links}
    return macs, {each["local"] for link in links for each in link["addr_info"]}


def find_stale_network(
    parameters: Sequence[str], macs: Collection[str], addresses: Collection[str]
) -> str:
    """Return how the initrd's network settings differ from the running node's, or ""."""
    nics = ",".join(read_parameter(parameters, NICS_PARAMETER))
    if not any(mac in macs for mac in nics.split(",") if mac):
        return f"the node has no NIC with a MAC address of {NICS_PARAMETER}={nics}"
    for value in read_parameter(parameters, IP_PARAMETER):
        if value != DHCP and value.partition("/")[0] not in addresses:
            return f"the node no longer has the address of {IP_PARAMETER}={value}"
    return ""


def evaluate_status(
    status: EncryptionStatus, policy: UnlockPolicy, stale_network: str
) -> Iterator[UnlockProblem]:
    """Yield the problems in a check's result. Pure."""
    working = {name for name, error in status.factors.items() if not error}
    has_tpm, has_tang = TPM in working, bool(working - {TPM}) and not stale_network
    is_met = all((has_tpm, has_tang)) if policy.unlock == "tpm2-and-tang" else has_tpm or has_tang
    for name, error in status.factors.items():
        if error:
            todo = REBIND if name == TPM else f"start it; if its keys have changed: {REBIND} --tang"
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
