"""Brings this node's part of Ceph into line with its settings and the cluster's records.

Its reconciler runs this after each change of the records, and after each fencing. Every step
can be interrupted and repeated.
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import CEPH_ADMISSIONS, CEPH_ERRORS
from agent.core.caller import acting_as
from agent.core.errors import SlipwayError, TransientError
from agent.core.hints import request_run
from agent.core.host import read_ram_bytes
from agent.core.lock import file_lock
from agent.core.obstacle import describe_error_with_remedy
from agent.core.process import run
from agent.node import ceph as node_ceph
from agent.node import ceph_packages
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER
from agent.storage import connection, registry
from agent.storage.ceph import admission, client, crashes, file_system, keys
from agent.storage.ceph import member_operations as servers
from agent.storage.ceph import monitors, node_files, osds, plan, query, tuning
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.coordination import coordinate, update_ceph_record, update_settings
from agent.storage.ceph.daemons import stop_daemon
from agent.storage.ceph.model import CLUSTER, NODES, CephCluster, Members, is_own_storage

LOCK = Path("/run/slipway/ceph/sync.lock")
# An error must fit into a CIB attribute and a line of output.
ERROR_CHARACTERS = 400


def lock_node() -> AbstractContextManager[None]:
    """Hold the lock for changing this node's disks and daemons."""
    return file_lock(LOCK)


def synchronize() -> list[str]:
    """Do what can be done now, and return what is being waited for. Raises SlipwayError, OSError.

    The reconciler retries for as long as anything is left to do.
    """
    waiting = None
    try:
        with lock_node():
            is_member = local_daemons.is_cluster_configured()
            waiting = _publishing_errors(_synchronize_member) if is_member else []
            return waiting
    finally:
        if waiting != []:
            request_run("ceph")


def _publishing_errors(work: Callable[[], list[str]]) -> list[str]:
    own = local_node_name()
    if not local_daemons.is_online(own):
        return ["this node to be online in a cluster with quorum"]
    try:
        waiting = work()
    except TransientError as error:
        return [error.message]
    except (SlipwayError, OSError) as error:
        text = str(describe_error_with_remedy(error))[:ERROR_CHARACTERS]
        if CEPH_ERRORS[own].read(Cib().texts()) != text:
            CEPH_ERRORS[own].write(Cib(), text)
        raise
    CEPH_ERRORS[own].delete_if_unchanged(Cib(), Cib().texts())
    return waiting


def _synchronize_member() -> list[str]:
    config, members = node_ceph.load(), query.read_members()
    if not config.disks and not CLUSTER.exists(members.texts):
        NODES[members.own].delete_if_unchanged(Cib(), members.texts)
        return []
    node = query.describe_own_node(members, config)
    if NODES[members.own].read(members.texts) != node:
        NODES[members.own].write(Cib(), node)
    if config.disks and not node.is_server:
        # A rollback to a system from before Ceph was set up removes the packages.
        ceph_packages.install()
        return ["the next run, after the installation of Ceph's packages"]
    if config.cephfs:
        # The cluster's record holds it from now on.
        update_settings(cephfs=True)
        node_ceph.save(config.model_copy(update={"cephfs": None}))
    _found_cluster(query.read_members(), config)
    members = query.read_members()
    if (cluster := members.cluster) is None:
        return []
    node_files.write_node_files(members, cluster, node)
    waiting = _run_server(members, cluster) if node.is_server else []
    if not node.is_server and cluster.is_ready:
        admission.admit_this_node()
    return [*waiting, *_connect_storage()]


def _found_cluster(members: Members, config: node_ceph.CephConfig) -> None:
    """Of several nodes that try this at once, one creates the record."""
    if cluster := members.cluster:
        is_lost = cluster.founder == members.own and not keys.read_monitor_key(cluster.fsid)
        if not cluster.is_formed and (is_lost or cluster.founder not in members.links):
            CLUSTER.delete_if_unchanged(Cib(), members.texts)
    elif cluster := plan.plan_cluster(str(uuid.uuid4()), members.own, members.nodes, config):
        keys.save_monitor_key(cluster.fsid, keys.format_monitor_keyring(keys.generate_key()))
        if not CLUSTER.create(Cib(), cluster):
            keys.monitor_keyring_path(cluster.fsid).unlink()


