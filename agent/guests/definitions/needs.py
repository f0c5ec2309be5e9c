"""Which guests need a disk, a volume or a file: asked right before one of them is given up.

The whole stack counts: a guest needs the file of its disk and what that is based on, the file
system and the volume that it lies in, and every disk below.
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
    """Raises SlipwayError that names the guests which need the place. but: one that does not
    count, by its key. Raises Retry when libvirt cannot be asked.
    """
    needed = guests_on(place, but=but)
    if needed:
        raise SlipwayError(
            f"guests need it: {', '.join(needed)}",
            where=str(place),
            hint="move their disks, or remove the guests, first",
        )


def guests_on(place: str | Path, *, but: str = "") -> tuple[str, ...]:
    """Titles of the guests with a disk on the place, running or not."""
    stack, wanted = Stack(), real_name(place)
    found = {
        title(key)
        for key, disk in _disks()
        if key != but and any(wanted in stack.below(each) for each in _with_bases(disk))
    }
    return tuple(sorted(found))


def _disks() -> Iterator[tuple[str, str]]:
    """Every disk of a guest that this node knows, by the guest's key."""
    storages = registry.load()
    machines = {f"vm-{one.name}": one.xml for one in hypervisor.guests()}
    # Pacemaker starts machines from copies; libvirt knows them only while they run.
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
    """Where a disk is. place: its path, or POOL/VOLUME; nothing for what libvirt does not find."""
    if place.startswith("/"):
        return place
    # A disk that QEMU takes from a server may have any name, or none.
    pool, _, volume = place.partition("/")
    return volume and hypervisor.path_of(pool, volume)


def _with_bases(disk: str) -> Iterator[str]:
    """A disk, and the files that it is based on."""
    yield disk
    if Path(disk).is_file():
        yield from (source.path for source in backing_chain(disk) if source.path)
