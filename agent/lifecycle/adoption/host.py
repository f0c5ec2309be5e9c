"""Reads what adoption must know about the installed Debian. It changes nothing."""

from __future__ import annotations

import hashlib
import json
import socket
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Network
from pathlib import Path

from agent.cluster.network import hosts
from agent.cluster.pacemaker import corosync_conf
from agent.core.process import run
from agent.lifecycle.adoption.forwarding import Chain, read_dropping_chains
from agent.lifecycle.first_boot.steps.pools import backing_store_exists
from agent.lifecycle.first_boot.steps.storage import LXC_CONFIGURATION
from agent.lifecycle.upgrade.installed import read_versions
from agent.node.address import read_interface_address
from agent.node.hypervisor import read_directory_pools
from agent.node.stack import SoftwareStack
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.storage import images

BRIDGE = "vmbr0"
BRIDGE_PROFILE = Path(f"/etc/NetworkManager/system-connections/slipway-{BRIDGE}.nmconnection")
NETWORK_MANAGER = "NetworkManager.service"
WEB_UNIT, WEB_PORT = "cockpit.socket", 9090
SSH_LISTENER = "0.0.0.0:22"
CIB = Path("/var/lib/pacemaker/cib/cib.xml")


@dataclass(frozen=True)
class HostStorage:
    """The state of the chosen guest storage.

    Attributes:
        filesystem: Of a directory, or of its nearest parent that exists.
        taken: The volumes that have a name which the agent needs.
        occupied: The directory on which the volume for VM disks would be mounted has files.
    """

    exists: bool = True
    filesystem: str = "btrfs"
    taken: tuple[str, ...] = ()
    occupied: bool = False


@dataclass(frozen=True)
class HostSsh:
    """The settings of the host's SSH server for root.

    Attributes:
        key_files: The files in which it looks for root's keys.
        listeners: Its addresses with their ports.
        restrictions: The settings that may keep root from logging in.
    """

    key_files: Sequence[str] = ()
    listeners: Sequence[str] = (SSH_LISTENER,)
    restrictions: Sequence[str] = ()


@dataclass(frozen=True)
class HostNetwork:
    """The host's network.

    Attributes:
        interface, address: The management interface and its IP address; empty if there is none.
        routes: The IPv4 networks that the host reaches, other than through the guests' bridge.
        own_bridge: The host has a guests' bridge that adoption did not create.
        uplinks: The interfaces of a default route with several next hops.
        dropping_chains: The firewall's chains that drop forwarded packets by default.
    """

    interface: str
    address: str
    routes: tuple[IPv4Network, ...] = ()
    own_bridge: bool = False
    uplinks: tuple[str, ...] = ()
    dropping_chains: tuple[Chain, ...] = ()


@dataclass(frozen=True)
class Host:
    """The installed Debian.

    Attributes:
        hosts: The text of /etc/hosts.
        used_units: Those of NetworkManager and the stack's disabled units that the host uses.
        init_scripts: The stack's disabled units that are SysV scripts, which no preset disables.
        manual_packages: The packages that were not installed as a dependency.
        pools: The directories of libvirt's pools, by name.
        web_port_taken: Another program than Cockpit listens on the web UI's port.
        example_cluster: Debian's unmodified example of corosync.conf exists.
        own_files: The configuration files of the host that a node would overwrite.
    """

    hostname: str
    fqdn: str
    hosts: str
    network: HostNetwork
    storage: HostStorage = HostStorage()
    packages: Collection[str] = ()
    manual_packages: Collection[str] = ()
    used_units: Collection[str] = ()
    init_scripts: Sequence[str] = ()
    ssh: HostSsh = HostSsh()
    pools: Mapping[str, Path] = field(default_factory=dict)
    web_port_taken: bool = False
    example_cluster: bool = False
    own_files: Sequence[Path] = ()


