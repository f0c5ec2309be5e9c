"""Keeps fenced members out of Ceph, so that a failed watchdog cannot cause a second writer.

A member is blocked from its fencing until it asks to be admitted, which it does only while it has
no image open. Its record `ceph-admitted-NODE` holds the time of that request.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from ipaddress import ip_address
from xml.etree import ElementTree

from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.crm_mon import PacemakerView
from agent.cluster.pacemaker.query import run_query
from agent.cluster.store.registry import CEPH_ADMISSIONS
from agent.core.errors import TransientError
from agent.core.ports import format_host
from agent.storage.ceph import query
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.model import Members

# Ceph's default is one hour, after which a node that still runs could write again.
EXPIRY_SECONDS = 10 * 365 * 86400.0
log = logging.getLogger(__name__)


def select_fenced(view: PacemakerView, admitted: Mapping[str, int], now: float) -> dict[str, int]:
    """Return the time of each node's fencing, unless it has been admitted since. Pure."""
    times = sorted(
        (int(datetime.fromisoformat(event.completed).timestamp()), event.target)
        for event in view.fenced
        if event.status == "success" and event.completed and event.action != "on"
    )
    # An admission by a clock that was ahead must not hide the fencing of a node that is gone.
    valid = {x: time for x, time in admitted.items() if time <= now or x in view.online}
    return {node: time for time, node in times if time > valid.get(node, 0)}


def parse_view(xml: str) -> PacemakerView:
    """Parse crm_mon's XML. Raises TransientError if it could not read the fencing history."""
    history = ElementTree.fromstring(xml).find("fence_history")
    if history is not None and history.get("status", "0") != "0":
        raise TransientError("Pacemaker's fencing history cannot be read")
    return crm_mon.parse_status(xml)


def read_fenced() -> dict[str, int]:
    """Return the nodes that must be blocked, with the time of their fencing."""
    view = parse_view(run_query("crm_mon", "--one-shot", "--output-as=xml", "--fence-history=3"))
    return select_fenced(view, CEPH_ADMISSIONS.read_all(Cib().texts()), datetime.now().timestamp())


def update_blocklist(ceph: Ceph, admit: str = "") -> tuple[str, ...]:
    """Block the fenced members, unblock `admit`, and return the blocked ones."""
    # This waits for the monitors, so it comes before the decisions, which must be recent.
    blocked = query.read_blocked_addresses(ceph)
    members, fenced = query.read_members(), read_fenced()
    missing = [x for x in fenced if x in members.links and {*members.list_addresses(x)} - blocked]
    for node in missing:
        log.info("blocking %s, which was fenced", node)
        _change(ceph, "add", members.list_addresses(node))
        _replace_manager(ceph, node)
        if ids := [str(x.id) for x in query.read_osds(ceph) if x.node == node and x.is_up]:
            # Without `definitely_dead`, Ceph waits until a surviving OSD's read lease has expired.
            ceph.ask("osd down", ids=ids)
    if missing:
        # One of them may have been admitted through another server meanwhile.
        fenced = read_fenced()
    _unblock(ceph, members, {*missing, admit} - fenced.keys())
    return members.select_blocked(query.read_blocked_addresses(ceph))


def _unblock(ceph: Ceph, members: Members, nodes: Collection[str]) -> None:
    blocked = query.read_blocked_addresses(ceph)
    for node in nodes:
        if addresses := blocked.intersection(members.list_addresses(node)):
            log.info("admitting %s", node)
            _change(ceph, "rm", addresses)
            _replace_manager(ceph, node)


def _replace_manager(ceph: Ceph, node: str) -> None:
    """A manager that was active while it was blocked has failed modules until it restarts."""
    if ceph.ask("mgr stat").get("active_name") == node:
        ceph.ask("mgr fail", who=node)


def _change(ceph: Ceph, action: str, addresses: Iterable[str]) -> None:
    for address in addresses:
        entry = f"{format_host(address)}:0/{ip_address(address).max_prefixlen}"
        ceph.ask(
            "osd blocklist", range="range", blocklistop=action, addr=entry, expire=EXPIRY_SECONDS
        )
