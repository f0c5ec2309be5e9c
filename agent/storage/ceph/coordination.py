"""The work that one server does for the whole cluster. It is harmless if two do it at once."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence

from agent.cluster.pacemaker.cib import Cib
from agent.configuration import change_section, read_section
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.node_entries import select_by_name
from agent.core.process import run
from agent.core.template import render
from agent.core.wait import poll_until
from agent.node.ceph import STORAGE
from agent.storage.ceph import osds, plan, query
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.model import (
    CLUSTER,
    EXTERNAL_MONITOR,
    GUEST_STORAGE,
    POOL,
    CephCluster,
    Members,
    Osd,
)
from agent.storage.entries import make_entry
from agent.storage.management.section import SECTION as STORAGES

# The autoscaler adds placement groups as the pool grows.
INITIAL_GROUPS = 32
MANAGER_POOL = ".mgr"
START_SECONDS = 30.0
GUEST_CAPS = ["mon", "profile rbd", "osd", f"profile rbd pool={POOL}"]
GUEST_CAPS += ["mgr", f"profile rbd pool={POOL}"]
log = logging.getLogger(__name__)


def update_cluster(change: Callable[[CephCluster], dict[str, object]]) -> CephCluster:
    """Change fields of Ceph's record, and return it. Raises SlipwayError."""

    def apply(cluster: CephCluster | None) -> CephCluster:
        if cluster is None:
            raise TransientError("Ceph's record is missing or damaged")
        return cluster.model_copy(update=change(cluster))

    current = CLUSTER.read(Cib().texts())
    return current if current and apply(current) == current else CLUSTER.update(Cib(), apply)


def coordinate(ceph: Ceph, members: Members) -> list[str]:
    """Bring Ceph into line with the members, and return what is being waited for."""
    cluster = members.require_cluster()
    _hold_nodes_in_maintenance(ceph, members, cluster)
    waiting = [*_place_monitors(ceph, members), *_retire_disks(ceph, members, cluster)]
    if not cluster.is_ready and (reason := _wait_for_daemons(ceph, cluster)):
        return [*waiting, reason]
    _configure_pool(ceph, cluster)
    _add_storage(ceph)
    if not cluster.is_ready:
        alert = render("agent/ceph/alert.xml")
        run(["cibadmin", "--modify", "--allow-create", "--scope=configuration", "-X", alert])
        update_cluster(lambda _: {"is_ready": True})
    # Each new disk's first start may allow a third copy, and changes no record.
    started = {each.uuid for each in query.read_osds(ceph) if each.has_run}
    online = (node for name, node in members.nodes.items() if name in members.online)
    if cluster.copies < plan.FULL_COPIES and any(set(node.disks) - started for node in online):
        waiting.append("new disks to start")
    return waiting


def _hold_nodes_in_maintenance(ceph: Ceph, members: Members, cluster: CephCluster) -> None:
    """Keep Ceph from copying a node's data elsewhere during a planned stop."""
    hosts = {each.node for each in query.read_osds(ceph)}
    held = tuple(node for node in members.in_maintenance if node in hosts)
    if ended := sorted(hosts.intersection(cluster.held).difference(held)):
        ceph.ask("osd unset-group", flags="noout", who=ended)
    update_cluster(lambda _: {"held": held})
    if held:
        ceph.ask("osd set-group", flags="noout", who=held)


def _place_monitors(ceph: Ceph, members: Members) -> list[str]:
    wanted = update_cluster(
        lambda old: {"monitors": plan.choose_monitors(old.monitors, members.nodes, members.online)}
    ).monitors
    monitors = query.read_monitors(ceph)
    obsolete = plan.select_obsolete_monitors(wanted, monitors)
    for name in obsolete:
        log.info("removing the monitor %s", name)
        ceph.ask("mon rm", name=name)
    left = {each.name for each in monitors} - {*wanted, *obsolete}
    if EXTERNAL_MONITOR not in {*wanted, *left}:
        update_cluster(lambda _: {"external": ""})
    return [f"a successor of the monitor {name}" for name in sorted(left)]


