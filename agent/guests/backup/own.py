"""The guests that a node backs up: in a cluster those that belong to it, whoever knows them.

Pacemaker starts machines from copies of their definitions, so libvirt has none of those that are
off; and a container that has come from another node has left its record there.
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
    """Every guest whose name is taken here: those that this node has, and the other members'."""
    made = configuration.read()
    others = {node.name for node in made.nodes} - {own_name()} if made else set()
    elsewhere = (guest(key) for key, claim in _claims().items() if claim.node in others)
    return _here() | {name: kind for kind, name in elsewhere}


def own() -> dict[str, Kind]:
    """Every guest that this node backs up."""
    name = own_name()
    claimed = _claims()
    elsewhere = {guest(key)[1] for key, claim in claimed.items() if claim.node != name}
    mine = (guest(key) for key, claim in claimed.items() if claim.node == name)
    here = {each: kind for each, kind in _here().items() if each not in elsewhere}
    return here | {each: kind for kind, each in mine}


def _here() -> dict[str, Kind]:
    machines: dict[str, Kind] = {each.name: "vm" for each in hypervisor.guests()}
    return machines | {name: "container" for name in look.names()}


def _claims() -> dict[str, Claim]:
    """Whose guests are; nothing without a cluster, or while it does not run."""
    if not local.configured():
        return {}
    try:
        return claims(Cib().texts())
    except (CommandFailed, CommandTimeout):
        return {}


def definition(name: str) -> tuple[str, bool]:
    """The definition of a machine, and whether libvirt knows it."""
    found = hypervisor.read_definition(name)
    return (copy_of(key("vm", name)).read_text(), False) if found is None else (found, True)


def read_stored(name: str, xml: str) -> Vm:
    """Return the definition of the VM's next start, with secrets. xml: from `definition`."""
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

    Raises SlipwayError if Pacemaker runs the VM now, or cannot be asked.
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
    """A container of this node, wherever it was made. Raises ContainerError."""
    if (folder_of(name) / RECORD).exists():
        return look.see(name)
    copy, storage = copy_of(key("container", name)), config.load().storage
    if not copy.exists() or not isinstance(storage, Zfs):
        return look.see(name)
    asked = ["zfs", "get", "-H", "-p", "-o", "value", "refquota", volumes_of(storage).disk(name)]
    record = Record(storage=storage, disk_bytes=int(run(asked).stdout), template="")
    # LXC knows it only while it runs, and a backup is made either way.
    return Seen(name, record, copy.read_text(), state="")
