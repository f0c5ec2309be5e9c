"""Finds the guests that depend on a disk, volume or file, before it is erased or deleted.

The whole storage stack counts. A guest depends on its disk image and the backing files, on the file
system and volume that store them, and on every underlying disk.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache, cached_property
from pathlib import Path

from agent.cluster.paths import COPIES
from agent.core.errors import SlipwayError
from agent.guest_model.disk_locations import is_storage_used_by_vm
from agent.guest_model.images import read_backing_chain
from agent.guest_model.lxc import query as containers_query
from agent.guest_model.lxc.model import ContainerDisk
from agent.guest_model.lxc.record import parse_metadata
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guest_model.vm import DRIVES, Vm
from agent.guest_model.volume_record import list_recorded_sources, read_volume_record
from agent.node import hypervisor
from agent.node.disk.block_stack import BlockStack, canonical_name
from agent.ownership import query as definitions
from agent.ownership.keys import SUFFIXES, definition_copy_path, format_guest_key, parse_guest_key
from agent.ownership.vm_search import may_lead_to_other_files, read_vms, search_vms
from agent.storage.model import Storage
from agent.storage.mounts import get_mount_name
from agent.storage.reachability import is_dead_share, make_no_server_error
from agent.storage.sources import DeviceSource, is_stored_on
from agent.storage.users import StorageUsers


def check_unused_by_guests(place: str | Path, *, but: str = "") -> None:
    """Raise SlipwayError, naming the guests, if any guest except `but` depends on the path.

    `but` is a guest key. Raises TransientError if libvirt cannot be queried.
    """
    needed = list_dependent_guests(place, but=but)
    if needed:
        raise SlipwayError(
            f"it is in use by these guests: {', '.join(needed)}",
            where=str(place),
            hint="move their disks, or remove the guests, first",
        )


def list_dependent_guests(place: str | Path, *, but: str = "") -> tuple[str, ...]:
    """Return the display names of all guests, running or not, with a disk stored on the path."""
    source = DeviceSource(str(place))
    return DiskUsers(source).list_users(source, but=but)


class DiskUsers:
    """What each guest depends on. It is read once, so one instance is a snapshot in time."""

    def __init__(self, *expected: DeviceSource) -> None:
        """expected: the sources that the caller will ask about, which is faster for files."""
        self._is_dead, self._expected = cache(is_dead_share), expected

    def list_users(self, source: DeviceSource, *, but: str = "") -> tuple[str, ...]:
        """Return the display names of the guests that depend on a path or a disk on a server."""
        if source.protocol:
            users = self._find_on_server(source)
        elif self._is_dead(share := get_mount_name(source.path)):
            raise make_no_server_error(share)
        elif (path := canonical_name(source.path)) in self._files:
            users = self._on_files.get(path, set())
        else:
            users = self._on_node.get(path, set())
        return tuple(sorted(map(format_guest_key, users - {but})))

    def _find_on_server(self, source: DeviceSource) -> set[str]:
        if source not in self._expected:
            return self._on_servers.get((source.protocol, source.name), set())
        return _map_servers(read_vms(source.name)).get((source.protocol, source.name), set())

    @cached_property
    def _on_servers(self) -> dict[tuple[str, str], set[str]]:
        return _map_servers(read_vms())

    @cached_property
    def _on_node(self) -> dict[str, set[str]]:
        return self._map_places(read_vms(), BlockStack().below)

    @cached_property
    def _files(self) -> set[str]:
        paths = (x.path for x in self._expected if x.path and not self._is_unreachable(x.path))
        return {canonical_name(path) for path in paths if Path(path).is_file()}

    @cached_property
    def _on_files(self) -> dict[str, set[str]]:
        """A disk depends on a file only if it is that file, or is based on it."""
        names = [os.fsencode(Path(path).name) for path in self._files]

        def may_use(xml: bytes) -> bool:
            is_named = any(name in xml for name in names)
            return is_named or may_lead_to_other_files(xml, self._is_unreachable)

        vms = ((key, Vm(xml)) for key, xml in search_vms(may_use))
        return self._map_places(vms, lambda path: [canonical_name(path)])

    def _is_unreachable(self, path: str) -> bool:
        return self._is_dead(get_mount_name(path))

    def _map_places(
        self, vms: Iterable[tuple[str, Vm]], list_below: Callable[[str], Iterable[str]]
    ) -> dict[str, set[str]]:
        users = defaultdict(set)
        for key, disk, is_raw in _disks(vms):
            if self._is_dead(share := get_mount_name(disk)):
                if is_raw:
                    continue
                hint = f"An image of {format_guest_key(key)} there may be based on other disks."
                raise make_no_server_error(share, hint)
            for place in (below for each in _with_bases(disk) for below in list_below(each)):
                users[place].add(key)
        return users


def _map_servers(vms: Iterable[tuple[str, Vm]]) -> dict[tuple[str, str], set[str]]:
    users = defaultdict(set)
    for key, vm in vms:
        for source in _list_sources(vm):
            users[source.protocol, source.name].add(key)
    return users


def list_vm_sources(mentioning: str = "") -> list[DeviceSource]:
    """Return the sources that the VMs of all members name, whether this node has them or not."""
    return [source for _, vm in read_vms(mentioning) for source in _list_sources(vm)]


def list_vms_on_storage(name: str, storage: Storage) -> list[str]:
    """Return the VMs of all members that have a disk on a configured storage."""
    return sorted(
        {
            parse_guest_key(key)[1]
            for key, vm in read_vms()
            if any(is_stored_on(name, storage, source) for source in _list_sources(vm))
        }
    )


def _list_sources(vm: Vm) -> list[DeviceSource]:
    sources = [part.source for part in vm.parts_of(*DRIVES) if part.source]
    # One VM's damaged record must not block the changes of all others.
    with suppress(SlipwayError):
        sources += list_recorded_sources(vm)
        record = read_volume_record(vm)
        sources += [link.base for link in record.links if link.disk in sources]
        sources += [medium for snapshot in record.snapshots for medium in snapshot.media]
    return sources


def _disks(vms: Iterable[tuple[str, Vm]]) -> Iterator[tuple[str, str, bool]]:
    """Yield the guest key and path of these VMs' and all containers' disks, and if each is raw."""
    for key, source in {(key, x) for key, vm in vms for x in _list_sources(vm)}:
        if path := resolve_disk_path(str(source)):
            yield key, path, source.format == "raw"
    for name, each in list_container_disks():
        volume = ContainerVolumes(each.storage)[each.name_for(name)]
        yield f"container-{name}", volume.location, True


def list_container_disks() -> Iterator[tuple[str, ContainerDisk]]:
    """Yield the disks of this node's containers. An HA-managed one's copy may name more."""
    for name in containers_query.list_containers():
        own = containers_query.find_metadata(name, containers_query.read_configuration(name))
        yield from ((name, disk) for disk in own.disks)
    for key in definitions.list_ha_markers():
        (kind, name), copy = parse_guest_key(key), definition_copy_path(key)
        if kind == "container" and copy.exists() and (record := parse_metadata(copy.read_text())):
            yield from ((name, disk) for disk in record.disks)


def list_foreign_container_disks() -> Iterator[tuple[str, ContainerDisk]]:
    """Yield the shared disks of other members' containers. Their copies may be outdated."""
    own = set(containers_query.list_containers())
    for copy in sorted(COPIES.glob(f"container-*{SUFFIXES['container']}")):
        name = parse_guest_key(copy.stem)[1]
        # One container's damaged or deleted copy must not hide the disks of all others.
        with suppress(SlipwayError, FileNotFoundError):
            if name not in own and (record := parse_metadata(copy.read_text())):
                yield from ((name, disk) for disk in record.disks if disk.is_shared)


def list_containers_on_storage(name: str, storage: Storage) -> list[str]:
    """Return this node's containers with a disk on a configured storage, even an inactive one."""
    wanted = containers_query.describe_storage(name, storage)
    return sorted({owner for owner, disk in list_container_disks() if disk.storage == wanted})


def resolve_disk_path(place: str) -> str:
    """Resolve a path or POOL/VOLUME to a path; empty if libvirt does not find the volume."""
    if place.startswith("/"):
        return place
    # A network disk may have any name, or none.
    pool, _, volume = place.partition("/")
    return volume and hypervisor.find_volume_path(pool, volume)


def _with_bases(disk: str) -> Iterator[str]:
    """Yield a disk and its backing files."""
    yield disk
    if Path(disk).is_file():
        yield from (source.path for source in read_backing_chain(disk) if source.path)


USERS = StorageUsers(
    check_unused_by_guests, list_vms_on_storage, list_containers_on_storage, is_storage_used_by_vm
)
