"""Reads a member's guest definitions, copies and active guests."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from xml.etree.ElementTree import Element

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import read_section
from agent.cluster.paths import COPIES
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import TransientError
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import InvalidDefinitionError
from agent.guest_model.lxc.model import LXC_DIR as LXC
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.ownership.keys import (
    SUFFIXES,
    OwnershipClaim,
    definition_copy_path,
    hash_definition,
    make_guest_key,
    parse_claims,
    parse_guest_key,
    select_claims,
)
from agent.ownership.limits import select_fitting
from agent.ownership.plan import DefinitionsState
from agent.ownership.sealing import DefinitionCipher
from agent.ownership.unfinished import list_notes

# libvirt stores persistent definitions here.
LIBVIRT_DEFINITIONS_DIR = Path("/etc/libvirt/qemu")
# Holds a marker file for each HA-managed guest that this node owns.
HA_MARKER_DIR = Path("/var/lib/slipway/under-ha")
# Pacemaker replaces this file at every change of the cluster configuration.
TIMEOUT_SECONDS = 120


def read_inodes_and_mtimes(paths: Iterable[Path]) -> tuple[tuple[int, int] | None, ...]:
    """Return the inode and modification time of each path, in order to detect changes."""
    return tuple(_stamp(path) for path in paths)


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        found = path.stat()
    except FileNotFoundError:
        return None
    return found.st_ino, found.st_mtime_ns


def read_local_definitions(
    libvirt: Path = LIBVIRT_DEFINITIONS_DIR, lxc: Path = LXC
) -> dict[str, str]:
    """Return the text of every local definition, in the form that members share, by guest key."""
    vms: dict[str, Path] = {make_guest_key("vm", path.stem): path for path in libvirt.glob("*.xml")}
    containers = {
        make_guest_key("container", path.parent.name): path for path in lxc.glob("*/config")
    }
    found = {name: _keeping_tpm(path.read_text()) for name, path in vms.items()}
    return found | {name: path.read_text() for name, path in containers.items()}


def list_lxc_names() -> list[str]:
    """Return the names of all containers that LXC has a configuration for."""
    return sorted(path.parent.name for path in LXC.glob("*/config"))


def read_local_definition(key: str) -> str | None:
    """Return the text of one local definition, in the form that members share."""
    kind, name = parse_guest_key(key)
    try:
        if kind == "vm":
            return _keeping_tpm((LIBVIRT_DEFINITIONS_DIR / f"{name}.xml").read_text())
        return (LXC / name / "config").read_text()
    except FileNotFoundError:
        return None


def read_known_definition(
    key: str, claim: OwnershipClaim | None, cipher: DefinitionCipher
) -> str | None:
    """Return the definition of any member's guest: from its claim, or else this node's copy.

    A guest without a claim is one of this node.
    """
    if claim is None:
        return read_local_definition(key)
    with suppress(FileNotFoundError):
        return cipher.open(key, claim) or definition_copy_path(key).read_text()
    return None


def _keeping_tpm(xml: str) -> str:
    """Pacemaker starts a copy as a transient domain, whose TPM state libvirt would delete."""
    with suppress(InvalidDefinitionError):
        return Vm(xml).with_persistent_tpm().xml if "<tpm" in xml else xml
    return xml


def read_copy_digests(folder: Path = COPIES) -> dict[str, str]:
    """Return the digest of every copy, by guest key."""
    paths = [path for suffix in SUFFIXES.values() for path in folder.glob(f"*{suffix}")]
    return {path.stem: hash_definition(path.read_text()) for path in paths if path.name[0] != "."}


def read_copy_digest(key: str) -> str | None:
    """Return the digest of one copy, if this node has it."""
    try:
        return hash_definition(definition_copy_path(key).read_text())
    except FileNotFoundError:
        return None


def select_copy_digests(keys: Iterable[str]) -> dict[str, str]:
    """Return the digests of this node's copies of these guests, by key."""
    return {key: digest for key in keys if (digest := read_copy_digest(key))}


def read_copy_uuid(key: str) -> str:
    """Return the UUID in a VM's copy; empty for a container, or without a readable copy."""
    with suppress(FileNotFoundError, InvalidDefinitionError):
        if parse_guest_key(key)[0] == "vm":
            return Vm(definition_copy_path(key).read_text()).uuid
    return ""


