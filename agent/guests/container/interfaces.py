"""Reads the network interfaces of a running container."""

from __future__ import annotations

from pydantic import TypeAdapter, ValidationError

from agent.core.model import LenientModel
from agent.core.process import run

# A container can create any number of interfaces and addresses.
MAX_INTERFACES = MAX_ADDRESSES = 64


class Interface(LenientModel):
    """An interface inside a container. Its addresses have prefix lengths."""

    name: str
    mac: str
    addresses: tuple[str, ...]


class _Address(LenientModel):
    local: str = ""
    prefixlen: int = 0


class _Link(LenientModel):
    ifname: str
    address: str = ""
    addr_info: tuple[_Address, ...] = ()


def list_interfaces(name: str) -> tuple[Interface, ...]:
    """Return a container's interfaces, or none if it has stopped. The node's `ip` reads them."""
    init = run(["lxc-info", "--name", name, "--pid", "--no-humanize"], check=False).stdout.strip()
    if not init.isdigit():
        return ()
    found = run(["nsenter", f"--net=/proc/{init}/ns/net", "ip", "-json", "address"], check=False)
    try:
        links = TypeAdapter(list[_Link]).validate_json(found.stdout)
    except ValidationError:
        return ()
    return tuple(map(_describe, links[:MAX_INTERFACES]))


def _describe(link: _Link) -> Interface:
    addresses = (f"{x.local}/{x.prefixlen}" for x in link.addr_info[:MAX_ADDRESSES] if x.local)
    return Interface(name=link.ifname, mac=link.address, addresses=tuple(addresses))
