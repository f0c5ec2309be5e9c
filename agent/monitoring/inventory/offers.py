"""The query from which the web UI fills its forms for guests, and proposes a node and a storage."""

from __future__ import annotations

from contextlib import suppress

from agent.access.scopes import SHARED
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.host import read_ram_bytes
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.guest_model.lxc.query import describe_storage, list_bridges
from agent.guests.images import store
from agent.guests.placement.operations import GuestNeeds, measure_room
from agent.guests.templates.store import TemplateStore
from agent.guests.vm.capabilities import read_capabilities
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from agent.storage import registry
from agent.storage.model import Iscsi, RemoteStorage
from agent.storage.usage import storage_usage


class StorageOffer(LenientModel):
    """An active storage, and whether it can hold new disks of each kind of guest, and files."""

    name: str
    shared: bool
    free_bytes: int
    vm: bool
    container: bool
    files: bool


class NodeOffer(LenientModel):
    """What a node offers.

    Attributes:
        available: It is neither in maintenance nor shutting down.
        free_memory_bytes: See agent.guests.placement.operations.NodeRoom.
        cloud_images, isos: Each is STORAGE:NAME.
        templates: The names of its container templates.
        repositories: The names of the backup repositories.
        memory_bytes: All of its RAM.
    """

    node: str
    available: bool
    kvm: bool
    free_memory_bytes: int
    storages: tuple[StorageOffer, ...]
    bridges: tuple[str, ...]
    cloud_images: tuple[str, ...]
    isos: tuple[str, ...]
    templates: tuple[str, ...]
    repositories: tuple[str, ...] = ()
    memory_bytes: int = 0


@operation("guest.offer", role=Role.VIEWER, changes=False, scope=SHARED)
def read_offer(_request: Request, cluster: ClusterSnapshot) -> NodeOffer:
    """Return what this node offers a new or changed guest."""
    images = store.list_images()
    return NodeOffer(
        node=local_node_name(),
        available=_is_available(cluster),
        kvm=read_capabilities().kind == "kvm",
        memory_bytes=read_ram_bytes(),
        free_memory_bytes=measure_room(GuestNeeds()).free_memory_bytes,
        storages=_list_storages(),
        bridges=tuple(list_bridges()),
        cloud_images=tuple(str(each) for each in images if each.kind == "cloud"),
        isos=tuple(str(each) for each in images if each.kind == "iso"),
        templates=tuple(each.name for each in TemplateStore().entries()),
        repositories=tuple(sorted(read_section(REPOSITORIES).keys())),
    )


def _is_available(cluster: ClusterSnapshot) -> bool:
    if not local_daemons.is_cluster_configured():
        return True
    with suppress(SlipwayError):
        return local_node_name() not in parse_unavailable_nodes(cluster.texts())
    return False


def _list_storages() -> tuple[StorageOffer, ...]:
    configured, folders = registry.load(), store.read_storage_folders()
    return tuple(
        StorageOffer(
            name=each.name,
            shared=isinstance(storage := configured.get(each.name), RemoteStorage),
            free_bytes=max(0, each.capacity_bytes - each.used_bytes),
            vm=not isinstance(storage, Iscsi),
            container=storage is None or describe_storage(each.name, storage) is not None,
            files=each.name in folders,
        )
        for each in storage_usage()
        if each.in_use
    )