def select_stored(claims: Mapping[str, OwnershipClaim]) -> frozenset[str]:
    """Return the guests whose claim holds a definition that this node can open."""
    cipher = DefinitionCipher()
    return frozenset(key for key, claim in claims.items() if cipher.can_open(key, claim))


def select_oversized(
    own: str, claims: Mapping[str, OwnershipClaim], texts: Mapping[str, str]
) -> frozenset[str]:
    """Return this node's guests whose claim has no definition, and has no room for the copy."""
    cipher = DefinitionCipher()
    sealed = {
        key: cipher.seal(key, definition_copy_path(key).read_text())
        for key, claim in claims.items()
        if claim.node == own and not claim.sealed and definition_copy_path(key).exists()
    }
    return frozenset(sealed.keys() - select_fitting(sealed, texts))


def list_ha_guests(folder: Path = COPIES) -> frozenset[str]:
    """Return the keys of the guests that Pacemaker starts from their copies."""
    return parse_ha_guests(read_section("resources"), folder)


def parse_ha_guests(resources: Element, folder: Path = COPIES) -> frozenset[str]:
    """Like `list_ha_guests`, given the CIB's resources or its whole configuration."""
    pairs = resources.iterfind(".//primitive//nvpair")
    paths = [Path(pair.get("value", "")) for pair in pairs if pair.get("name") == "config"]
    return frozenset(path.stem for path in paths if path.parent == folder)


def exclude_ha_container_configs(
    definitions: Mapping[str, str], managed: Collection[str]
) -> dict[str, str]:
    """Return the definitions without the LXC configurations of HA-managed containers.

    Such a configuration stays behind when the container moves to another node.
    """
    return {
        name: text
        for name, text in definitions.items()
        if parse_guest_key(name)[0] == "vm" or name not in managed
    }


def list_ha_markers(folder: Path = HA_MARKER_DIR) -> frozenset[str]:
    """Return the keys of this node's guests that were HA-managed at the last synchronization."""
    return frozenset(path.name for path in folder.glob("*"))


def list_leftover_definitions(defined: Iterable[str], managed: Collection[str]) -> frozenset[str]:
    """Return the HA-managed VMs that have a definition file although libvirt has no definition.

    libvirt writes such a file after it has migrated a VM together with its disks. Raises
    TransientError.
    """
    vms = frozenset(defined).intersection(managed)
    known = hypervisor.list_persistent_vms() if vms else frozenset()
    return vms - {make_guest_key("vm", name) for name in known}


def is_same_vm(definition: str, copy: str) -> bool:
    """Return whether two definitions describe the same VM, judging by the UUID."""
    if definition == copy:
        return True
    try:
        one, other = (Vm(text).uuid for text in (definition, copy))
    except InvalidDefinitionError:
        return False
    return bool(one) and one == other


def read_active_guests(guests: Iterable[str]) -> dict[str, bool]:
    """Return the active guests by key: True if running, False if paused. Raises TransientError.

    Args:
        guests: The keys of interest. libvirt or LXC is queried only if there is one of its kind.
    """
    kinds = {parse_guest_key(name)[0] for name in guests}
    vms = hypervisor.list_active_vms() if "vm" in kinds else {}
    argv = ["lxc-ls", "--active", "-1"]
    containers = run(argv, timeout=TIMEOUT_SECONDS).stdout.split() if "container" in kinds else []
    found = {make_guest_key("vm", name): runs for name, runs in vms.items()}
    return found | {make_guest_key("container", name): True for name in containers}


