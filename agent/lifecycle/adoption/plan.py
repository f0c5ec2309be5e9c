"""Plans the adoption of a host. All functions are pure.

Every step can be repeated. The last one writes node.toml, so the agent never runs on a host that is
only partly prepared.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Interface, ip_address
from pathlib import Path

from agent.cluster.network import hosts
from agent.cluster.pacemaker import corosync_conf
from agent.core.command_plan import Command, command, plan_replace_file
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NODE_NAME
from agent.core.template import render
from agent.guest_model.lxc.model import FIRST_ID, ID_COUNT
from agent.lifecycle.adoption.forwarding import format_accepting_rules
from agent.lifecycle.adoption.host import (
    BRIDGE,
    BRIDGE_PROFILE,
    NETWORK_MANAGER,
    SSH_LISTENER,
    WEB_PORT,
    WEB_UNIT,
    Host,
)
from agent.lifecycle.first_boot.steps.storage import LOCAL_POOL
from agent.lifecycle.upgrade.releases import NODE
from agent.node import config
from agent.node.stack import HYPERVISOR, SoftwareStack
from agent.node.storage import Directory, GuestStorage, Zfs
from agent.storage.images import POOL_PATH

NETWORK_MANAGER_CONF = Path("/etc/NetworkManager/conf.d/slipway-adopted.conf")
APT_PINS = Path("/etc/apt/preferences.d/slipway-adopted")
# The package's file of this name is diverted, because it would replace the host's key files.
SSHD_CONF = Path("/etc/ssh/sshd_config.d/80-slipway-replication.conf")
REPLICATION_KEYS = "/etc/slipway/replication/authorized_keys"
SESSION_KEYS = "/run/slipway/sessions/authorized_keys"
CLUSTER_UNITS = ("corosync.service", "pacemaker.service", "pcsd.service", "sbd.service")
AGENT_UNIT, WATCH_UNIT = "slipway-agent.service", "slipway-watch.service"
USAGE_UNIT = "slipway-usage.service"


def plan_adoption(
    host: Host,
    stack: SoftwareStack,
    storage: GuestStorage,
    fqdn: str = "",
    nat: IPv4Interface | None = None,
) -> tuple[Command, ...]:
    """Return the commands that make the host a node. Raises SlipwayError if it cannot be one.

    Args:
        fqdn: The node's name; by default, the host keeps its own.
        nat: The node's address on the guests' bridge. Without it, the bridge is isolated.
    """
    fqdn = fqdn or host.fqdn.lower()
    _check_software(host)
    _check_network(host, fqdn, nat)
    _check_ports(host, stack)
    _check_storage(host, stack, storage)
    if stack.has_role(HYPERVISOR):
        _check_vm_directory(host, storage.path if isinstance(storage, Directory) else POOL_PATH)
    bridge = stack.has_role(HYPERVISOR) and not host.network.own_bridge
    settings = render(
        "agent/adoption/node.toml",
        fqdn=fqdn,
        interface=host.network.interface,
        storage=storage.model_dump(mode="json"),
    )
    ids = f"{FIRST_ID}-{FIRST_ID + ID_COUNT - 1}"
    return (
        *_plan_name(host, fqdn),
        *_plan_network(host, nat, bridge=bridge),
        *_plan_services(host, stack),
        command("usermod", "--add-subuids", ids, "--add-subgids", ids, "root"),
        *([command("mkdir", "--parents", storage.path)] if isinstance(storage, Directory) else []),
        plan_replace_file(APT_PINS, render("agent/adoption/apt-pins"), 0o644),
        plan_replace_file(config.PATH, settings, 0o644),
    )


def plan_agent_start() -> tuple[Command, ...]:
    """Return the commands that run the agent once. Its status tells whether it succeeded."""
    return (
        Command(("systemctl", "restart", AGENT_UNIT), may_fail=True),
        command("systemctl", "start", WATCH_UNIT, USAGE_UNIT),
    )


def list_consequences(host: Host, stack: SoftwareStack, nat: IPv4Interface | None) -> Iterator[str]:
    """Yield what the administrator must know, and cannot see from the commands."""
    units = (unit for role in stack.roles for unit in role.units)
    yield f"The agent will enable {', '.join(x for x in units if not x.startswith('slipway-'))}."
    yield "SSH and the web UI (port 9090) listen on all addresses, also on a public one."
    yield "The boot loader stays Debian's, so an upgrade of this node cannot be rolled back."
    yield "Security updates are installed nightly, except for the kernel and the hypervisor."
    yield "The kernel stays Debian's: install its updates with apt upgrade."
    # cloud-init names this setting in the header of the file that it writes.
    if "manage_etc_hosts" in host.hosts:
        yield (
            "cloud-init rewrites /etc/hosts at each boot, which breaks migration. "
            "Remove the module update_etc_hosts from /etc/cloud/cloud.cfg."
        )
    if kept := [unit for unit in host.used_units if unit != NETWORK_MANAGER]:
        yield f"A node does not run these units, but the host keeps them: {', '.join(kept)}."
    if not stack.has_role(HYPERVISOR):
        return
    if host.ssh.restrictions:
        yield (
            "Replication logs in as root over SSH. Make sure that sshd allows it: "
            f"{', '.join(host.ssh.restrictions)}."
        )
    if SSH_LISTENER not in host.ssh.listeners:
        yield "Replication needs sshd on port 22 of the cluster's link; see ListenAddress."
    if nat:
        yield "NAT enables IPv4 forwarding between all interfaces of this host."
        yield from list_firewall_warnings(host)
    elif not host.network.own_bridge:
        yield f"Guests on {BRIDGE} will reach only each other. For NAT, pass --nat 10.42.0.1/24."
    if host.storage.filesystem != "btrfs":
        yield (
            "The guests' directory is not on btrfs, so it can hold VMs but no containers; "
            "see docs/adopt.md."
        )


def list_firewall_warnings(host: Host) -> Iterator[str]:
    """Yield what the host's own firewall needs before guests behind NAT reach anything."""
    for chain in host.network.dropping_chains:
        yield (
            f"The chain {chain.name} of the host's firewall drops forwarded packets, so guests "
            "will reach nothing outside. Run these commands, and add the rules to that firewall's "
            f"configuration: {format_accepting_rules(chain, BRIDGE)}"
        )


