"""Runs an OSD on each of this node's disks, and removes those that have been drained."""

from __future__ import annotations

import json
import logging
import shutil
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from uuid import NAMESPACE_OID, uuid5

from agent.core.errors import OperatorRequiredError
from agent.core.files import write_atomically, write_if_changed
from agent.core.process import run
from agent.core.template import render
from agent.node import ceph as node_ceph
from agent.node.disk.query import find_signatures
from agent.node.encryption import devices, keyring, luks
from agent.node.encryption.names import format_pool_label
from agent.storage.ceph.client import Ceph, CephRefusalError
from agent.storage.ceph.daemons import (
    AS_CEPH,
    DATA,
    flush_directory,
    give_to_ceph,
    restart_daemon,
    start_daemon,
    stop_daemon,
)
from agent.storage.ceph.keys import fetch_daemon_key
from agent.storage.ceph.model import Osd
from agent.storage.new_partitions import encrypt_partition
from agent.storage.partitions import PARTITIONS, locate_data

UDEV_RULES = Path("/etc/udev/rules.d/90-slipway-ceph.rules")
# This file is written last into an OSD's directory, and holds the disk's UUID.
MARKER = "slipway-uuid"
STOPPED_MARKER = "slipway-stopped"
OSD_CAPS = ["mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *"]
log = logging.getLogger(__name__)


def list_local_osds() -> dict[str, int]:
    """Return the numbers of the OSDs that this node has set up, by UUID."""
    markers = (DATA / "osd").glob(f"ceph-*/{MARKER}")
    return {each.read_text(): int(each.parent.name.removeprefix("ceph-")) for each in markers}


def derive_database_uuid(uuid: str) -> str:
    """Return the UUID of the partition with an OSD's database, if it has one on another disk."""
    return str(uuid5(NAMESPACE_OID, uuid))


def grant_access(uuids: Collection[str]) -> None:
    """Have udev give the partitions to the OSDs' account. Raises SlipwayError or OSError."""
    rules = render("agent/ceph/disks.rules", disks=[*uuids, *map(derive_database_uuid, uuids)])
    if write_if_changed(UDEV_RULES, rules, mode=0o644):
        run(["udevadm", "control", "--reload"])


def read_label(device: Path) -> Mapping[str, str]:
    """Return BlueStore's label; empty unless an OSD was completely created on the device."""
    done = run(["ceph-bluestore-tool", "show-label", "--dev", device], check=False)
    label = {} if done.status else next(iter(json.loads(done.stdout).values()))
    return label if label.get("ready") == "ready" else {}


def start_osd(ceph: Ceph, uuid: str, known: Osd | None) -> None:
    """Start a disk's OSD. A disk with data is used as it is. Raises SlipwayError or OSError."""
    partition, device = PARTITIONS / uuid, locate_data(uuid)
    if known and list_local_osds().get(uuid) == known.id:
        _link_devices(uuid, known.id)
        # Ceph refuses if an administrator has changed the key's capabilities.
        with suppress(CephRefusalError):
            _fetch_key(ceph, known.id)
        # Ceph reports a disk that is missing or has failed.
        if device.exists() and not (DATA / "osd" / f"ceph-{known.id}" / STOPPED_MARKER).exists():
            start_daemon("osd", str(known.id))
        return
    if not partition.exists():
        raise OperatorRequiredError(
            f"the disk with the partition {uuid} is missing",
            hint="Connect it, or run: slipway disk replace missing NEW",
        )
    for each in (uuid, derive_database_uuid(uuid)) if keyring.is_encrypted() else ():
        if (PARTITIONS / each).exists():
            _encrypt_partition(each, has_run=bool(known and known.has_run))
    label = read_label(device)
    # An empty OSD with the old number would claim to have the old one's data.
    if (known is None) if label else (known and known.has_run):
        reason = "belongs to no OSD of this cluster" if label else "has lost its label"
        raise _refuse_partition(uuid, reason)
    number = known.id if known else ceph.ask("osd new", uuid=uuid)["osdid"]
    _create_directory(ceph, uuid, number, is_new=not label)
    start_daemon("osd", str(number))


def _refuse_partition(uuid: str, reason: str) -> OperatorRequiredError:
    return OperatorRequiredError(
        f"the partition {(PARTITIONS / uuid).resolve()} {reason}",
        hint="To erase its disk, run: slipway disk replace DISK DISK --wipe",
    )