def _retire_disks(ceph: Ceph, members: Members, cluster: CephCluster) -> list[str]:
    """Drain the retiring disks and those of former members. A running OSD's node removes it."""
    found, waiting = query.read_osds(ceph), []
    for osd in found:
        if osd.uuid not in cluster.retiring and osd.node in ("", *members.links):
            continue
        if osd.is_in:
            ceph.ask("osd out", ids=[str(osd.id)])
        if not osd.is_up and osds.is_safe_to_destroy(ceph, osd):
            osds.purge_osd(ceph, osd)
        else:
            waiting.append(f"the data of {osd.name} to be copied to other disks")
    gone = set(cluster.retiring) - {each.uuid for each in query.read_osds(ceph)}
    update_cluster(lambda old: {"retiring": tuple(x for x in old.retiring if x not in gone)})
    for host in ceph.ask("osd tree")["nodes"]:
        if host["type"] == "host" and not host["children"] and host["name"] not in members.links:
            ceph.ask("osd crush rm", name=host["name"])
    return waiting


def _wait_for_daemons(ceph: Ceph, cluster: CephCluster) -> str:
    def is_enough(found: Sequence[Osd]) -> bool:
        return plan.count_hosts(found) >= cluster.copies

    if not is_enough(poll_until(is_enough, lambda: query.read_osds(ceph), START_SECONDS, 1)):
        return f"disks to start on {cluster.copies} nodes"
    absent = [each.name for each in query.read_monitors(ceph) if not each.in_quorum]
    return f"the monitor {', '.join(absent)}" if absent else ""


def _configure_pool(ceph: Ceph, cluster: CephCluster) -> None:
    """The number of copies only grows, so that a lost node never lowers it."""
    copies = max(cluster.copies, min(plan.count_hosts(query.read_osds(ceph)), plan.FULL_COPIES))
    if cluster.is_ready and copies == cluster.copies:
        return
    log.info("configuring the pool with %d copies", copies)
    settings = {
        "osd_pool_default_size": copies,
        "osd_pool_default_min_size": copies - 1,
        # Of two nodes, the survivor alone must be able to report the other.
        "mon_osd_min_down_reporters": copies - 1,
    }
    for name, value in settings.items():
        ceph.ask("config set", who="global", name=name, value=str(value))
    ceph.ask("osd pool create", pool=POOL, pg_num=INITIAL_GROUPS, size=copies)
    ceph.ask("osd pool application enable", pool=POOL, app="rbd")
    for pool in {POOL, MANAGER_POOL}.intersection(ceph.ask("osd pool ls")):
        ceph.ask("osd pool set", pool=pool, var="size", val=str(copies))
        ceph.ask("osd pool set", pool=pool, var="min_size", val=str(copies - 1))
    update_cluster(lambda _: {"copies": copies})


def check_storage_name() -> bool:
    """Return whether the storage exists. Raises SlipwayError if another one has its name."""
    configured = read_section(STORAGES)
    entries = select_by_name(configured, STORAGE).values()
    if any(each.to_storage() != GUEST_STORAGE for each in entries):
        raise SlipwayError(
            f"Ceph's storage is named {STORAGE}, and another storage has that name",
            hint=f"Move its disks, and run: slipway storage delete {STORAGE}",
            code=ErrorCode.CONFLICT,
        )
    return bool(entries)


def _add_storage(ceph: Ceph) -> None:
    if not check_storage_name():
        account = f"client.{GUEST_STORAGE.username}"
        key = ceph.ask("auth get-or-create-key", entity=account, caps=GUEST_CAPS)["key"]
        entry = {STORAGE: make_entry(GUEST_STORAGE, key)}
        change_section(STORAGES, lambda old: entry | old, summary=f"add the storage {STORAGE}")