def _refuse(message: str, hint: str, where: object = "") -> SlipwayError:
    return SlipwayError(
        message,
        where=str(where) or None,
        hint=f"Nothing was changed. {hint}",
        code=ErrorCode.CONFLICT,
    )


def _check_software(host: Host) -> None:
    if NODE not in host.packages:
        hint = f"Run: apt install --no-install-recommends {NODE}"
        raise _refuse("the packages of a node are not installed", hint)
    if used := [unit for unit in CLUSTER_UNITS if unit in host.used_units]:
        hint = f"If nothing depends on it, run: systemctl disable --now {' '.join(used)}"
        raise _refuse("this host runs cluster software of its own", hint)
    for path in host.own_files:
        hint = "If nothing depends on it, move it away."
        raise _refuse("a node would replace this file of the host", hint, path)


def _check_network(host: Host, fqdn: str, nat: IPv4Interface | None) -> None:
    labels, network = fqdn.split("."), host.network
    valid = len(fqdn) < 254 and all(re.fullmatch(NODE_NAME, label) for label in labels)
    if not valid or labels[0].isdigit() or labels[0] == "localhost":
        hint = "Pass a name in lower case, such as: --fqdn node1.example.org"
        raise _refuse(f"{fqdn!r} cannot be the name of a node", hint)
    if not network.address:
        message = "this host has no default route"
        if network.interface:
            message = f"{network.interface} has no IP address"
        elif network.uplinks:
            message = f"the default route uses several interfaces: {', '.join(network.uplinks)}"
        hint = "Name the management interface with --interface; see: ip -brief address"
        raise _refuse(message, hint)
    if nat is None:
        return
    if network.own_bridge:
        raise _refuse(f"this host has a bridge {BRIDGE} already", "Omit --nat to use that bridge.")
    if not nat.network.network_address < nat.ip < nat.network.broadcast_address:
        hint = "Pass the node's address in the guests' network, such as: --nat 10.42.0.1/24"
        raise _refuse(f"{nat} is not a host's address in a network", hint)
    for route in (*network.routes, *([] if ":" in network.address else [network.address])):
        if nat.network.overlaps(IPv4Interface(route).network):
            hint = "Choose another network with --nat; see: ip route"
            raise _refuse(f"{nat.network} overlaps {route}, which this host uses", hint)


def _check_ports(host: Host, stack: SoftwareStack) -> None:
    if not {SSH_LISTENER, "127.0.0.1:22"}.intersection(host.ssh.listeners):
        raise _refuse(
            f"a node needs SSH on 127.0.0.1:22, and sshd uses {', '.join(host.ssh.listeners)}",
            'Add "Port 22" to /etc/ssh/sshd_config, or "ListenAddress 127.0.0.1:22" if it names '
            "addresses. Keep your own port there, and restrict port 22 with a firewall.",
        )
    if host.web_port_taken and any(WEB_UNIT in role.units for role in stack.roles):
        hint = f"Move that program to another port; see: ss -ltnp sport = :{WEB_PORT}"
        raise _refuse(f"another program uses port {WEB_PORT}, which the web UI needs", hint)