def _run_server(members: Members, cluster: CephCluster) -> list[str]:
    _fetch_monitor_key(members, cluster)
    has_monitor = cluster.monitors.get(members.own) == members.nodes[members.own].address
    waiting = []
    try:
        if has_monitor:
            monitors.start_monitor(cluster, members.own)
    except monitors.PredecessorError as error:
        # This node may be the coordinator that removes it.
        waiting.append(error.message)
    keys.fetch_admin_key(cluster.fsid)
    update_ceph_record(lambda _: {"is_formed": True})
    admission.admit_this_node()
    with client.connect() as ceph:
        _write_tunables(ceph, members, cluster)
        if has_monitor:
            monitors.start_manager(ceph, members.own)
        elif members.own not in (each.name for each in query.read_monitors(ceph)):
            monitors.retire_monitor(members.own)
            file_system.retire_server(members.own)
        failures: list[SlipwayError] = []
        waiting += _run_osds(ceph, cluster, failures.append)
        if (members := query.read_members()).list_online_servers()[:1] == [members.own]:
            waiting += coordinate(ceph, members)
            _delete_former_members(members)
        elif not cluster.is_ready or cluster.retiring:
            # This node takes over if the coordinator fails.
            waiting.append("the coordinating node")
        if has_monitor and members.settings.cephfs:
            file_system.start_server(ceph, members.own)
        crashes.report_crashes(ceph)
    if failures:
        raise failures[0]
    return waiting + _restart_pinned_daemons(members)


def _restart_pinned_daemons(members: Members) -> list[str]:
    """After the upgrade's reboot, the daemons start before their file has been replaced."""
    if node_files.PINNED.exists():
        stopping = servers.StopRequest(nodes=sorted({members.own, *members.in_maintenance}))
        if reason := servers.explain_unsafe_stop(stopping):
            return [f"a safe moment to restart the daemons: {reason}"]
        run(["systemctl", "try-restart", "ceph-mon@*", "ceph-mgr@*", "ceph-osd@*"])
        node_files.PINNED.unlink()
    return []


def _write_tunables(ceph: Ceph, members: Members, cluster: CephCluster) -> None:
    """Every server does this, because the coordinator may be the last to be upgraded."""
    tuning.write_defaults(ceph, has_run=cluster.is_ready)
    if disks := len(members.nodes[members.own].disks):
        has_run = bool(osds.list_local_osds())
        tuning.write_memory(ceph, members.own, read_ram_bytes(), disks, has_run=has_run)


def _fetch_monitor_key(members: Members, cluster: CephCluster) -> None:
    def is_current(keyring: str) -> bool:
        return bool(keyring) and members.settings.key in ("", keys.digest_keyring(keyring))

    keys.use_next_key(cluster.fsid, members.settings.key)
    request = servers.KeyRequest(fsid=cluster.fsid)
    for node in (cluster.founder, *members.list_online_servers()):
        if is_current(keys.read_monitor_key(cluster.fsid)):
            return
        if node in members.online - {members.own}:
            with suppress(SlipwayError), acting_as(THIS_MEMBER):
                if is_current(keyring := router.call(servers.send_monitor_key, request, node)):
                    keys.save_monitor_key(cluster.fsid, keyring)
    if not is_current(keys.read_monitor_key(cluster.fsid)):
        raise TransientError("no online member has sent the key of Ceph's monitors yet")


def _run_osds(
    ceph: Ceph, cluster: CephCluster, failed: Callable[[SlipwayError], None]
) -> Iterator[str]:
    """One broken disk does not keep the others from starting."""
    known = {each.uuid: each for each in query.read_osds(ceph)}
    # These were removed while this node or their disk was down.
    osds.forget_disks(osds.list_local_osds().keys() - known.keys())
    own = [str(each) for each in node_ceph.load().disks]
    osds.grant_access(own)
    for disk in own:
        osd = known.get(disk)
        try:
            if osd is None or disk not in cluster.retiring:
                osds.start_osd(ceph, disk, osd)
            elif not osd.is_in and osds.is_safe_to_destroy(ceph, osd):
                stop_daemon("osd", str(osd.id))
                osds.purge_osd(ceph, osd)
                osds.forget_disks([disk])
                yield f"the record of {osd.name} to be updated"
            else:
                yield f"the data of {osd.name} to be copied to other disks"
        except SlipwayError as error:
            failed(error)


def _delete_former_members(members: Members) -> None:
    for family in (NODES, CEPH_ADMISSIONS, CEPH_ERRORS):
        for name in set(family.list_keys(members.texts)) - members.links.keys():
            family[name].delete_if_unchanged(Cib(), members.texts)


def _connect_storage() -> list[str]:
    """At boot, the storages cannot be connected while this node is still blocked."""
    own = {name for name, storage in registry.load().items() if is_own_storage(storage)}
    if own.isdisjoint(connection.list_inactive_storages()):
        return []
    return [f"the storage {x}: {why}" for x, why in connection.connect_all().items() if x in own]


def clean_up_after_leaving() -> None:
    """Stop the daemons of a node that has left its cluster. Its disks keep their data."""
    if not node_files.RULES.exists():
        return
    with lock_node():
        monitors.retire_monitor(local_node_name())
        file_system.retire_server(local_node_name())
        osds.forget_disks(osds.list_local_osds())
        for path in (*keys.FOLDER.glob("*.keyring"), admission.ADMITTED, osds.UDEV_RULES):
            path.unlink(missing_ok=True)
        node_files.delete_node_files()
