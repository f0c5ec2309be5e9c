"""Creates and starts this node's monitor, manager and OSDs. Each step can be repeated."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from agent.ceph.client import ADMIN_KEYRING, read_json, run_ceph
from agent.ceph.disks import Partition
from agent.ceph.model import CephConfig
from agent.core import ports
from agent.core.errors import OperatorRequiredError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.node.disk.query import find_signatures
from agent.node.systemd import Systemd

STATE = Path("/var/lib/ceph")
MONITOR_KEYRING = Path("/etc/ceph/slipway-monitor.keyring")
AS_MONITOR = ("--name=mon.", f"--keyring={MONITOR_KEYRING}")
AS_CEPH = ("--setuser=ceph", "--setgroup=ceph")
MKFS_SECONDS = 600


def ensure_monitor(config: CephConfig, node: str) -> None:
    """Start the monitor. Only the founder creates one without the map of the running monitors."""
    folder = STATE / f"mon/ceph-{node}"
    marker = folder / "slipway-fsid"
    if not marker.exists() or marker.read_text() != config.fsid:
        _set_aside(folder, f"ceph-mon@{node}.service")
        folder.parent.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=folder.parent) as temporary:
            monmap, store = Path(temporary, "monmap"), Path(temporary, "store")
            if config.founder == node:
                endpoint = ports.format_endpoint(config.monitors[node], ports.CEPH_MONITOR)
                create = ["--create", f"--fsid={config.fsid}", "--set-min-mon-release", "reef"]
                run(["monmaptool", *create, "--addv", node, f"[v2:{endpoint}]", monmap])
            else:
                run_ceph(*AS_MONITOR, "mon", "getmap", "-o", monmap)
            sources = ["--monmap", str(monmap), "--keyring", str(MONITOR_KEYRING)]
            run(["ceph-mon", "--mkfs", "-i", node, "--mon-data", store, *sources, "--log-file="])
            (store / marker.name).write_text(str(config.fsid))
            _give_to_ceph(store)
            run(["sync", "--file-system", store])
            store.rename(folder)
    _start("mon", node)


def write_monitor_keyring(config: CephConfig) -> None:
    """Write the monitors' key, with which a node obtains all other keys."""
    key = config.secret.get_secret_value() if config.secret else ""
    text = f'[mon.]\n\tkey = {key}\n\tcaps mon = "allow *"\n'
    write_atomically(MONITOR_KEYRING, text, mode=0o600)


def ensure_admin_key() -> None:
    """Fetch the administrator's key, with which this node runs Ceph's commands."""
    caps = (word for daemon in ("mon", "osd", "mgr", "mds") for word in (daemon, "allow *"))
    text = run_ceph(*AS_MONITOR, "auth", "get-or-create", "client.admin", *caps).stdout
    write_atomically(ADMIN_KEYRING, text, mode=0o600)


def ensure_manager(node: str) -> None:
    """Start the manager."""
    folder = STATE / f"mgr/ceph-{node}"
    if not (folder / "keyring").exists():
        caps = ("mon", "allow profile mgr", "osd", "allow *", "mds", "allow *")
        _save_key(folder, "get-or-create", f"mgr.{node}", *caps)
    _start("mgr", node)


def ensure_osd(partition: Partition, known: Mapping[str, Mapping[str, Any]]) -> None:
    """Start a partition's OSD. `known` has Ceph's records of all OSDs by UUID.

    A partition is formatted only if no OSD has ever run on it, and it holds nothing else.
    """
    record = known.get(partition.uuid)
    if record is None and find_signatures([partition.path]):
        raise OperatorRequiredError(
            "the partition holds data, but is not an OSD of this Ceph cluster",
            where=partition.path,
            hint="To erase it, run: wipefs --all PARTITION",
        )
    number = record["osd"] if record else read_json("osd", "new", partition.uuid)["osdid"]
    folder, name = STATE / f"osd/ceph-{number}", f"osd.{number}"
    marker = folder / "slipway-partition"
    if not marker.exists() or marker.read_text() != partition.uuid:
        # Ceph reuses the numbers of removed OSDs.
        _set_aside(folder, f"ceph-osd@{number}.service")
        caps = ("mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *")
        folder.mkdir(parents=True)
        shutil.chown(partition.path, "ceph", "ceph")
        has_run = record is not None and record["up_from"] > 0
        if has_run or _is_formatted(partition):
            prime = ["prime-osd-dir", "--dev", partition.path, "--path", str(folder)]
            run(["ceph-bluestore-tool", *prime, "--no-mon-config"])
            _save_key(folder, "get-or-create", name, *caps)
        else:
            (folder / "block").symlink_to(partition.path)
            _save_key(folder, "get-or-create", name, *caps)
            mkfs = ["--mkfs", "-i", str(number), "--osd-uuid", partition.uuid, *AS_CEPH]
            run(["ceph-osd", *mkfs], timeout=MKFS_SECONDS)
        write_atomically(marker, partition.uuid)
    _start("osd", str(number))


def _is_formatted(partition: Partition) -> bool:
    shown = run(["ceph-bluestore-tool", "show-label", "--dev", partition.path], check=False)
    return not shown.status and json.loads(shown.stdout)[partition.path].get("ready") == "ready"


def _save_key(folder: Path, *auth: str) -> None:
    write_atomically(folder / "keyring", run_ceph("auth", *auth).stdout, mode=0o600)
    _give_to_ceph(folder)


def _give_to_ceph(folder: Path) -> None:
    run(["chown", "--recursive", "--no-dereference", "ceph:ceph", folder])


def _set_aside(folder: Path, unit: str) -> None:
    if folder.exists():
        run(["systemctl", "disable", "--now", unit])
        os.rename(folder, folder.with_name(f"former-{time.time_ns()}-{folder.name}"))


def _start(kind: str, name: str) -> None:
    Systemd().bring_up((f"ceph-{kind}.target", f"ceph-{kind}@{name}.service"))
