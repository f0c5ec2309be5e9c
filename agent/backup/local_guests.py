"""Finds the guests that this node backs up. In a cluster, these are the guests that it owns.

Pacemaker starts VMs from copies of their definitions, so libvirt does not know a stopped HA-managed
VM.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from xml.etree import ElementTree

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.query import run_query
from agent.cluster.paths import COPIES
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError
from agent.core.process import run
from agent.guest_model.lxc import query as containers_query
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.ownership.keys import (
    SUFFIXES,
    GuestKind,
    OwnershipClaim,
    definition_copy_path,
    make_guest_key,
    parse_claims,
    parse_guest_key,
)
from agent.ownership.owner import read_active_nodes


def list_used_names() -> dict[str, GuestKind]:
    """Return the guests whose names are in use, on this node or on another member."""
    others = set(corosync_conf.list_node_names()) - {local_node_name()}
    elsewhere = (
        parse_guest_key(key)
        for key, claim in _claims(ClusterSnapshot()).items()
        if claim.node in others
    )
    return {name: kind for kind, name in (*_list_local_guests(), *elsewhere)}


def list_owned_guests() -> dict[str, GuestKind]:
    """Return the kind of every guest that this node backs up, by name."""
    return {name: kind for kind, name in list_owned_kinds()}


def list_owned_kinds() -> list[tuple[GuestKind, str]]:
    """Return the kind and name of every guest that this node backs up. Two may share a name."""
    own, cluster = local_node_name(), ClusterSnapshot()
    nodes = {key: claim.node for key, claim in _claims(cluster).items()}
    # A claim follows only some seconds after Pacemaker has moved its guest.
    with suppress(SlipwayError):
        nodes |= read_active_nodes(nodes, cluster) if nodes else {}
    owners = {parse_guest_key(key): node for key, node in nodes.items()}
    guests = dict.fromkeys(_list_local_guests(), own) | owners
    return [guest for guest, node in guests.items() if node == own]


def _list_local_guests() -> Iterator[tuple[GuestKind, str]]:
    yield from (("vm", each.name) for each in hypervisor.list_domain_definitions())
    yield from (("container", name) for name in containers_query.list_containers())


def _claims(cluster: ClusterSnapshot) -> dict[str, OwnershipClaim]:
    """Return the owner of each guest; empty if there is no cluster or it is not running."""
    if not local_daemons.is_cluster_configured():
        return {}
    try:
        return parse_claims(cluster.texts())
    except (CommandFailed, CommandTimeout):
        return {}


def read_vm_definition(name: str) -> tuple[str, bool]:
    """Return a VM's definition, and whether libvirt knows the VM."""
    found = hypervisor.read_definition(name)
    return (
        (definition_copy_path(make_guest_key("vm", name)).read_text(), False)
        if found is None
        else (found, True)
    )


def read_stored_definition(name: str, xml: str) -> Vm:
    """Return the definition for the VM's next start, with secrets. `xml` is the fallback."""
    copy = definition_copy_path(make_guest_key("vm", name))
    # libvirt has only the running state of an HA-managed VM, with this node's CPU model.
    if copy.exists() and name not in hypervisor.list_persistent_vms():
        return Vm(copy.read_text())
    return Vm(hypervisor.read_definition(name, stored=True) or xml)


def list_vms() -> tuple[Vm, ...]:
    """Return every VM that this node knows, including those of other members."""
    copies = (path.read_text() for path in COPIES.glob(f"vm-*{SUFFIXES['vm']}"))
    return tuple(map(Vm, (*(each.xml for each in hypervisor.list_domain_definitions()), *copies)))


def read_vm_start_marker(name: str, disks: Iterable[str]) -> object:
    """Return something that changes when a stopped VM starts on any member, however briefly.

    Raises SlipwayError if Pacemaker runs the VM now, or cannot be query.
    """
    resource, operations = make_guest_key("vm", name), []
    if local_daemons.is_cluster_configured():
        for each in crm_mon.parse_resources(ElementTree.fromstring(crm_mon.read_status_xml())):
            if each.id == resource and (each.active or each.node):
                raise SlipwayError(f"{name} has started on {each.node}", hint="back it up there")
        status = ElementTree.fromstring(run_query("cibadmin", "--query", "--scope", "status"))
        history = status.iterfind(f".//lrm_resource[@id='{resource}']/lrm_rsc_op")
        operations = [each.attrib for each in history if each.get("operation") != "monitor"]
    # Pacemaker's history is needed for block devices, whose times do not change.
    times = [run(["stat", "-L", "--cached=never", "--format=%y %s", disk]).stdout for disk in disks]
    return operations, times
