"""Reads containers whose configuration is this node's copy, because Pacemaker starts them."""

from __future__ import annotations

from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import ContainerError, ErrorCode
from agent.core.process import run
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    METADATA_FILE,
    RUNTIME_DIR,
    ContainerMetadata,
    container_dir,
)
from agent.guest_model.lxc.state import INCOMPLETE, STOPPED, ContainerState
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.node import config
from agent.node.storage import Zfs
from agent.ownership.keys import definition_copy_path, make_guest_key, parse_guest_key
from agent.ownership.query import list_ha_markers
from agent.ownership.replication_records import parse_replicated_disks
from agent.storage import registry


def read_owned_container(name: str, *, managed: bool | None = None) -> ContainerState:
    """Read a container of this node, even if another node created it. Raises ContainerError.

    `managed` says whether it is HA-managed; by default, this node's files decide.
    """
    key, folder = make_guest_key("container", name), container_dir(name)
    copy, is_defined = definition_copy_path(key), (folder / CONFIG_FILE).exists()
    has_metadata = (folder / METADATA_FILE).exists()
    if managed is None:
        managed = key in list_ha_markers() or not (is_defined or has_metadata)
    if not copy.exists() or not (managed or is_defined):
        return containers.read_container(name)
    is_known = has_metadata or containers.has_record(copy if managed else folder / CONFIG_FILE)
    record = None if is_known else _describe_replica(name)
    return containers.read_container(name, copy if managed else None, record)


def _describe_replica(name: str) -> ContainerMetadata | None:
    """A container with only one disk, on ZFS, has left its metadata on its first node."""
    node, found = config.load(), {}
    for storage in (node.storage, *node.data_pools.values(), *registry.load().values()):
        if isinstance(storage, Zfs):
            dataset = ContainerVolumes(storage)[name].location
            quota = run(["zfs", "get", "-H", "-p", "-o", "value", "refquota", dataset], check=False)
            if quota.status == 0:
                size = int(quota.stdout)
                found[dataset] = ContainerMetadata(storage=storage, disk_bytes=size, template="")
    return found[_choose_dataset(name, list(found))] if found else None


def _choose_dataset(name: str, datasets: list[str]) -> str:
    """The replica of an earlier container of this name may remain on another storage."""
    if len(datasets) == 1:
        return datasets[0]
    sent = parse_replicated_disks(Cib().texts(), make_guest_key("container", name))
    if current := next((each for each in datasets if each in sent), None):
        return current
    raise ContainerError(
        f"the container {name} has a root disk on several storages: {', '.join(datasets)}",
        hint="Rename the outdated datasets with: zfs rename",
        code=ErrorCode.CONFLICT,
    )


def list_containers_with_state() -> list[tuple[str, str, str, tuple[str, ...]]]:
    """Return the name, configuration, LXC state and addresses of this node's containers, by name.

    LXC is queried at most once. It knows an HA-managed container on shared storage only while that
    runs.
    """
    found = {name: containers.read_configuration(name) for name in containers.list_containers()}
    mounted = {path.stem for path in RUNTIME_DIR.glob("*.disks")} - found.keys()
    marked = {parse_guest_key(x)[1] for x in list_ha_markers() if x.startswith("container-")}
    for name in marked | mounted:
        copy = definition_copy_path(make_guest_key("container", name))
        if containers.has_record(copy) or (name in found and copy.exists()):
            found[name] = copy.read_text()
    states = containers.list_states_and_addresses() if found else {}
    return [
        (name, text, *states.get(name, (STOPPED if text else INCOMPLETE, ())))
        for name, text in sorted(found.items())
    ]