def _check_vm_directory(host: Host, directory: Path) -> None:
    for name, path in host.pools.items():
        # libvirt allows only one pool for each name, and one for each directory.
        if (name == LOCAL_POOL) != (path == directory):
            raise _refuse(
                f"libvirt's pool {name} at {path} conflicts with a node's pool {LOCAL_POOL} "
                f"at {directory}",
                "Choose another --directory. Or remove the pool, which keeps its files, unless a "
                f"VM refers to it by name: virsh pool-destroy {name}; virsh pool-undefine {name}",
            )
    if host.storage.occupied:
        hint = "Move them away until the host is adopted."
        raise _refuse("the volume for VM disks would hide this directory's files", hint, directory)


def _check_storage(host: Host, stack: SoftwareStack, storage: GuestStorage) -> None:
    if not host.storage.exists:
        hint = "Name a directory, or a thin pool or dataset that exists."
        raise _refuse(f"{storage} cannot hold guests", hint)
    if host.storage.taken:
        names = ", ".join(host.storage.taken)
        raise _refuse(f"a node needs the name {names} for its VM disks", "Rename that volume.")
    needed = (name for role in stack.roles for name in role.zfs_packages)
    if isinstance(storage, Zfs) and (missing := [x for x in needed if x not in host.packages]):
        hint = f"Run: apt install --no-install-recommends {' '.join(missing)}"
        raise _refuse("guests on ZFS need further packages", hint)


def _plan_name(host: Host, fqdn: str) -> Iterator[Command]:
    name = fqdn.partition(".")[0]
    text = point_names_to_address(
        host.hosts, list(dict.fromkeys((fqdn, name))), host.network.address
    )
    if text != host.hosts:
        yield plan_replace_file(hosts.PATH, text, 0o644)
    if host.hostname != name:
        yield plan_replace_file(Path("/etc/hostname"), f"{name}\n", 0o644)
        yield command("hostname", name)


def point_names_to_address(text: str, names: Sequence[str], address: str) -> str:
    """Return a hosts file in which the names resolve to `address`, and to no loopback address.

    Debian maps the host's name to 127.0.1.1, which libvirt would announce for a migration.
    """
    lines, listed = [], False
    for line in text.splitlines():
        first, *words = line.partition("#")[0].split() or [""]
        listed |= first == address and set(names) <= set(words)
        if not (set(names) & set(words) and _is_loopback(first)):
            lines.append(line)
        elif others := [word for word in words if word not in names]:
            lines.append(" ".join((first, *others)))
    if not listed:
        lines.append(" ".join((address, *names)))
    return "".join(f"{line}\n" for line in lines)


def _is_loopback(text: str) -> bool:
    try:
        return ip_address(text).is_loopback
    except ValueError:
        return False


def _plan_network(host: Host, nat: IPv4Interface | None, *, bridge: bool) -> Iterator[Command]:
    if NETWORK_MANAGER not in host.used_units:
        text = render("agent/adoption/NetworkManager.conf", bridge=BRIDGE if bridge else "")
        yield plan_replace_file(NETWORK_MANAGER_CONF, text, 0o644)
    if bridge:
        profile = render("agent/adoption/bridge.nmconnection", bridge=BRIDGE, nat=nat)
        yield plan_replace_file(BRIDGE_PROFILE, profile, 0o600)
        if NETWORK_MANAGER in host.used_units:
            yield command("nmcli", "connection", "load", BRIDGE_PROFILE)


def _plan_services(host: Host, stack: SoftwareStack) -> Iterator[Command]:
    if host.example_cluster:
        yield command("mv", corosync_conf.PATH, f"{corosync_conf.PATH}.dpkg-dist")
    if host.init_scripts:
        yield command("systemctl", "disable", *host.init_scripts)
    profiles = (name for role in stack.roles for name in role.disabled_pam)
    unwanted = [name for name in profiles if f"libpam-{name}" not in host.manual_packages]
    if unwanted and "sssd.service" not in host.used_units:
        yield command("pam-auth-update", "--disable", *unwanted)
    wanted = (*host.ssh.key_files, REPLICATION_KEYS, SESSION_KEYS)
    files = dict.fromkeys(x for x in wanted if x != "none")
    yield plan_replace_file(SSHD_CONF, render("agent/adoption/sshd.conf", files=files), 0o644)
    yield command("systemctl", "try-reload-or-restart", "ssh.service")
