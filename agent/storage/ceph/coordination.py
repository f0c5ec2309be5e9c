"""The work that one server does for the whole cluster. It is harmless if two do it at once."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence

from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import TransientError
from agent.core.process import run
from agent.core.template import render
from agent.core.wait import poll_until
from agent.node.ceph import STORAGE
from agent.storage.ceph import file_system, osds, plan, pools, query
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.model import (
    CLUSTER,
    EXTERNAL_MONITOR,
    GUEST_STORAGE,
    POOL,
    SETTINGS,
    CephCluster,
    CephSettings,
    Members,
    Osd,
)

START_SECONDS = 30.0
# A monitor that has been down for so long is replaced, if another server can run one.
DEAD_SECONDS = 1800
log = logging.getLogger(__name__)


def update_ceph_record(change: Callable[[CephCluster], dict[str, object]]) -> CephCluster:
    """Change fields of Ceph's record, and return it. Raises SlipwayError."""

    def apply(cluster: CephCluster | None) -> CephCluster:
        if cluster is None:
            raise TransientError("Ceph's record is missing or damaged")
        return cluster.model_copy(update=change(cluster))

    current = CLUSTER.read(Cib().texts())
    return current if current and apply(current) == current else CLUSTER.update(Cib(), apply)


def update_settings(**changes: object) -> CephSettings:
    """Change fields of the administrator's settings, and return them. Raises SlipwayError."""
    return SETTINGS.update(Cib(), lambda old: (old or CephSettings()).model_copy(update=changes))


def coordinate(ceph: Ceph, members: Members) -> list[str]:
    """Bring Ceph into line with the members, and return what is being waited for."""
    cluster = members.require_cluster()
    _hold_nodes_in_maintenance(ceph, members, cluster)
    waiting = [*_place_monitors(ceph, members), *_retire_disks(ceph, members, cluster)]
    if not cluster.is_ready and (reason := _wait_for_daemons(ceph, cluster)):
        return [*waiting, reason]
    _configure_pools(ceph, members, cluster)
    pools.add_storages(ceph)
    if not cluster.is_ready:
        alert = render("agent/ceph/alert.xml")
        run(["cibadmin", "--modify", "--allow-create", "--scope=configuration", "-X", alert])
        update_ceph_record(lambda _: {"is_ready": True})
    if members.settings.cephfs:
        waiting += file_system.create_file_system(ceph)
    # Each new disk's first start may allow a third copy or another pool, and changes no record.
    started = {each.uuid for each in query.read_osds(ceph) if each.has_run}
    online = (node for name, node in members.nodes.items() if name in members.online)
    if any(set(node.disks) - started for node in online):
        waiting.append("new disks to start")
    return waiting


def _hold_nodes_in_maintenance(ceph: Ceph, members: Members, cluster: CephCluster) -> None:
    """Keep Ceph from copying a node's data elsewhere during a planned stop."""
    hosts = {each.node for each in query.read_osds(ceph)}
    held = tuple(node for node in members.in_maintenance if node in hosts)
    if ended := sorted(hosts.intersection(cluster.held).difference(held)):
        ceph.ask("osd unset-group", flags="noout", who=ended)
    update_ceph_record(lambda _: {"held": held})
    if held:
        ceph.ask("osd set-group", flags="noout", who=held)


def _place_monitors(ceph: Ceph, members: Members) -> list[str]:
    monitors, now = query.read_monitors(ceph), int(time.time())

    def place(old: CephCluster) -> dict[str, object]:
        absent = plan.track_absence(old.absent, monitors, members.in_maintenance, now)
        dead = [name for name, since in absent.items() if now - since > DEAD_SECONDS]
        # The members may have published other addresses since this run began.
        current = query.read_members()
        chosen = plan.choose_monitors(
            old.monitors, current.nodes, current.online, dead=dead, placed=current.settings.monitors
        )
        return {"monitors": chosen, "absent": absent}

    wanted = update_ceph_record(place).monitors
    monitors = query.read_monitors(ceph)
    obsolete = plan.select_obsolete_monitors(wanted, monitors)
    for name in obsolete:
        log.info("removing the monitor %s", name)
        ceph.ask("mon rm", name=name)
    left = {each.name for each in monitors} - {*wanted, *obsolete}
    if EXTERNAL_MONITOR not in {*wanted, *left}:
        update_ceph_record(lambda _: {"external": ""})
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
    update_ceph_record(lambda old: {"retiring": tuple(x for x in old.retiring if x not in gone)})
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


def _configure_pools(ceph: Ceph, members: Members, cluster: CephCluster) -> None:
    """The number of copies only grows, so that a lost node never lowers it."""
    found, known = query.read_osds(ceph), pools.read_pools(ceph)
    if not cluster.is_ready:
        (main, *_) = (*plan.list_usable_classes(found, cluster.copies), "")
        disks = sum(main in ("", each.device_class) for each in found)
        pools.create_pool(ceph, POOL, cluster.copies, disks, main)
        if main:
            pools.limit_to_class(ceph, main)
        known = pools.read_pools(ceph)
    hosts = min((plan.count_hosts(each.select_disks(found)) for each in known), default=0)
    copies = max(cluster.copies, min(hosts, plan.FULL_COPIES))
    if not cluster.is_ready or copies != cluster.copies:
        log.info("configuring the pools with %d copies", copies)
        pools.set_copies(ceph, copies)
        update_ceph_record(lambda _: {"copies": copies})
    if not all(each.device_class for each in known):
        pools.classify_in_place(ceph, found)
    pools.add_class_pools(ceph, found, copies)


def check_storage_name() -> bool:
    """Return whether the storage exists. Raises SlipwayError if another one has its name."""
    return pools.check_storage(STORAGE, GUEST_STORAGE)
