"""Queries and storage pool operations through libvirt. Only this package connects to it."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal, TypeVar
from xml.etree import ElementTree

from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.operation import call_after_operation
from agent.node.storage import MOUNTS, Directory, GuestStorage, pool_xml

T = TypeVar("T")

# libvirt keeps a file here for each running VM, and replaces it when the VM changes.
RUNNING_VMS = Path("/run/libvirt/qemu")
SAVED_VMS = Path("/var/lib/libvirt/qemu/save")
POOL_DEFINITIONS = Path("/etc/libvirt/storage")
SYSTEM_URI = "qemu:///system"
VIRSH = ("virsh", "--connect", SYSTEM_URI)
QEMU_USER = "libvirt-qemu"
# The beginning of a command that runs with the rights of QEMU.
AS_QEMU_USER = ("setpriv", "--reuid", QEMU_USER, "--regid", QEMU_USER, "--init-groups")
# While this file exists, slipway-resume.service starts the autostart guests, in their order.
ORDERED_START = Path("/run/slipway/ordered-start")
SAVED_MEMORY = "its memory is saved"
# virsh takes such a name for the ID or the UUID of another VM. `start` and `domid` accept no ID.
AMBIGUOUS_VM_NAME = re.compile(r"\s*\+?[0-9]+|[0-9a-fA-F\s-]{36}")
NO_VM = "00000000-0000-0000-0000-000000000000"
# With these, `virsh undefine` keeps a VM's UEFI variables and TPM state.
KEEP_FIRMWARE = ("--keep-nvram", "--keep-tpm")
# With these, it also accepts every VM.
UNDEFINE_OPTIONS = (
    *("--managed-save", "--snapshots-metadata", "--checkpoints-metadata"),
    *KEEP_FIRMWARE,
)
# The running operation's connections, by process and URI. A fork must neither use nor close them.
_shared: ContextVar[Mapping[tuple[int, str], Any]] = ContextVar("libvirt")


def verify_hypervisor(uri: str) -> None:
    """Verify that the hypervisor behind libvirt reports its version. Raises TransientError."""
    with connect(uri) as connection:
        connection.getVersion()


def list_pool_problems(name: str, uri: str = SYSTEM_URI) -> tuple[str, ...]:
    """Return the reasons why the pool is not active with autostart. Raises TransientError."""
    with connect(uri) as connection:
        pool = _find(connection, name)
        if pool is None:
            return (f"the pool {name} is not defined",)
        missing = []
        if not pool.isActive():
            missing.append(f"the pool {name} is not active")
        if not pool.autostart():
            missing.append(f"the pool {name} does not start with the node")
        return tuple(missing)


def read_pool_states(uri: str = SYSTEM_URI) -> dict[str, bool]:
    """Return whether each defined pool is active, by name. Raises TransientError."""
    with connect(uri) as connection:
        return {pool.name(): bool(pool.isActive()) for pool in connection.listAllStoragePools()}


@dataclass(frozen=True)
class Volume:
    """A volume of a pool. `size` is in bytes; `format` is "qcow2", "raw", or empty if unknown."""

    pool: str
    name: str
    size: int
    format: str


def list_volumes(uri: str = SYSTEM_URI) -> tuple[str, ...]:
    """Return POOL/NAME for every volume in the active pools. Raises TransientError."""
    with connect(uri) as connection:
        _refresh_local_pools(connection)
        pools = [pool for pool in connection.listAllStoragePools() if pool.isActive()]
        return tuple(f"{pool.name()}/{name}" for pool in pools for name in pool.listVolumes())


def _refresh_local_pools(connection: Any) -> None:
    """libvirt caches volumes, so it does not know those that replication has created.

    Pools on servers are left alone: a refresh would wait for a server that is down.
    """
    import libvirt

    for pool in connection.listAllStoragePools(libvirt.VIR_CONNECT_LIST_STORAGE_POOLS_ACTIVE):
        xml = ElementTree.fromstring(pool.XMLDesc(0))
        mounted = Path(xml.findtext("target/path", "")).is_relative_to(MOUNTS)
        if xml.get("type") in ("zfs", "dir") and not mounted:
            # libvirt refuses while it creates a volume in the pool.
            with suppress(libvirt.libvirtError):
                pool.refresh(0)


def find_volume(place: Path | tuple[str, str], uri: str = SYSTEM_URI) -> Volume | None:
    """Look up a volume by its path, or by pool and name; None if it is missing.

    Raises TransientError.
    """
    import libvirt

    with connect(uri) as connection:
        _refresh_local_pools(connection)
        try:
            if isinstance(place, Path):
                found = connection.storageVolLookupByPath(str(place))
                pool = found.storagePoolLookupByVolume()
            else:
                pool = connection.storagePoolLookupByName(place[0])
                found = pool.storageVolLookupByName(place[1])
        except libvirt.libvirtError:
            return None
        form = ElementTree.fromstring(found.XMLDesc(0)).find("target/format")
        kind = "" if form is None else form.get("type", "")
        return Volume(pool.name(), found.name(), found.info()[1], kind)


def find_volume_path(pool: str, volume: str, uri: str = SYSTEM_URI) -> str:
    """Return the path of a volume; empty if it does not exist. Raises TransientError."""
    import libvirt

    with connect(uri) as connection:
        try:
            found = connection.storagePoolLookupByName(pool).storageVolLookupByName(volume)
        except libvirt.libvirtError:
            return ""
        return str(found.path())


@dataclass(frozen=True)
class DomainDefinition:
    """A VM with its XML definition. `autostart` is true if it starts when the node boots."""

    name: str
    active: bool
    autostart: bool
    xml: str


def list_domain_definitions(
    uri: str = SYSTEM_URI, *, skipped: Collection[str] = ()
) -> tuple[DomainDefinition, ...]:
    """Return the defined or running VMs, except those with these names. Raises TransientError."""
    with connect(uri) as connection:
        return tuple(
            DomainDefinition(
                one.name(), bool(one.isActive()), _starts_with_node(one), one.XMLDesc(0)
            )
            for one in connection.listAllDomains()
            if one.name() not in skipped
        )


def read_definition(name: str, uri: str = SYSTEM_URI, *, stored: bool = False) -> str | None:
    """Return one VM's current definition, or the stored one with its secrets; None if libvirt does
    not know the VM. Raises TransientError.
    """
    import libvirt

    flags = libvirt.VIR_DOMAIN_XML_INACTIVE | libvirt.VIR_DOMAIN_XML_SECURE if stored else 0
    return _query_vm(name, lambda domain: str(domain.XMLDesc(flags)), uri)


def read_vm_status(name: str) -> VmStatus | None:
    """Return one VM's state; None if libvirt does not know the VM. Raises TransientError."""
    return _query_vm(name, _describe_domain)


