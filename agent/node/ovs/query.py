"""Reads Open vSwitch's database, the node's settings for it, and the kernel's interfaces."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from agent.core.process import run
from agent.core.text_encoding import decode_text
from agent.node.ovs import model
from agent.node.ovs.model import Link, OvsConfig, Port, SwitchState

# The key in `external_ids` of the bridges and ports that the node's settings define.
MANAGED_KEY = "slipway"
VSCTL = ("ovs-vsctl", "--timeout=30")
SOCKET = Path("/run/openvswitch/db.sock")
PROFILES = Path("/etc/NetworkManager/system-connections")


def read_config() -> OvsConfig:
    """Return the node's settings, which are empty without the file. Raises SlipwayError."""
    if not model.PATH.exists():
        return OvsConfig()
    return model.parse_config(decode_text(model.PATH.read_bytes(), "replace"))


def is_running() -> bool:
    """Return whether the database's socket exists."""
    return SOCKET.exists()


def read_state() -> SwitchState:
    """Return all bridges and ports; none if Open vSwitch is not running."""
    if not is_running():
        return SwitchState()
    argv = [*VSCTL, "--format=json"]
    argv += ["--", "--columns=name,ports,external_ids", "list", "Bridge"]
    argv += ["--", "--columns=_uuid,name,interfaces,external_ids", "list", "Port"]
    argv += ["--", "--columns=_uuid,name,type", "list", "Interface"]
    result = run(argv, check=False)
    # A database server that was killed leaves its socket behind.
    if not result.stdout:
        return SwitchState()
    bridges, ports, interfaces = (json.loads(line)["data"] for line in result.stdout.splitlines())
    bridge_of = {port: name for name, own, _ in bridges for port in _list_uuids(own)}
    names = {uuid[1]: name for uuid, name, _ in interfaces}
    internal = {name for _, name, kind in interfaces if kind == "internal"}
    return SwitchState(
        bridges={name: _is_managed(ids) for name, _, ids in bridges},
        ports={
            name: Port(
                bridge=bridge_of[uuid[1]],
                interfaces=frozenset(names[each] for each in _list_uuids(members)),
                is_managed=_is_managed(ids),
                is_internal=name in internal,
            )
            for uuid, name, members, ids in ports
        },
    )


def _list_uuids(value: list[Any]) -> list[str]:
    """The database writes a set with one member as that member (RFC 7047, section 5.1)."""
    return [each[1] for each in value[1]] if value[0] == "set" else [value[1]]


def _is_managed(external_ids: list[Any]) -> bool:
    return MANAGED_KEY in dict(external_ids[1])


def list_bridges() -> frozenset[str]:
    """Return the names of all Open vSwitch bridges, including those that were created manually."""
    return frozenset(read_state().bridges)


def list_bridge_interfaces(name: str) -> frozenset[str]:
    """Return the external interfaces of the bridge that has this internal interface, if any."""
    ports = read_state().ports
    if name not in ports or not ports[name].is_internal:
        return frozenset()
    others = (x for x in ports.values() if x.bridge == ports[name].bridge and not x.is_internal)
    return frozenset(each for port in others for each in port.interfaces)


def read_links() -> dict[str, Link]:
    """Return the kernel's Ethernet interfaces by name. Raises CommandFailed."""
    profiles = "".join(x.read_text(errors="replace") for x in PROFILES.glob("*") if x.is_file())
    links = {}
    for link in json.loads(run(["ip", "-details", "-json", "address", "show"]).stdout):
        if link.get("link_type") == "ether":
            mac = link.get("permaddr") or link["address"]
            links[link["ifname"]] = Link(
                mac=mac,
                kind=link.get("linkinfo", {}).get("info_kind", ""),
                master=link.get("master", ""),
                has_address=any(x["scope"] != "link" for x in link["addr_info"]),
                has_profile=f"\nmac-address={mac}" in profiles.lower(),
            )
    return links
