"""Finds the bridge ports of the guests that run on this node."""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.nics import list_host_interfaces, list_nics
from agent.guest_model.vm import Vm
from agent.network.firewall.nftables import GuestPort
from agent.node import hypervisor
from agent.node.hypervisor import RUNNING_VMS as RUNNING_VMS
from agent.ownership.keys import SUFFIXES, definition_copy_path, make_guest_key
from agent.ownership.query import read_container_config, read_local_definition

TIMEOUT_SECONDS = 30
_MAC = re.compile(r"[0-9a-f]{2}(:[0-9a-f]{2}){5}")


@dataclass
class Found:
    """Ports, the reasons why other NICs cannot be filtered, and the VMs that are not paused."""

    ports: list[GuestPort] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    running_vms: set[str] = field(default_factory=set)

    def add(self, guest: str, nic: str, mac: str, link: dict[str, Any]) -> None:
        """Add a NIC, whose end on the node is `link`."""
        if link.get("linkinfo", {}).get("info_slave_kind") == "bridge" and _MAC.fullmatch(mac):
            self.ports.append(GuestPort(index=link["ifindex"], guest=guest, nic=nic, mac=mac))
        else:
            self.problems.append(
                f"the firewall cannot filter {nic or 'a NIC'} of the guest {guest}, because it is "
                "not connected to a Linux bridge"
            )

    def add_vm(self, vm: Vm, links: Mapping[str, dict[str, Any]] | None = None) -> None:
        """Add the NICs of a VM, given its running definition, and the node's links if read."""
        names = list_host_interfaces(vm)
        for nic in list_nics(vm):
            name = names[nic.name]
            self.add(vm.name, nic.name, nic.mac, (links or {}).get(name) or read_link(name))

    def add_container(self, name: str, pid: int, *, has_run: bool) -> None:
        """Add the NICs of a container, given one of its processes.

        Args:
            has_run: The container's programs may have changed its MAC addresses.
        """
        config = read_container_config(name)
        nics = parse_nics(config)
        for number in nics:
            if config.get_value(f"lxc.net.{number}.type") not in ("veth", "empty"):
                self.add(name, f"net{number}", "", {})
        inside = {x["ifindex"]: x for x in list_links("nsenter", f"--net=/proc/{pid}/ns/net")}
        # A container that has not run has only the NICs that LXC gave it.
        ends = (
            socket.if_indextoname(x["link_index"]) for x in inside.values() if "link_index" in x
        )
        for link in _list_peers(pid, list_links() if has_run else [*map(read_link, ends)]):
            peer = inside.get(link["link_index"], {})
            mac = peer.get("address", "")
            candidates = [x for x in nics.values() if x.mac == mac]
            candidates += [x for x in nics.values() if x.name == peer.get("ifname")]
            candidates += nics.values() if len(nics) == 1 else ()
            if candidates and has_run and _MAC.fullmatch(candidates[0].mac):
                mac = candidates[0].mac
            self.add(name, f"net{candidates[0].index}" if candidates else "", mac, link)


def is_guest(name: str) -> bool:
    """Return whether this node, or another member, has a guest of this name."""
    keys = (make_guest_key(kind, name) for kind in SUFFIXES)
    with suppress(OSError):
        return any(read_local_definition(x) or definition_copy_path(x).exists() for x in keys)
    return False


def list_links(*prefix: str) -> list[dict[str, Any]]:
    """Return the network interfaces as `ip` describes them. `prefix` enters another namespace."""
    links: list[dict[str, Any]] = json.loads(
        run([*prefix, "ip", "-json", "-details", "link", "show"]).stdout
    )
    return links


def read_link(name: str) -> dict[str, Any]:
    """Return one interface, or nothing if it does not exist."""
    output = run(["ip", "-json", "-details", "link", "show", "dev", name], check=False).stdout
    return dict(next(iter(json.loads(output or "[]")), {}))


def _list_peers(pid: int, links: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Yield the node's interfaces whose other end is in a process's network namespace."""
    argv = ["lsns", "--type=net", f"--task={pid}", "--noheadings", "--output=NETNSID"]
    namespace = run(argv).stdout.strip()
    return (x for x in links if str(x.get("link_netnsid")) == namespace and "link_index" in x)


def list_changed_vms(since: float) -> set[str]:
    """Return the running VMs whose status libvirt has saved since a time."""
    names = set()
    for path in RUNNING_VMS.glob("*.xml"):
        with suppress(FileNotFoundError):
            names |= {path.stem} if path.stat().st_mtime >= since else set()
    return names


def find_vm_ports(guests: Collection[str], found: Found) -> None:
    """Add the running VMs among `guests`. A hook must not call this, because libvirt waits."""
    if not any(path.stem in guests for path in RUNNING_VMS.glob("*.xml")):
        return
    links = {each["ifname"]: each for each in list_links()}
    for name, is_running in hypervisor.list_active_vms().items():
        if name in guests and (xml := hypervisor.read_definition(name)):
            found.add_vm(Vm(xml), links)
            found.running_vms.update([name] if is_running else [])


def find_container_ports(guests: Collection[str], found: Found) -> None:
    """Add the running containers among `guests`. A hook must not call this, because LXC waits."""
    for name in run(["lxc-ls", "--active", "-1"], timeout=TIMEOUT_SECONDS).stdout.split():
        if name in guests and (pid := _read_init_pid(name)):
            try:
                found.add_container(name, pid, has_run=True)
            except CommandFailed:
                if _read_init_pid(name) == pid:
                    raise


def _read_init_pid(name: str) -> int:
    """Return 0 if the container has stopped."""
    argv = ["lxc-info", "--name", name, "--pid", "--no-humanize"]
    with suppress(ValueError):
        return int(run(argv, check=False, timeout=TIMEOUT_SECONDS).stdout)
    return 0