def _encrypt_partition(uuid: str, *, has_run: bool) -> None:
    """Create the container of a new partition. It has the partition's UUID."""
    partition = (PARTITIONS / uuid).resolve()
    with keyring.lock_keyring() as keys:
        if locate_data(uuid).exists():
            return
        if not has_run and not find_signatures([str(partition)]):
            encrypt_partition(uuid, "osd", keys)
            return
    devices.open_luks_devices()
    if not locate_data(uuid).exists():
        raise _refuse_partition(uuid, "is not encrypted with this node's key")


def take_over_containers(uuid: str, recovery_key: str) -> None:
    """Give the encrypted partitions of a former installation's OSD this node's keys."""
    for each in (uuid, derive_database_uuid(uuid)):
        if (partition := PARTITIONS / each).exists():
            with keyring.lock_keyring() as keys:
                label = format_pool_label(keys.label, f"osd-{each[:8]}")
                luks.take_over(str(partition.resolve()), recovery_key, label, keys)
            run(["udevadm", "trigger", "--settle", partition.resolve()])


def _create_directory(ceph: Ceph, uuid: str, number: int, *, is_new: bool) -> None:
    log.info("%s osd.%d", "creating" if is_new else "taking over", number)
    device, folder = locate_data(uuid), DATA / "osd" / f"ceph-{number}"
    # Ceph reuses numbers. The directory holds no data, but an old one would stop mkfs.
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    if not is_new:
        places = ("--dev", device, "--path", folder)
        run(["ceph-bluestore-tool", "prime-osd-dir", *places, "--no-mon-config"])
    (folder / "block").unlink(missing_ok=True)
    _link_devices(uuid, number)
    _fetch_key(ceph, number)
    if is_new:
        run(["ceph-osd", "--mkfs", "--id", str(number), "--osd-uuid", uuid, *AS_CEPH])
    flush_directory(folder)
    write_atomically(folder / MARKER, uuid, mode=0o644)


def _link_devices(uuid: str, number: int) -> None:
    """The disk with the database may appear only after the OSD was taken over."""
    for name, each in {"block": uuid, "block.db": derive_database_uuid(uuid)}.items():
        link, target = DATA / "osd" / f"ceph-{number}" / name, locate_data(each)
        if target.exists() and not (link.is_symlink() and link.readlink() == target):
            link.unlink(missing_ok=True)
            link.symlink_to(target)
            give_to_ceph(target.resolve())


def _fetch_key(ceph: Ceph, number: int) -> None:
    fetch_daemon_key(ceph, "osd", str(number), OSD_CAPS)


def set_stopped(number: int, *, stopped: bool) -> None:
    """Stop an OSD of this node until it is started here again, also across reboots."""
    marker = DATA / "osd" / f"ceph-{number}" / STOPPED_MARKER
    if stopped:
        write_atomically(marker, "", mode=0o644)
        stop_daemon("osd", str(number))
    else:
        marker.unlink(missing_ok=True)
        restart_daemon("osd", str(number))


def is_safe_to_destroy(ceph: Ceph, osd: Osd) -> bool:
    """Return whether all data has all of its copies on other disks."""
    try:
        found = ceph.ask("osd safe-to-destroy", ids=[str(osd.id)])
    except CephRefusalError:
        return False
    # With JSON output, the command succeeds whatever its verdict is.
    return osd.id in found["safe_to_destroy"]


def purge_osd(ceph: Ceph, osd: Osd) -> None:
    """Remove a stopped OSD from Ceph, after `is_safe_to_destroy`. Its disk is not erased."""
    log.info("removing %s", osd.name)
    ceph.ask("osd down", ids=[str(osd.id)])
    # `osd purge` is the manager's check, followed by this command of the monitors.
    ceph.ask("osd purge-actual", id=osd.id, yes_i_really_mean_it=True)


def forget_disks(uuids: Collection[str]) -> None:
    """Remove disks from this node's settings, and stop their OSDs. Their data is not touched."""
    config = node_ceph.load()
    kept = tuple(each for each in config.disks if str(each) not in uuids)
    if kept != config.disks:
        node_ceph.save(config.model_copy(update={"disks": kept}))
    for uuid, number in list_local_osds().items():
        if uuid in uuids:
            stop_daemon("osd", str(number))
            shutil.rmtree(DATA / "osd" / f"ceph-{number}")