def is_active(name: str) -> bool:
    """Return whether a VM is running or paused. Raises TransientError."""
    return bool(_query_vm(name, lambda domain: domain.isActive()))


def is_persistent(name: str) -> bool:
    """Return whether libvirt keeps a VM when it is stopped. Raises TransientError."""
    return bool(_query_vm(name, lambda domain: domain.isPersistent()))


def _query_vm(name: str, query: Callable[[Any], T], uri: str = SYSTEM_URI) -> T | None:
    import libvirt

    with connect(uri) as connection:
        try:
            return query(connection.lookupByName(name))
        except libvirt.libvirtError as error:
            if error.get_error_code() == libvirt.VIR_ERR_NO_DOMAIN:
                return None
            raise


def choose_vm_identifier(name: str, uuid: str) -> str:
    """Return a VM's name for virsh, or its UUID if the name is ambiguous. Pure.

    Without a UUID, an ambiguous name gives an identifier that matches no VM.
    """
    return (uuid or NO_VM) if AMBIGUOUS_VM_NAME.fullmatch(name) else name


def identify_vm(name: str, uri: str = SYSTEM_URI) -> str:
    """Like `choose_vm_identifier`, with the UUID that libvirt has now. Raises TransientError."""
    xml = read_definition(name, uri) if AMBIGUOUS_VM_NAME.fullmatch(name) else None
    uuid = ElementTree.fromstring(xml).findtext("uuid", "") if xml else ""
    return choose_vm_identifier(name, uuid)


def make_vm_argv(verb: str, name: str, *options: str) -> tuple[str, ...]:
    """Return the command line of a virsh command for a VM of this node. Raises TransientError."""
    return *VIRSH, verb, "--domain", identify_vm(name), *options


def list_active_vms(uri: str = SYSTEM_URI) -> dict[str, bool]:
    """Return the active VMs by name: True if running, False if paused. Raises TransientError."""
    import libvirt

    on, running = libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE, libvirt.VIR_CONNECT_LIST_DOMAINS_RUNNING
    with connect(uri) as connection:
        run = {domain.name() for domain in connection.listAllDomains(running)}
        return {domain.name(): domain.name() in run for domain in connection.listAllDomains(on)}