def read_definitions_state(
    refused: Path, keys: Collection[str] | None, cluster: ClusterSnapshot
) -> DefinitionsState:
    """Read the state of these guests, or of all. Raises CommandFailed, TransientError.

    The files are read before the CIB, because a copy is never older than the claim that it came
    with. That holds only for a snapshot that has not been read yet.
    """
    found, copied, noted = read_files(keys)
    members, online = _read_members(keys, cluster)
    texts = cluster.texts()
    claimed = parse_claims(texts) if keys is None else select_claims(texts, keys)
    by_pacemaker = parse_ha_guests(cluster.get_section("resources"))
    waiting = frozenset(path.name for path in refused.glob("*"))
    if keys is not None:
        by_pacemaker, waiting = by_pacemaker.intersection(keys), waiting.intersection(keys)
    defined = exclude_ha_container_configs(found, by_pacemaker)
    left = list_leftover_definitions(defined, by_pacemaker)
    # These were deleted on the node to which they migrated while this one failed.
    departed = {note.key for note in list_notes() if note.kind == "departure"} - claimed.keys()
    defined = {name: defined[name] for name in defined.keys() - left - departed}
    own = local_node_name()
    asked = {*defined, *claimed, *copied}
    if keys is not None:
        # An ordinary guest that is defined only on its owner needs no query of its hypervisor.
        foreign = {key for key, claim in claimed.items() if claim.node != own}
        asked -= (defined.keys() ^ foreign) - by_pacemaker - noted - waiting
    active = {key: runs for key, runs in read_active_guests(asked).items() if key in asked}
    running = frozenset(name for name, runs in active.items() if runs)
    return DefinitionsState(
        own=own,
        members=members,
        online=online,
        definitions={name: hash_definition(text) for name, text in defined.items()},
        copies=copied,
        claims=claimed,
        same=_same(defined, (running | by_pacemaker) & copied.keys()),
        active=frozenset(active),
        running=running,
        managed=by_pacemaker,
        left=left,
        noted=noted,
        refused=waiting and waiting & list_autostart_guests(),
        stored=select_stored(claimed),
        oversized=select_oversized(own, claimed, texts),
        records=texts,
    )


def read_files(
    keys: Collection[str] | None,
) -> tuple[dict[str, str], dict[str, str], frozenset[str]]:
    """Return the local definitions, the digests of the copies, and the HA markers."""
    if keys is None:
        return read_local_definitions(), read_copy_digests(), list_ha_markers()
    return (
        {key: text for key in keys if (text := read_local_definition(key)) is not None},
        select_copy_digests(keys),
        frozenset(key for key in keys if (HA_MARKER_DIR / key).exists()),
    )


def _read_members(
    keys: Collection[str] | None, cluster: ClusterSnapshot
) -> tuple[frozenset[str], frozenset[str]]:
    """Return all members, and those that are online. Raises TransientError without quorum.

    For single guests, all members count as online, so that no node acts for an absent owner.
    """
    if made := corosync_conf.read_corosync_conf():
        members = frozenset(node.name for node in made.nodes)
        if keys is not None and cluster.is_of_this_membership():
            return members, members
        if cluster.view is not None and cluster.view.quorate:
            return members, frozenset(cluster.view.online)
    raise TransientError(
        "this node is in no cluster with quorum, or its Pacemaker does not answer",
        hint="slipway cluster status",
    )


def require_definitions_state(refused: Path) -> DefinitionsState:
    """Read the complete state. Raises CommandFailed, and TransientError without quorum."""
    return read_definitions_state(refused, None, ClusterSnapshot())


def list_autostart_guests(
    libvirt: Path = LIBVIRT_DEFINITIONS_DIR, lxc: Path = LXC
) -> frozenset[str]:
    """Return the keys of the guests that are configured to start at boot."""
    vms = [make_guest_key("vm", path.stem) for path in (libvirt / "autostart").glob("*.xml")]
    containers = [
        make_guest_key("container", path.parent.name)
        for path in lxc.glob("*/config")
        if ContainerConfig(path.read_text()).starts_at_boot
    ]
    return frozenset([*vms, *containers])


def _same(defined: Mapping[str, str], copied: Iterable[str]) -> frozenset[str]:
    both = defined.keys() & copied
    return frozenset(
        name for name in both if is_same_vm(defined[name], definition_copy_path(name).read_text())
    )


def read_container_config(name: str) -> ContainerConfig:
    """Read a container's configuration. An HA-managed one may have only its copy on this node."""
    key = make_guest_key("container", name)
    copy = definition_copy_path(key)
    return ContainerConfig(
        read_local_definition(key) or (copy.read_text() if copy.exists() else "")
    )
