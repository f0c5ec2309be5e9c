"""Reads a member's guest definitions, copies and active guests."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from agent.cluster.names import own_name
from agent.cluster.network.csync2 import COPIES
from agent.cluster.pacemaker import configuration, monitor
from agent.cluster.pacemaker.cib import Cib, section
from agent.core.command import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import InvalidDefinition
from agent.guest_model.vm import Vm
from agent.guests.containers.model import FOLDER as LXC
from agent.guests.definitions.model import (
    SUFFIXES,
    claims,
    copy_of,
    digest,
    guest,
    key,
    wanting,
)
from agent.guests.definitions.plan import DefinitionsState
from agent.node import hypervisor

# libvirt stores persistent definitions here.
LIBVIRT = Path("/etc/libvirt/qemu")
# Holds a marker file for each HA-managed guest that this node owns.
NOTED = Path("/var/lib/slipway/under-ha")
# Pacemaker replaces this file at every change of the cluster configuration.
CIB_FILE = Path("/var/lib/pacemaker/cib/cib.xml")
# slipway-guests.path watches these. Of the CIB it watches only the part that
# slipway-records.service extracts.
WATCHED = (LIBVIRT, LXC, COPIES, CIB_FILE)
SECONDS = 120


def stamps(paths: Iterable[Path]) -> tuple[tuple[int, int] | None, ...]:
    """Return the inode and modification time of each path, in order to detect changes."""
    return tuple(_stamp(path) for path in paths)


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        found = path.stat()
    except FileNotFoundError:
        return None
    return found.st_ino, found.st_mtime_ns


def definitions(libvirt: Path = LIBVIRT, lxc: Path = LXC) -> dict[str, str]:
    """Return the text of every local definition, in the form that members share, by guest key."""
    machines: dict[str, Path] = {key("vm", path.stem): path for path in libvirt.glob("*.xml")}
    containers = {key("container", path.parent.name): path for path in lxc.glob("*/config")}
    found = {name: _keeping_tpm(path.read_text()) for name, path in machines.items()}
    return found | {name: path.read_text() for name, path in containers.items()}


def _keeping_tpm(xml: str) -> str:
    """Pacemaker starts a copy as a transient domain, whose TPM state libvirt would delete."""
    with suppress(InvalidDefinition):
        return Vm(xml).with_persistent_tpm().xml if "<tpm" in xml else xml
    return xml


def copies(folder: Path = COPIES) -> dict[str, str]:
    """Return the digest of every copy, by guest key."""
    paths = [path for suffix in SUFFIXES.values() for path in folder.glob(f"*{suffix}")]
    return {path.stem: digest(path.read_text()) for path in paths if path.name[0] != "."}


def managed(folder: Path = COPIES) -> frozenset[str]:
    """Return the keys of the guests that Pacemaker starts from their copies."""
    pairs = section("resources").iter("nvpair")
    paths = [Path(pair.get("value", "")) for pair in pairs if pair.get("name") == "config"]
    return frozenset(path.stem for path in paths if path.parent == folder)


def counting(definitions: Mapping[str, str], managed: Collection[str]) -> dict[str, str]:
    """Return the definitions without the LXC configurations of HA-managed containers.

    Such a configuration stays behind when the container moves to another node.
    """
    return {
        name: text
        for name, text in definitions.items()
        if guest(name)[0] == "vm" or name not in managed
    }


def noted(folder: Path = NOTED) -> frozenset[str]:
    """Return the keys of this node's guests that were HA-managed at the last synchronization."""
    return frozenset(path.name for path in folder.glob("*"))


def left_over(defined: Iterable[str], managed: Collection[str]) -> frozenset[str]:
    """Return the HA-managed VMs that have a definition file although libvirt has no definition.

    libvirt writes such a file after it has migrated a VM together with its disks. Raises Retry.
    """
    machines = frozenset(defined).intersection(managed)
    known = hypervisor.persistent() if machines else frozenset()
    return machines - {key("vm", name) for name in known}


def same_machine(definition: str, copy: str) -> bool:
    """Return whether two definitions describe the same VM, judging by the UUID."""
    if definition == copy:
        return True
    try:
        one, other = (Vm(text).uuid for text in (definition, copy))
    except InvalidDefinition:
        return False
    return bool(one) and one == other


def on(guests: Iterable[str]) -> dict[str, bool]:
    """Return the active guests by key: True if running, False if paused. Raises Retry.

    Args:
        guests: The keys of interest. libvirt or LXC is queried only if there is one of its kind.
    """
    kinds = {guest(name)[0] for name in guests}
    machines = hypervisor.active() if "vm" in kinds else {}
    argv = ["lxc-ls", "--active", "-1"]
    containers = run(argv, timeout=SECONDS).stdout.split() if "container" in kinds else []
    found = {key("vm", name): runs for name, runs in machines.items()}
    return found | {key("container", name): True for name in containers}


def read_definitions(refused: Path, folder: Path = COPIES) -> DefinitionsState | None:
    """Read the complete state; None if this node is not in a cluster with quorum.

    The files are read before the CIB, because a copy is never older than the claim that it came
    with. Raises CommandFailed, Retry.
    """
    made, view = configuration.read(), monitor.read_pacemaker()
    if made is None or view is None or not view.quorate:
        return None
    found, copied = definitions(), copies(folder)
    texts = Cib().texts()
    claimed = claims(texts)
    by_pacemaker = managed() if claimed else frozenset()
    defined = counting(found, by_pacemaker)
    left = left_over(defined, by_pacemaker)
    defined = {name: text for name, text in defined.items() if name not in left}
    active = on([*defined, *claimed])
    return DefinitionsState(
        own=own_name(),
        members=frozenset(node.name for node in made.nodes),
        online=frozenset(view.online),
        definitions={name: digest(text) for name, text in defined.items()},
        copies=copied,
        claims=claimed,
        same=_same(defined, copied, folder),
        active=frozenset(active),
        running=frozenset(name for name, runs in active.items() if runs),
        managed=by_pacemaker,
        wanting=wanting(texts),
        left=left,
        noted=noted(),
        refused=frozenset(path.name for path in refused.glob("*")) & starting_with_the_node(),
    )


def starting_with_the_node(libvirt: Path = LIBVIRT, lxc: Path = LXC) -> frozenset[str]:
    """Return the keys of the guests that are configured to start at boot."""
    machines = [key("vm", path.stem) for path in (libvirt / "autostart").glob("*.xml")]
    containers = [
        key("container", path.parent.name)
        for path in lxc.glob("*/config")
        if ContainerConfig(path.read_text()).starts_at_boot
    ]
    return frozenset([*machines, *containers])


def _same(defined: Mapping[str, str], copied: Mapping[str, str], folder: Path) -> frozenset[str]:
    both = defined.keys() & copied.keys()
    return frozenset(
        name for name in both if same_machine(defined[name], copy_of(name, folder).read_text())
    )
