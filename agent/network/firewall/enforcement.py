"""Loads the firewall's tables into this node's kernel.

The node keeps a copy of the settings, because the boot and the guests' start hooks cannot wait for
the cluster. While the firewall is disabled, no such files exist.
"""

from __future__ import annotations

import os
import re
import socket
import time
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.cluster.names import local_node_name
from agent.cluster.network import firewall as cluster_firewall
from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.files import write_atomically, write_if_changed
from agent.core.lock import file_lock
from agent.core.process import run
from agent.network.firewall import index, nftables, query
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.nftables import GuestPort

FOLDER = Path("/etc/slipway/firewall")
SETTINGS = FOLDER / "settings.json"
# slipway-firewall-node.service loads this file before the network starts.
BOOT_RULES = FOLDER / "node.nft"
# The names of the filtered guests, one in each line. The start hooks ignore all others.
GUEST_NAMES = FOLDER / "guests"
RUNTIME = Path("/run/slipway/firewall")
LOCK, PORTS = RUNTIME / "lock", RUNTIME / "ports.json"
# The settings of the loaded table in pieces, so that a start parses only those of its guest.
INDEX = RUNTIME / "index"
# VMs whose status is older than this file have been checked for new NICs.
LAST_LOOK = RUNTIME / "last-look"
# While this file exists, PORTS has all ports of the guests in GUEST_NAMES. Hooks keep it so.
COMPLETE = RUNTIME / "complete"
WATCHED_PATHS = (FOLDER, cluster_firewall.PATH)
_PORT_LIST = TypeAdapter(list[GuestPort])


def apply_firewall(config: FirewallConfig, node: str) -> list[str]:
    """Make this node enforce `config`. Return the reasons why some NICs are not filtered."""
    if not config.enabled:
        # After a failed write, the node's table is loaded although the settings are missing.
        if SETTINGS.exists() or LOCK.exists():
            _disable()
        return []
    members = _list_member_addresses()
    with file_lock(LOCK):
        # This comes first, so that a change is reverted even if the disk is full.
        _load(rules := nftables.render_node_table(config, node, members))
        known = _read_guest_names() if COMPLETE.exists() else []
        COMPLETE.unlink(missing_ok=True)
        for path, text in _format_settings(config).items():
            if write_if_changed(path, text):
                INDEX.unlink(missing_ok=True)
        write_if_changed(BOOT_RULES, rules)
    return _filter_running_guests(known)


def _disable() -> None:
    with file_lock(LOCK):
        _load(_format_deletion(nftables.NODE_TABLE) + _format_deletion(nftables.GUEST_TABLE))
        for path in (COMPLETE, GUEST_NAMES, BOOT_RULES, PORTS, INDEX, SETTINGS):
            path.unlink(missing_ok=True)


def sync_tables() -> list[str]:
    """Load both tables for the current members and guests. Return the problems."""
    _load_node_table()
    return _filter_running_guests()


def has_settings(config: FirewallConfig) -> bool:
    """Return whether this node's copies of the settings are those of an enabled firewall."""
    files = _format_settings(config).items()
    return all(path.exists() and path.read_bytes() == text.encode() for path, text in files)


def is_in_force(config: FirewallConfig) -> bool:
    """Return whether these settings were loaded without a problem, and the node's files match."""
    members = _list_member_addresses()
    with file_lock(LOCK):
        if not (config.enabled and COMPLETE.exists() and BOOT_RULES.exists()):
            return False
        rules = nftables.render_node_table(config, local_node_name(), members)
        return has_settings(config) and BOOT_RULES.read_bytes() == rules.encode()


def _format_settings(config: FirewallConfig) -> dict[Path, str]:
    return {
        SETTINGS: config.model_dump_json(by_alias=True, exclude_defaults=True),
        GUEST_NAMES: "".join(f"{name}\n" for name in config.filtered_guests),
    }


def _load_node_table() -> None:
    members = _list_member_addresses()
    with file_lock(LOCK):
        if (config := _read_settings()).enabled:
            rules = nftables.render_node_table(config, local_node_name(), members)
            _load(rules)
            write_if_changed(BOOT_RULES, rules)


def _list_member_addresses() -> list[str]:
    """Return none unless the cluster's own table protects the cluster's ports.

    That table also has the members' addresses on the networks for migration and replication.
    """
    conf = read_corosync_conf() if cluster_firewall.PATH.exists() else None
    if conf is None:
        return []
    chain = cluster_firewall.PATH.read_text().partition("chain members {")[2].partition("drop")[0]
    listed = [x for each in re.findall(r"saddr { (.+) }", chain) for x in each.split(", ")]
    return [*(address for node in conf.nodes for address in node.addresses), *listed]


