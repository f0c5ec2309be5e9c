"""Loads the baseline into this node's kernel, and keeps it in step with the running guests."""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.port_policy import format_vlan_range, list_vlan_ranges
from agent.network.baseline import nftables, query
from agent.network.baseline.nftables import Port
from agent.network.baseline.site import read_site
from agent.network.firewall.query import list_changed_vms
from agent.network.guest_networks.ports import list_active_containers

# The start hooks report ports once this exists. It has a file for each port that is not ordinary.
PORTS = Path("/run/slipway/baseline/ports")
LOCK = PORTS.with_name("lock")
# VMs whose status is older than this file have been read, and so have all containers.
LAST_LOOK = PORTS.with_name("last-look")


def reconcile_baseline() -> None:
    """Load the tables for the current members and guests."""
    PORTS.mkdir(parents=True, exist_ok=True)
    _look_at_guests(reload=True)


def reconcile_vm_ports() -> None:
    """Follow the NICs that another tool has plugged into running VMs."""
    _look_at_guests(reload=False)


def _look_at_guests(*, reload: bool) -> None:
    begin, since = time.time(), LAST_LOOK.stat().st_mtime if LAST_LOOK.exists() else 0
    found = [*_collect(query.list_running_vm_ports, list_changed_vms(since))]
    found += _collect(query.list_running_container_ports, () if since else list_active_containers())
    _update(found, reload=reload)
    LAST_LOOK.touch()
    # Files are dated by a coarser clock.
    os.utime(LAST_LOOK, (begin - 1, begin - 1))


def _collect(find: Callable[[str], Iterable[Port]], guests: Iterable[str]) -> Iterator[Port]:
    """One unreadable guest must not keep the rules from all others."""
    for guest in guests:
        try:
            yield from find(guest)
        except (SlipwayError, ValueError) as error:
            warn(f"the NICs of {guest} cannot be read, so they get no exception: {error}")


def update_ports(found: Iterable[Port]) -> None:
    """Put the policies of some ports in force. Before the first load, `found` is not read."""
    if PORTS.exists():
        _update(list(found), reload=False)


def _update(found: list[Port], *, reload: bool) -> None:
    with file_lock(LOCK):
        new = []
        for port in found:
            path, text = PORTS / str(port.index), port.model_dump_json()
            if path.exists():
                reload |= path.read_text() != text
            elif port.is_ordinary:
                continue
            else:
                new.append(port)
            write_atomically(path, text)
        try:
            if new and not reload:
                _load(nftables.render_ports(new))
        except CommandFailed:
            # Another program may have deleted the tables.
            reload = True
        for port in _load_tables() if reload else found:
            _join_vlans(port)


def _load_tables() -> list[Port]:
    """Return the ports that the tables have. Hold the lock."""
    # The ports are listed last, because one on Open vSwitch that vanishes fails the transaction.
    site = read_site()
    existing, known = dict(socket.if_nameindex()), []
    for path in PORTS.glob("[0-9]*"):
        port = Port.model_validate_json(path.read_text())
        if existing.get(port.index) == port.name:
            known.append(port)
        else:
            path.unlink()
    try:
        _load(nftables.render_tables(site, known))
    except CommandFailed:
        # A kernel without nft_meta_bridge cannot tell bridges apart, so it guards them all.
        _load(nftables.render_tables(replace(site, isolated_bridges=()), known))
    return known


def _join_vlans(port: Port) -> None:
    """Let the bridge pass a trunk's VLANs. The rules drop all others, so none is ever removed."""
    ranges, native = list_vlan_ranges(port.policy.trunks), port.vlan or 1
    if ranges and not port.is_on_ovs:
        below = (range(x.start, min(x.stop, native)) for x in ranges)
        above = (range(max(x.start, native + 1), x.stop) for x in ranges)
        tagged = map(format_vlan_range, filter(None, (*below, *above)))
        lines = (f"vlan add dev {port.name} vid {each}\n" for each in tagged)
        # A bridge that is not VLAN-aware needs none of this, and the guest may have stopped.
        run(["bridge", "-force", "-batch", "-"], input="".join(lines), check=False)
    elif ranges and port.vlan:
        setting = ("set", "Port", port.name, "vlan_mode=native-untagged")
        run(["ovs-vsctl", "--timeout=30", "--if-exists", *setting])


def _load(rules: str) -> None:
    """If the transaction fails, the old rules stay in force."""
    run(["nft", "--file", "-"], input=rules)