def read_vm_statistics(names: Collection[str], uri: str = SYSTEM_URI) -> dict[str, dict[str, Any]]:
    """Return libvirt's statistics of those VMs that are active, by name. Raises TransientError.

    A VM that is busy with another job has only the values for which QEMU need not be asked.
    """
    import libvirt

    groups = libvirt.VIR_DOMAIN_STATS_BALLOON | libvirt.VIR_DOMAIN_STATS_VCPU
    groups |= libvirt.VIR_DOMAIN_STATS_INTERFACE | libvirt.VIR_DOMAIN_STATS_BLOCK
    flags = libvirt.VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT
    with connect(uri) as connection:
        active = connection.listAllDomains(libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE)
        domains = [domain for domain in active if domain.name() in names]
        found = connection.domainListGetStats(domains, groups, flags) if domains else ()
        return {domain.name(): values for domain, values in found}


def list_active_networks(uri: str = SYSTEM_URI) -> frozenset[str]:
    """Return the names of libvirt's active networks. Raises TransientError."""
    with connect(uri) as connection:
        return frozenset(connection.listNetworks())


def list_persistent_vms(uri: str = SYSTEM_URI) -> frozenset[str]:
    """Return the names of the VMs that libvirt keeps when they are stopped.

    Raises TransientError.
    """
    import libvirt

    kept = libvirt.VIR_CONNECT_LIST_DOMAINS_PERSISTENT
    with connect(uri) as connection:
        return frozenset(domain.name() for domain in connection.listAllDomains(kept))


@dataclass(frozen=True)
class VmStatus:
    """The current state and size of a VM. `autostart` is true if it starts when the node boots."""

    name: str
    state: Literal["running", "paused", "stopped", "other"]
    cores: int
    memory_kib: int
    autostart: bool


def list_vms(uri: str = SYSTEM_URI) -> tuple[VmStatus, ...]:
    """Return the state of every defined or running VM. Raises TransientError."""
    with connect(uri) as connection:
        return tuple(map(_describe_domain, connection.listAllDomains()))


def _describe_domain(domain: Any) -> VmStatus:
    import libvirt

    words: dict[int, Literal["running", "paused", "stopped"]] = {
        libvirt.VIR_DOMAIN_RUNNING: "running",
        libvirt.VIR_DOMAIN_BLOCKED: "running",
        libvirt.VIR_DOMAIN_SHUTDOWN: "running",
        libvirt.VIR_DOMAIN_PAUSED: "paused",
        libvirt.VIR_DOMAIN_PMSUSPENDED: "paused",
        libvirt.VIR_DOMAIN_SHUTOFF: "stopped",
    }
    state, most_kib, _kib, cores, _time = domain.info()
    return VmStatus(
        name=domain.name(),
        state=words.get(state, "other"),
        cores=cores,
        memory_kib=most_kib,
        autostart=_starts_with_node(domain),
    )


@dataclass(frozen=True)
class Pool:
    """A libvirt storage pool. `path` is empty unless it holds files. The sizes are cached.

    `source` is the name of its volume group, dataset or pool on a server, if it has one.
    """

    name: str
    kind: str
    active: bool
    path: str
    capacity_bytes: int
    available_bytes: int
    source: str = ""


def list_pools(uri: str = SYSTEM_URI) -> tuple[Pool, ...]:
    """Return every defined pool, sorted by name. Raises TransientError."""
    with connect(uri) as connection:
        found = [describe_pool(pool) for pool in connection.listAllStoragePools()]
    return tuple(sorted(found, key=lambda pool: pool.name))


def describe_pool(pool: Any) -> Pool:
    """Describe one of libvirt's pool objects."""
    root = ElementTree.fromstring(pool.XMLDesc(0))
    kind = root.get("type", "")
    _state, capacity, _allocation, available = pool.info()
    return Pool(
        name=pool.name(),
        kind=kind,
        active=bool(pool.isActive()),
        path=root.findtext("target/path", "") if kind in ("dir", "fs", "netfs") else "",
        capacity_bytes=capacity,
        available_bytes=available,
        source=root.findtext("source/name", ""),
    )


