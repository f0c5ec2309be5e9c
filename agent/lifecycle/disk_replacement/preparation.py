"""Read the node's disks and guests, and plan a disk replacement."""

from __future__ import annotations

import secrets
from dataclasses import replace
from uuid import uuid4

from agent.core.errors import ErrorCode, SlipwayError
from agent.node import config
from agent.node.boot.esp import find_esp
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays, read_btrfs_activities, read_btrfs_member_sizes
from agent.node.disk.block_stack import canonical_name
from agent.node.disk.execute import read_device_size
from agent.node.disk.model import Action, ArrayMember, Disk, DiskArray, PartitionEntry
from agent.node.disk.plan import (
    check_btrfs_is_idle,
    check_new_disk,
    encrypt_replacement,
    find_member,
    plan_partitions,
    plan_replace,
    select_lasting_esps,
    select_partition_source_disk,
)
from agent.node.encryption.devices import Container, list_containers
from agent.node.encryption.keyring import is_encrypted
from agent.ownership.disk_dependencies import check_unused_by_guests
from agent.storage.ceph.databases import list_databases
from agent.storage.ceph.disks import is_ceph_disk
from agent.storage.drbd.state import list_mirrors_on


def prepare_replacement_plan(
    old: str, new: str, *, wipe: bool, esp_uuid: str = ""
) -> tuple[Action, ...]:
    """Read the node's disks and plan the replacement. Raises SlipwayError; changes nothing."""
    if config.is_adopted():
        raise SlipwayError(
            "this node was adopted, so Slipway knows neither its partitions nor its boot loader",
            hint="Use mdadm, zpool or btrfs, then: dpkg-reconfigure grub-pc (or grub-efi-amd64)",
            code=ErrorCode.CONFLICT,
        )
    sets = list_arrays()
    new_disk = _with_users(disk_query.read_disk(disk_query.disk_path(new)), sets)
    place = find_member(disk_query.disk_path(old), new_disk.path, sets)
    group, member = place
    peer = disk_query.read_disk(select_partition_source_disk(group, member))
    slots = _read_partitions(group, member, peer)
    check_new_disk(new_disk, peer, slots, wipe=wipe)
    check_unused_by_guests(new_disk.path)
    if group.kind == "btrfs":
        check_btrfs_is_idle(group.name, member, read_btrfs_activities(group.name))
    known = config.load().boot.esps
    esps = select_lasting_esps(place, known, {uuid for uuid in known if find_esp(uuid)})
    old_esp = disk_query.read_disk(member.disk).esp if member.disk else ""
    actions = plan_replace(place, new_disk, slots, esps, old_esp, esp_uuid or generate_esp_uuid())
    if not is_encrypted():
        return actions
    return encrypt_replacement(
        actions, _find_containers(group), str(uuid4()), new_disk.sector_bytes
    )


def _read_partitions(
    group: DiskArray, member: ArrayMember, peer: Disk
) -> tuple[PartitionEntry, ...]:
    """Copy the peer's table. In btrfs, the member can be larger or smaller than all others."""
    source = next(other.path for other in group.members if other.disk == peer.path)
    extra = 0
    if group.kind == "btrfs":
        # As a difference, the size leaves room for the header of an encrypted container.
        extra = read_btrfs_member_sizes(group.name)[member.key] - read_device_size(source)
    table = disk_query.read_partition_table(peer.path)
    number = disk_query.read_partition_number(source)
    return plan_partitions(table, number, extra // peer.sector_bytes)


def _find_containers(group: DiskArray) -> dict[str, Container]:
    """Return the container below each member that has one, by the member's path."""
    opened = {canonical_name(each.mapping): each for each in list_containers() if each.mapping}
    paths = (member.path for member in group.members if member.disk)
    return {x: opened[canonical_name(x)] for x in paths if canonical_name(x) in opened}


def _with_users(disk: Disk, sets: tuple[DiskArray, ...]) -> Disk:
    names = [group.name for group in sets for m in group.members if m.disk == disk.path]
    names += ["Ceph"] if is_ceph_disk(disk.path) or list_databases(disk.path) else []
    return replace(disk, used_by=(*disk.used_by, *names, *list_mirrors_on(disk.path)))


def generate_esp_uuid() -> str:
    """Return a random UUID for a new EFI system partition."""
    return f"{secrets.token_hex(2)}-{secrets.token_hex(2)}".upper()
