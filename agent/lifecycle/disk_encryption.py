"""The operations of `slipway encryption`."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from pydantic import ValidationError

from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.core.caller import Role
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, Secret, operation
from agent.core.process import run
from agent.core.progress import report_output
from agent.node import config
from agent.node.boot.operations import sync_esps
from agent.node.disk.arrays import list_zfs_pools
from agent.node.encryption import devices, keyring, network, rotation, status
from agent.node.encryption.keyring import Keyring
from agent.node.encryption.model import EncryptionStatus
from agent.node.encryption.policy import TangServer, UnlockMode, UnlockPolicy, check_tang_is_outside
from agent.node.encryption.recovery import RecoveryCertificate, check_recovery_key

ZFS_MODULE = Path("/sys/module/zfs")


class RebindRequest(Request):
    """The new mode and Tang servers. Each defaults to the current one."""

    unlock: UnlockMode | None = None
    tang: tuple[TangServer, ...] = ()


class RotateRequest(Request):
    """The new recovery key, and a certificate that replaces the stored one.

    Without a key, the node generates one, which it reveals only to the certificate's owner.
    """

    recovery_key: Secret | None = None
    certificate: RecoveryCertificate | None = None


# Viewers may not call this query, because it occupies the TPM and the Tang servers.
@operation("encryption.status", role=Role.ADMINISTRATOR, changes=False)
def read_encryption_status(_request: Request) -> EncryptionStatus:
    """Check whether the node could unlock its disks at the next boot."""
    return status.check_encryption()


@operation("encryption.open", role=Role.ADMINISTRATOR, changes=True)
def open_containers(_request: Request) -> None:
    """Open the node's containers that are still locked."""
    opened, failures = devices.open_luks_devices()
    for pool in list_zfs_pools({}) if opened and ZFS_MODULE.exists() else ():
        for member in pool.members:
            # ZFS brings a reconnected partition online, but not a device-mapper device.
            if member.path in opened and not member.good:
                run(["zpool", "online", pool.name, member.key])
    if failures:
        raise SlipwayError(
            "; ".join(f"{device} stays locked: {why}" for device, why in failures.items()),
            hint="A disk that was unplugged while in use needs a reboot. Remove a disk that has "
            "been replaced.",
        )


@operation("encryption.rebind", role=Role.ADMINISTRATOR, changes=True)
def rebind(request: RebindRequest) -> EncryptionStatus:
    """Seal a new node key for the current or a new policy."""
    return _change_keys(lambda keys: keys.rebind(_choose_policy(keys.policy, request)))


@operation("encryption.rotate", role=Role.ADMINISTRATOR, changes=True)
def rotate(request: RotateRequest) -> EncryptionStatus:
    """Replace the node key and the recovery key."""

    def change(keys: Keyring) -> Keyring:
        certificate = request.certificate or keys.certificate
        if request.recovery_key is not None:
            check_recovery_key(request.recovery_key.get_secret_value())
        elif not certificate or keys.policy.unlock == "passphrase":
            raise SlipwayError("this node needs a new recovery key", code=ErrorCode.INVALID)
        return keys.replace_recovery_key(request.recovery_key, certificate).rebind(keys.policy)

    return _change_keys(change)


def _choose_policy(old: UnlockPolicy, request: RebindRequest) -> UnlockPolicy:
    unlock = request.unlock or old.unlock
    try:
        policy = UnlockPolicy(unlock=unlock, tang=request.tang or old.tang * ("tang" in unlock))
    except ValidationError as error:
        raise SlipwayError(error.errors()[0]["msg"], code=ErrorCode.INVALID) from None
    if policy.tang:
        cluster = read_corosync_conf()
        members = {each for node in (cluster.nodes if cluster else ()) for each in node.addresses}
        check_tang_is_outside(policy, members | network.read_own_addresses()[1], "--tang")
    for server in policy.tang:
        if not network.is_reachable_at_boot(config.load(config.PATH), server):
            raise SlipwayError(
                f"the node could not reach the Tang server {server.url} at boot",
                hint=network.ROUTE_HINT,
                code=ErrorCode.INVALID,
            )
    return policy


def _change_keys(change: Callable[[Keyring], Keyring]) -> EncryptionStatus:
    with keyring.lock_keyring() as old:
        found = devices.list_node_containers(old)
        if not any(each.label == old.label and each.mapping for each in found):
            raise SlipwayError("no container of the root file system was found")
        report_output("sealing a new key")
        new = change(old)
        with uninterruptible():
            rotation.replace_keys(found, new, lambda: new.certificate and sync_esps(Request()))
            status.BOOT_NOTE.unlink(missing_ok=True)
    return status.check_encryption()