def read_host(stack: SoftwareStack, interface: str, storage: GuestStorage) -> Host:
    """Read the host. An empty `interface` selects the default route's. Raises SlipwayError."""
    units = [NETWORK_MANAGER, *(unit for role in stack.roles for unit in role.disabled)]
    states = dict(zip(units, _read_unit_states(units), strict=True))
    scripts = [unit for unit in units if states[unit]["UnitFileState"] == "generated"]
    example = _is_debians_example(corosync_conf.PATH)
    foreign = (CIB, LXC_CONFIGURATION, *([] if example else [corosync_conf.PATH]))
    hostname = socket.gethostname()
    return Host(
        hostname=hostname,
        fqdn=run(["hostname", "--fqdn"], check=False).stdout.strip() or hostname,
        hosts=hosts.PATH.read_text() if hosts.PATH.exists() else "",
        network=_read_network(interface),
        storage=_read_storage(storage),
        packages=read_versions("*").keys(),
        manual_packages=run(["apt-mark", "showmanual"]).stdout.split(),
        used_units=[x for x in units if x not in scripts and _is_used(states[x])],
        init_scripts=scripts,
        # -C needs -T, and with -G that needs neither host keys nor a running server.
        ssh=parse_sshd_settings(run(["sshd", "-G", "-T", "-C", "user=root"]).stdout),
        pools=read_directory_pools(),
        web_port_taken=_is_web_port_taken(),
        example_cluster=example,
        own_files=[path for path in foreign if path.exists()],
    )


def _read_unit_states(units: Sequence[str]) -> Iterator[dict[str, str]]:
    shown = run(["systemctl", "show", "--property=UnitFileState,ActiveState", *units]).stdout
    for block in shown.strip().split("\n\n"):
        yield {"UnitFileState": ""} | dict(line.split("=", 1) for line in block.splitlines())


def _is_used(state: dict[str, str]) -> bool:
    return state["UnitFileState"] == "enabled" or state["ActiveState"] == "active"


def _is_debians_example(path: Path) -> bool:
    if not path.exists():
        return False
    query = ["dpkg-query", "--show", "--showformat=${Conffiles}", "corosync"]
    digest = hashlib.md5(path.read_bytes(), usedforsecurity=False).hexdigest()
    return f" {path} {digest}" in run(query, check=False).stdout


def parse_sshd_settings(text: str) -> HostSsh:
    """Parse the effective configuration that sshd prints."""
    values: dict[str, list[str]] = {}
    for line in text.splitlines():
        name, _, value = line.partition(" ")
        values.setdefault(name, []).extend(value.split())
    restrictions = ["PermitRootLogin"] if values["permitrootlogin"] == ["no"] else []
    lists = ("AllowUsers", "AllowGroups", "DenyUsers", "DenyGroups")
    restrictions += [name for name in lists if name.lower() in values]
    return HostSsh(values["authorizedkeysfile"], values["listenaddress"], restrictions)


def _is_web_port_taken() -> bool:
    listeners = run(["ss", "--no-header", "--listening", "--tcp", f"sport = :{WEB_PORT}"]).stdout
    return bool(listeners) and next(_read_unit_states([WEB_UNIT]))["ActiveState"] != "active"


def _read_network(interface: str) -> HostNetwork:
    ipv4, ipv6 = (json.loads(run(["ip", "-j", x, "route"]).stdout) for x in ("-4", "-6"))
    defaults = (x.get("nexthops", [x]) for x in (*ipv4, *ipv6) if x["dst"] == "default")
    uplinks = tuple(dict.fromkeys(x["dev"] for x in next(defaults, ()) if "dev" in x))
    interface = interface or (uplinks[0] if len(uplinks) == 1 else "")
    others = (x["dst"] for x in ipv4 if x["dst"] != "default" and x.get("dev") != BRIDGE)
    return HostNetwork(
        interface=interface,
        address=read_interface_address(interface) if interface else "",
        routes=tuple(map(IPv4Network, others)),
        own_bridge=Path("/sys/class/net", BRIDGE).exists() and not BRIDGE_PROFILE.exists(),
        uplinks=uplinks,
        dropping_chains=read_dropping_chains(),
    )


def _read_storage(storage: GuestStorage) -> HostStorage:
    if isinstance(storage, Directory):
        nearest = next(path for path in (storage.path, *storage.path.parents) if path.exists())
        kind = run(["stat", "--file-system", "--format=%T", nearest]).stdout.strip()
        return HostStorage(exists=nearest.is_dir(), filesystem=kind)
    return HostStorage(
        exists=backing_store_exists(storage),
        taken=_list_taken_volumes(storage),
        occupied=not images.POOL_PATH.is_mount() and any(images.POOL_PATH.glob("*")),
    )


def _list_taken_volumes(storage: LvmThin | Zfs) -> tuple[str, ...]:
    if isinstance(storage, Zfs):
        query, names = ["zfs", "list"], [f"{storage.dataset}/{images.VOLUME}"]
    else:
        query = ["lvs"]
        names = [f"{storage.volume_group}/{x}" for x in (images.VOLUME, images.UNFINISHED_VOLUME)]
    return tuple(name for name in names if run([*query, name], check=False).status == 0)
