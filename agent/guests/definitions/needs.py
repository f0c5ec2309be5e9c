"""Finds the guests that depend on a disk, volume or file, before it is erased or deleted.

The whole storage stack counts. A guest depends on its disk image and the backing files, on the file
system and volume that store them, and on every underlying disk.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.guest_model.images import backing_chain
from agent.guests.containers import look
from agent.guests.containers.model import folder_of
from agent.guests.containers.volumes import volumes_of
from agent.guests.definitions import look as definitions
from agent.guests.definitions.model import copy_of, guest, title
from agent.node import hypervisor
from agent.node.disk.stack import Stack, real_name
from agent.storages import registry
from agent.storages.disks import disks_of


def check_unneeded(place: str | Path, *, but: str = "") -> None:
    """Raise SlipwayError, naming the guests, if any guest except `but` depends on the path.

    `but` is a guest key. Raises Retry if libvirt cannot be queried.
    """
    needed = guests_on(place, but=but)
    if needed:
        raise SlipwayError(
            f"it is in use by these guests: {', '.join(needed)}",
            where=str(place),
            hint="move their disks, or remove the guests, first",
        )


def guests_on(place: str | Path, *, but: str = "") -> tuple[str, ...]:
    """Return the display names of all guests, running or not, with a disk stored on the path."""
    stack, wanted = Stack(), real_name(place)
    found = {
        title(key)
        for key, disk in _disks()
        if key != but and any(wanted in stack.below(each) for each in _with_bases(disk))
    }
    return tuple(sorted(found))


def _disks() -> Iterator[tuple[str, str]]:
    """Yield the guest key and path of every guest disk known to this node."""
    storages = registry.load()
    machines = {f"vm-{one.name}": one.xml for one in hypervisor.guests()}
    # Pacemaker starts VMs from copies, so libvirt knows them only while they run.
    copies = {
        key: copy_of(key).read_text() for key in definitions.copies() if guest(key)[0] == "vm"
    }
    for key, xml in (copies | machines).items():
        for disk in disks_of(xml, storages):
            if path := path_of(disk.place):
                yield key, path
    for name in look.names():
        record = look.record_in(folder_of(name))
        yield f"container-{name}", volumes_of(record.storage).disk(name)


def path_of(place: str) -> str:
    """Resolve a path or POOL/VOLUME to a path; empty if libvirt does not find the volume."""
    if place.startswith("/"):
        return place
    # A network disk may have any name, or none.
    pool, _, volume = place.partition("/")
    return volume and hypervisor.path_of(pool, volume)


def _with_bases(disk: str) -> Iterator[str]:
    """Yield a disk and its backing files."""
    yield disk
    if Path(disk).is_file():
        yield from (source.path for source in backing_chain(disk) if source.path)