def list_vm_snapshots_and_saved_state(name: str, uri: str = SYSTEM_URI) -> tuple[str, ...]:
    """Describe a VM's snapshots, checkpoints and saved memory, which exist only on this node.
    Raises TransientError.
    """
    with connect(uri) as connection:
        domain = connection.lookupByName(name)
        reasons = [f"it has the snapshot {each}" for each in domain.snapshotListNames()]
        reasons += [
            f"it has the checkpoint {each.getName()}" for each in domain.listAllCheckpoints()
        ]
        reasons += [SAVED_MEMORY] if domain.hasManagedSaveImage() else []
        return tuple(reasons)


def read_snapshot_definitions(name: str) -> list[str]:
    """Return the XML of a VM's snapshots in libvirt; none if it lacks the VM.

    Raises TransientError.
    """
    return _query_vm(name, lambda vm: [x.getXMLDesc(0) for x in vm.listAllSnapshots()]) or []


def _starts_with_node(domain: Any) -> bool:
    # libvirt refuses to report autostart for a transient VM.
    return bool(domain.isPersistent() and domain.autostart())


def register_pool(name: str, storage: GuestStorage, uri: str = SYSTEM_URI) -> None:
    """Define a libvirt pool for the storage, start it and enable autostart.

    A missing directory is created. Raises OperatorRequiredError if a pool of that name has another
    location, and TransientError if libvirt fails.
    """
    with connect(uri) as connection:
        pool = _find(connection, name)
        if pool is None:
            pool = connection.storagePoolDefineXML(pool_xml(name, storage), 0)
        _check_place(pool, storage)
        if not pool.isActive():
            if isinstance(storage, Directory):
                storage.path.mkdir(parents=True, exist_ok=True)
            pool.create(0)
        if not pool.autostart():
            pool.setAutostart(1)


def read_directory_pools() -> dict[str, Path]:
    """Return the directory of each pool that has one, by name. libvirt need not be running."""
    return {
        root.findtext("name", ""): Path(root.findtext("target/path", ""))
        for root in _read_pool_definitions("dir", "fs", "netfs")
    }


def list_pool_groups() -> list[str]:
    """Return the volume groups that are pools. libvirt need not be running."""
    return [root.findtext("source/name", "") for root in _read_pool_definitions("logical")]


def _read_pool_definitions(*types: str) -> list[ElementTree.Element]:
    roots = (ElementTree.fromstring(x.read_bytes()) for x in sorted(POOL_DEFINITIONS.glob("*.xml")))
    return [root for root in roots if root.get("type") in types]


def _check_place(pool: Any, storage: GuestStorage) -> None:
    place, wanted = _place(pool.XMLDesc(0)), _place(pool_xml(pool.name(), storage))
    if place != wanted:
        raise OperatorRequiredError(
            f"the pool {pool.name()} is at {place}, not at {wanted}",
            hint=f"give it another name, or run: virsh pool-undefine {pool.name()}",
        )


def _place(definition: str) -> str:
    """Return a pool's location. The source of a group or dataset also lists its devices."""
    root = ElementTree.fromstring(definition)
    return root.findtext("source/name", "") or root.findtext("target/path", "")


def _find(connection: Any, name: str) -> Any:
    return next((pool for pool in connection.listAllStoragePools() if pool.name() == name), None)


@contextmanager
def connect(uri: str) -> Iterator[Any]:
    """Yield the running operation's connection, and turn libvirt's errors into TransientError."""
    import libvirt

    # Without a handler libvirt prints every error by itself.
    libvirt.registerErrorHandler(lambda _context, _error: None, None)
    try:
        connection, is_shared = _open(uri)
        try:
            yield connection
        finally:
            if not is_shared:
                connection.close()
    except libvirt.libvirtError as error:
        raise TransientError(
            f"libvirt ({uri}) failed: {error}", hint="journalctl -b -u libvirtd.service"
        ) from error


def _open(uri: str) -> tuple[Any, bool]:
    """The binding closes a shared connection when the operation has dropped it."""
    import libvirt

    key, shared = (os.getpid(), uri), _shared.get({})
    if key in shared:
        # libvirt may have restarted during a long operation.
        with suppress(libvirt.libvirtError):
            shared[key].getLibVersion()
            return shared[key], True
    connection = libvirt.open(uri)
    if is_shared := call_after_operation(lambda: _shared.set({})):
        _shared.set({**shared, key: connection})
    return connection, is_shared


def is_hibernated(name: str) -> bool:
    """Return whether a stopped VM has saved RAM, from which its next start continues."""
    return (SAVED_VMS / f"{name}.save").exists()
