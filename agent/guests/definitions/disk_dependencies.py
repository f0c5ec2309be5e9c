"""Finds the guests that depend on a disk, volume or file, before it is erased or deleted.

The whole storage stack counts. A guest depends on its disk image and the backing files, on the file
system and volume that store them, and on every underlying disk.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.guest_model.images import read_backing_chain
from agent.guests.containers import query as containers_query
from agent.guests.containers.model import container_dir
from agent.guests.containers.volumes import make_volume_backend
from agent.guests.definitions import query as definitions
from agent.guests.definitions.model import definition_copy_path, format_guest_key, parse_guest_key
from agent.node import hypervisor
from agent.node.disk.block_stack import BlockStack, canonical_name
from agent.storages import registry
from agent.storages.disks import list_vm_disks


def check_unused_by_guests(place: str | Path, *, but: str = "") -> None:
    """Raise SlipwayError, naming the guests, if any guest except `but` depends on the path.

    `but` is a guest key. Raises Retry if libvirt cannot be queried.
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
    stack, wanted = BlockStack(), canonical_name(place)
    found = {
        format_guest_key(key)
        for key, disk in _disks()
        if key != but and any(wanted in stack.below(each) for each in _with_bases(disk))
    }
    return tuple(sorted(found))


def _disks() -> Iterator[tuple[str, str]]:
    """Yield the guest key and path of every guest disk known to this node."""
    storages = registry.load()
    machines = {f"vm-{one.name}": one.xml for one in hypervisor.list_domain_definitions()}
    # Pacemaker starts VMs from copies, so libvirt knows them only while they run.
    copies = {
        key: definition_copy_path(key).read_text()
        for key in definitions.read_copy_digests()
        if parse_guest_key(key)[0] == "vm"
    }
    for key, xml in (copies | machines).items():
        for disk in list_vm_disks(xml, storages):
            if path := resolve_disk_path(disk.place):
                yield key, path
    for name in containers_query.list_containers():
        record = containers_query.read_metadata(container_dir(name))
        yield f"container-{name}", make_volume_backend(record.storage).disk(name)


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
