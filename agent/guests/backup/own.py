"""Finds the guests that this node backs up. In a cluster, these are the guests that it owns.

Pacemaker starts VMs from copies of their definitions, so libvirt does not know a stopped HA-managed
VM. A container that came from another node has left its metadata there.
"""

from __future__ import annotations

from collections.abc import Iterable
from xml.etree import ElementTree

from agent.cluster import local
from agent.cluster.names import own_name
from agent.cluster.network.csync2 import COPIES
from agent.cluster.pacemaker import configuration, monitor
from agent.cluster.pacemaker.ask import ask
from agent.cluster.pacemaker.cib import Cib
from agent.core.command import run
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError
from agent.guest_model.vm import Vm
from agent.guests.containers import look
from agent.guests.containers.model import Record, folder_of
from agent.guests.containers.plan import RECORD, Seen
from agent.guests.containers.volumes import volumes_of
from agent.guests.definitions.model import SUFFIXES, Claim, Kind, claims, copy_of, guest, key
from agent.node import config, hypervisor
from agent.node.storage import Zfs


def taken() -> dict[str, Kind]:
    """Return the guests whose names are in use, on this node or on another member."""
    cluster = configuration.read()
    others = {node.name for node in cluster.nodes} - {own_name()} if cluster else set()
    elsewhere = (guest(key) for key, claim in _claims().items() if claim.node in others)
    return _list_local_guests() | {name: kind for kind, name in elsewhere}


def own() -> dict[str, Kind]:
    """Return the kind of every guest that this node backs up, by name."""
    name = own_name()
    claimed = _claims()
    elsewhere = {guest(key)[1] for key, claim in claimed.items() if claim.node != name}
    mine = (guest(key) for key, claim in claimed.items() if claim.node == name)
    here = {each: kind for each, kind in _list_local_guests().items() if each not in elsewhere}
    return here | {each: kind for kind, each in mine}


def _list_local_guests() -> dict[str, Kind]:
    machines: dict[str, Kind] = {each.name: "vm" for each in hypervisor.guests()}
    return machines | {name: "container" for name in look.names()}


def _claims() -> dict[str, Claim]:
    """Return the owner of each guest; empty if there is no cluster or it is not running."""
    if not local.configured():
        return {}
    try:
        return claims(Cib().texts())
    except (CommandFailed, CommandTimeout):
        return {}


def definition(name: str) -> tuple[str, bool]:
    """Return a VM's definition, and whether libvirt knows the VM."""
    found = hypervisor.read_definition(name)
    return (copy_of(key("vm", name)).read_text(), False) if found is None else (found, True)


def read_stored(name: str, xml: str) -> Vm:
    """Return the definition for the VM's next start, with secrets. `xml` is the fallback."""
    copy = copy_of(key("vm", name))
    # libvirt has only the running state of an HA-managed VM, with this node's CPU model.
    if copy.exists() and name not in hypervisor.persistent():
        return Vm(copy.read_text())
    return Vm(hypervisor.read_definition(name, stored=True) or xml)


def list_vms() -> tuple[Vm, ...]:
    """Return every VM that this node knows, including those of other members."""
    copies = (path.read_text() for path in COPIES.glob(f"vm-*{SUFFIXES['vm']}"))
    return tuple(map(Vm, (*(each.xml for each in hypervisor.guests()), *copies)))


def read_activity(name: str, disks: Iterable[str]) -> object:
    """Return something that changes when a stopped VM starts on any member, however briefly.

    Raises SlipwayError if Pacemaker runs the VM now, or cannot be query.
    """
    resource, operations = key("vm", name), []
    if local.configured():
        for each in monitor.resources(ElementTree.fromstring(monitor.query())):
            if each.id == resource and (each.active or each.node):
                raise SlipwayError(f"{name} has started on {each.node}", hint="back it up there")
        status = ElementTree.fromstring(ask("cibadmin", "--query", "--scope", "status"))
        history = status.iterfind(f".//lrm_resource[@id='{resource}']/lrm_rsc_op")
        operations = [each.attrib for each in history if each.get("operation") != "monitor"]
    # Pacemaker's history is needed for block devices, whose times do not change.
    times = [run(["stat", "-L", "--cached=never", "--format=%y %s", disk]).stdout for disk in disks]
    return operations, times


def container(name: str) -> Seen:
    """Read a container of this node, even if another node created it. Raises ContainerError."""
    if (folder_of(name) / RECORD).exists():
        return look.see(name)
    copy, storage = copy_of(key("container", name)), config.load().storage
    if not copy.exists() or not isinstance(storage, Zfs):
        return look.see(name)
    query = ["zfs", "get", "-H", "-p", "-o", "value", "refquota", volumes_of(storage).disk(name)]
    record = Record(storage=storage, disk_bytes=int(run(query).stdout), template="")
    # LXC knows this container only while it runs. The backup does not depend on its state.
    return Seen(name, record, copy.read_text(), state="")
