"""Creates, starts and retires this node's monitor and manager."""

from __future__ import annotations

import logging
import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import render
from agent.storage.ceph import client, keys, query
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.daemons import (
    AS_CEPH,
    DATA,
    flush_directory,
    give_to_ceph,
    start_daemon,
    stop_daemon,
)
from agent.storage.ceph.model import EXTERNAL_MONITOR, CephCluster
from agent.storage.ceph.node_files import format_monitor, render_config

MANAGER_CAPS = ["mon", "allow profile mgr", "osd", "allow *", "mds", "allow *"]
# A store cannot be used at another address.
ADDRESS_MARKER = "slipway-address"
log = logging.getLogger(__name__)


class PredecessorError(TransientError):
    """Ceph still has a monitor with this node's name and another address."""


def _store(name: str) -> Path:
    return DATA / "mon" / f"ceph-{name}"


def _is_store_of(cluster: CephCluster, name: str) -> bool:
    marker = _store(name) / "slipway-fsid"
    return marker.exists() and marker.read_text() == cluster.fsid


def start_monitor(cluster: CephCluster, name: str) -> None:
    """Start the monitor, after creating its store if necessary. Raises SlipwayError or OSError."""
    marker = _store(name) / ADDRESS_MARKER
    has_moved = marker.exists() and marker.read_text() != cluster.monitors[name]
    if has_moved or not _is_store_of(cluster, name):
        _create_store(cluster, name)
    elif not marker.exists():
        write_atomically(marker, cluster.monitors[name], mode=0o644)
    keyring, own = keys.read_monitor_key(cluster.fsid), _store(name) / "keyring"
    if keys.parse_key(keyring) != keys.parse_key(own.read_text() if own.exists() else ""):
        log.info("giving the monitor its new key")
        stop_daemon("mon", name)
        write_atomically(own, keyring)
        give_to_ceph(own)
    start_daemon("mon", name)


def rebuild_monitor(cluster: CephCluster, name: str) -> None:
    """Replace the monitor's store with an empty one, which copies that of the others."""
    _create_store(cluster, name)
    start_daemon("mon", name)


def _create_store(cluster: CephCluster, name: str) -> None:
    """The old store is retired only when the new one exists."""
    log.info("creating the monitor")
    new = _store(name).with_name(f"new-{name}")
    shutil.rmtree(new, ignore_errors=True)
    with TemporaryDirectory(dir="/run") as scratch:
        monmap, keyring = Path(scratch, "monmap"), Path(scratch, "keyring")
        _write_monitor_map(cluster, name, monmap)
        keyring.write_text(keys.read_monitor_key(cluster.fsid))
        new.mkdir(mode=0o750)
        give_to_ceph(Path(scratch), new)
        inputs = ("--monmap", monmap, "--keyring", keyring)
        run(["ceph-mon", "--mkfs", "--id", name, "--mon-data", new, *inputs, *AS_CEPH])
    (new / "slipway-fsid").write_text(cluster.fsid)
    (new / ADDRESS_MARKER).write_text(cluster.monitors[name])
    flush_directory(new)
    retire_monitor(name)
    new.rename(_store(name))


def _write_monitor_map(cluster: CephCluster, own: str, path: Path) -> None:
    # Two monitors that started from an initial map again would form an empty cluster.
    if cluster.is_formed:
        address = cluster.monitors[own]
        with client.connect(keys.MONITOR, keys.monitor_keyring_path(cluster.fsid)) as ceph:
            known = {each.name: each.address for each in query.read_monitors(ceph)}
            if known.get(own, address) != address:
                raise PredecessorError("this node's previous monitor has not been removed yet")
            path.write_bytes(ceph.read("mon getmap"))
        return
    argv = ["monmaptool", "--create", "--fsid", cluster.fsid, "--set-min-mon-release", "reef"]
    for name, address in cluster.monitors.items():
        argv += ["--addv", name, format_monitor(address)]
    run([*argv, path])


def start_manager(ceph: Ceph, name: str) -> None:
    """Start the manager. Raises SlipwayError or OSError."""
    keys.fetch_daemon_key(ceph, "mgr", name, MANAGER_CAPS)
    start_daemon("mgr", name)


def retire_monitor(name: str) -> None:
    """Stop the monitor and the manager. The last store is kept, for a recovery by hand."""
    if _store(name).exists():
        log.info("retiring the monitor")
        stop_daemon("mgr", name)
        stop_daemon("mon", name)
        kept = _store(name).with_name(f"retired-{name}")
        shutil.rmtree(kept, ignore_errors=True)
        _store(name).rename(kept)


def render_external_script(cluster: CephCluster) -> str:
    """Return the script that sets the third monitor up. It holds the monitors' key."""
    address, keyring = cluster.monitors.get(EXTERNAL_MONITOR), keys.read_monitor_key(cluster.fsid)
    if not address:
        raise SlipwayError("this cluster has no external monitor", code=ErrorCode.NOT_FOUND)
    if not keyring:
        raise SlipwayError(
            "this node lacks the key of Ceph's monitors",
            hint="Run the command on a node with Ceph disks.",
            code=ErrorCode.NOT_FOUND,
        )
    return render(
        "agent/ceph/external-monitor.sh",
        name=EXTERNAL_MONITOR,
        fsid=cluster.fsid,
        config=render_config(cluster, EXTERNAL_MONITOR, address),
        keyring=keyring,
    )