def _filter_running_guests(skipped: Collection[str] = ()) -> list[str]:
    """skipped: the guests whose ports are known."""
    # The guests are queried without the lock, because a starting guest's hook may wait for it.
    found = query.Found()
    guests = _read_settings().filtered_guests.keys() - skipped
    for find in (query.find_vm_ports, query.find_container_ports) if guests else ():
        try:
            find(guests, found)
        except SlipwayError as error:
            found.problems.append(f"some running guests may be unfiltered: {error.message}")
    with file_lock(LOCK):
        known = _read_ports()
        # A known port keeps its MAC address, which a container could have changed since.
        _load_guest_table([*found.ports, *known, *_list_arrivals(known, found)])
        if found.problems:
            COMPLETE.unlink(missing_ok=True)
        else:
            COMPLETE.touch()
    return found.problems


def _list_arrivals(known: Iterable[GuestPort], found: query.Found) -> list[GuestPort]:
    arrival = {"arriving": False, "arrived": int(time.time())}
    return [
        x.model_copy(update=arrival) for x in known if x.arriving and x.guest in found.running_vms
    ]


def filter_changed_vms() -> None:
    """Filter hot-plugged NICs, and note the end of incoming migrations, for which no hook runs."""
    found, begin = query.Found(), time.time()
    changed = query.list_changed_vms(LAST_LOOK.stat().st_mtime if LAST_LOOK.exists() else 0)
    changed |= {port.guest for port in _read_ports() if port.arriving}
    query.find_vm_ports(changed.intersection(GUEST_NAMES.read_text().splitlines()), found)
    with file_lock(LOCK):
        known = {port.index: port for port in _read_ports()}
        new = [port for port in found.ports if port.index not in known]
        _add_ports([*new, *_list_arrivals(known.values(), found)])
        LAST_LOOK.touch()
        # Files are dated by a coarser clock.
        os.utime(LAST_LOOK, (begin - 1, begin - 1))


def is_filtered(guest: str) -> bool:
    """Return whether this node's copy of the settings gives a guest a firewall."""
    return guest in _read_guest_names()


def _read_guest_names() -> list[str]:
    return GUEST_NAMES.read_text().splitlines() if GUEST_NAMES.exists() else []


def filter_starting_guest(found: query.Found, *, arriving: bool = False) -> None:
    """Filter a guest's ports before it runs. Raises SlipwayError if it must not start."""
    if found.problems:
        raise SlipwayError(
            found.problems[0],
            hint="Connect the NIC to a Linux bridge, or run: "
            "slipway firewall guest GUEST --no-enabled",
            code=ErrorCode.CONFLICT,
        )
    with file_lock(LOCK):
        _add_ports([port.model_copy(update={"arriving": arriving}) for port in found.ports])


def _add_ports(new: Sequence[GuestPort]) -> None:
    """Load the chains of some ports, or else the whole table. Hold the lock."""
    if not new:
        return
    ports = {port.index: port for port in (*_read_ports(), *new)}.values()
    try:
        config = index.select_guests(INDEX.read_text(), {port.guest for port in new})
        _load(nftables.render_guest_chains(config, new))
    except (FileNotFoundError, ValueError, CommandFailed):
        # The table does not exist without ports, and another program may have deleted it.
        _load_guest_table(ports)
    else:
        write_atomically(PORTS, _PORT_LIST.dump_json(list(ports)))


def _read_ports() -> list[GuestPort]:
    return _PORT_LIST.validate_json(PORTS.read_text()) if PORTS.exists() else []


def _load_guest_table(candidates: Iterable[GuestPort]) -> None:
    """Of two ports with the same index, the later one counts. Hold the lock."""
    existing = {number for number, _ in socket.if_nameindex()}
    ports = list({port.index: port for port in candidates if port.index in existing}.values())
    config = _read_settings()
    _load(nftables.render_guest_table(config, ports))
    write_atomically(INDEX, index.format_index(config))
    write_atomically(PORTS, _PORT_LIST.dump_json(ports))


def _read_settings() -> FirewallConfig:
    try:
        return FirewallConfig.model_validate_json(SETTINGS.read_text())
    except FileNotFoundError:
        return FirewallConfig()
    except ValidationError:
        raise SlipwayError(
            "this node's copy of the firewall's settings is damaged",
            where=str(SETTINGS),
            hint="The node's service writes it again; see: slipway reconcile status",
        ) from None


def _format_deletion(table: str) -> str:
    return f"table {table}\ndelete table {table}\n"


def _load(rules: str) -> None:
    """Replace tables in one transaction. If it fails, the old rules stay in force."""
    run(["nft", "--file", "-"], input=rules)
