"""Plan the commands that connect and disconnect a storage."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from xml.etree.ElementTree import Element, SubElement

from agent.core.command_plan import Command
from agent.node.storage import MOUNTS, LvmThin, StorageKind, pool_xml, xml_element, xml_text
from agent.storage import luns, states
from agent.storage.drbd.device import plan_removal
from agent.storage.images import UNITS, mount_unit_name
from agent.storage.model import (
    Drbd,
    Iscsi,
    MountedShare,
    RemoteStorage,
    SharedLvm,
    ZfsIscsi,
    needs_secret,
    secret_id,
)
from agent.storage.registry import secret_path
from agent.storage.zfs_server import ZfsServer


@dataclass(frozen=True)
class PoolState:
    """Whether a storage's libvirt pool is defined and active, and its file system is mounted.

    Attributes:
        shares_target: Another storage uses the same iSCSI target, and so its sessions.
    """

    defined: bool = False
    active: bool = False
    mounted: bool = False
    shares_target: bool = False


def plan_connect(
    name: str, storage: StorageKind, state: PoolState, server: str
) -> Iterator[Command]:
    """Yield the commands that activate a storage whose server is reachable."""
    if secret := secret_xml(name, storage):
        yield Command(("virsh", "secret-define", "/dev/stdin"), input=secret)
        value = ("--file", str(secret_path(name)))
        # libvirt wants base64.
        plain = ("--plain",) if storage.SECRET and storage.SECRET.plain else ()
        yield Command(("virsh", "secret-set-value", secret_id(name), *value, *plain))
    if isinstance(storage, SharedLvm):
        yield from luns.plan_connect_luns(name, storage, server)
    elif isinstance(storage, Drbd):
        yield from luns.plan_hide_volumes(name, storage)
    elif isinstance(storage, ZfsIscsi):
        yield from ZfsServer(name, storage).plan_connect()
    if storage.POOL:
        yield from _plan_start_pool(name, storage, state, server)
    else:
        yield states.plan_mark_connected(name, storage.kind)


def _plan_start_pool(
    name: str, storage: StorageKind, state: PoolState, server: str
) -> Iterator[Command]:
    if folder := storage.folder(name):
        yield Command(("mkdir", "-p", str(folder)))
    if isinstance(storage, MountedShare) and not state.mounted:
        if state.active:
            yield Command(("virsh", "pool-destroy", name))
            state = replace(state, active=False)
        yield storage.mount(name, secret_path(name))
    yield _plan_define_pool(name, storage, server)
    if not state.active:
        if isinstance(storage, Iscsi) and storage.username:
            yield from luns.plan_pool_login(name, storage)
        yield Command(("virsh", "pool-start", name))
    elif isinstance(storage, LvmThin) and not state.mounted:
        # libvirt has listed the empty mount point, over which the file system is mounted now.
        yield Command(("virsh", "pool-refresh", name))
    # With autostart, libvirtd would block on a server that is down, and no guest would start.
    if not isinstance(storage, RemoteStorage):
        yield Command(("virsh", "pool-autostart", name))


def _plan_define_pool(name: str, storage: StorageKind, server: str = "") -> Command:
    return Command(("virsh", "pool-define", "/dev/stdin"), input=pool_xml(name, storage, server))


def plan_withdraw_secret(name: str, storage: Iscsi) -> Iterator[Command]:
    """Yield the commands that take a CHAP secret back from libvirt. An active pool stays active."""
    yield _plan_define_pool(name, storage)
    yield Command(("virsh", "secret-undefine", secret_id(name)))


def plan_disconnect(name: str, storage: StorageKind, state: PoolState) -> Iterator[Command]:
    """Yield the commands that deactivate a storage. Its data is not changed."""
    if isinstance(storage, SharedLvm):
        yield from luns.plan_disconnect_luns(name, storage, log_out=not state.shares_target)
    elif isinstance(storage, Drbd):
        yield from plan_removal(name, storage)
    elif isinstance(storage, ZfsIscsi):
        yield from ZfsServer(name, storage).plan_disconnect()
    if not storage.POOL:
        yield states.plan_mark_disconnected(name)
    elif state.active:
        yield Command(("virsh", "pool-destroy", name))
    if state.defined:
        yield from _plan_undefine_pool(name, storage)
    if isinstance(storage, LvmThin):
        yield from _delete_mount_unit(name, is_mounted=state.mounted)
    # Such a pool mounts its file system itself, and has unmounted it.
    elif state.mounted and not (state.active and storage.POOL == "netfs"):
        yield Command(("umount", str(MOUNTS / name)))
    if secret_xml(name, storage):
        yield Command(("virsh", "secret-undefine", secret_id(name)), may_fail=True)


def _plan_undefine_pool(name: str, storage: StorageKind) -> Iterator[Command]:
    # libvirt defines only one pool for a target, so the session is this storage's.
    if isinstance(storage, Iscsi) and storage.username:
        yield from luns.plan_logout(storage)
    yield Command(("virsh", "pool-undefine", name))


def plan_forced_unmount(name: str) -> Command:
    """Detach a dead server's share. libvirt would wait, and hold the pool's lock meanwhile."""
    options = ("--force", "--lazy", "--no-canonicalize", "--internal-only")
    return Command(("umount", *options, str(MOUNTS / name)))


def _delete_mount_unit(name: str, *, is_mounted: bool) -> Iterator[Command]:
    """Delete the mount unit of a thin pool's file system, or every boot would wait for its disk.

    There is no unit if the storage's creation has failed.
    """
    unit = mount_unit_name(MOUNTS / name)
    yield Command(("systemctl", "disable", "--now", unit), may_fail=not is_mounted)
    yield states.plan_delete_files(UNITS / unit)


def secret_xml(name: str, storage: StorageKind) -> str:
    """Return the secret's XML definition; empty if libvirt needs no secret for this storage."""
    about = storage.SECRET
    if about is None or not about.usage or not needs_secret(storage):
        return ""
    secret = Element("secret", ephemeral="no", private="yes")
    secret.append(xml_element("uuid", secret_id(name)))
    secret.append(xml_element("description", f"storage {name}"))
    usage = SubElement(secret, "usage", type=about.usage)
    usage.append(xml_element(about.holder, f"slipway {name}"))
    return xml_text(secret)
