"""Prepares this node for a guest that uses Ceph: fenced members are blocked, and this one is not.

libvirt's hook calls this module, so it must not call libvirt.
"""

from __future__ import annotations

import json
import time
from contextlib import suppress
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import CEPH_ADMISSIONS
from agent.core.errors import OperatorRequiredError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.node.hypervisor import RUNNING_VMS
from agent.storage.ceph import blocklist
from agent.storage.ceph import member_operations as servers
from agent.storage.ceph import query
from agent.storage.ceph.member_calls import call_server
from agent.storage.ceph.model import CLUSTER, FILE_FOLDER, MONITOR_HOSTS, POOL

# The fenced members at this boot's last admission. While they are the same, nothing is to be done.
ADMITTED = Path("/run/slipway/ceph/admitted")
LOCK = Path("/run/slipway/ceph/admission.lock")
MAPPED_IMAGES = Path("/sys/bus/rbd/devices")
BLOCK_DEVICES = Path("/sys/block")


def admit_this_node() -> None:
    """Raises TransientError while Ceph is unavailable, and OperatorRequiredError."""
    with file_lock(LOCK):
        own, fenced = local_node_name(), blocklist.read_fenced()
        before = json.loads(ADMITTED.read_text()) if ADMITTED.exists() else None
        if before == fenced or not CLUSTER.exists(Cib().texts()):
            return
        ADMITTED.unlink(missing_ok=True)
        is_idle = not has_open_images()
        # After a boot, Pacemaker learns of this node's own fencing up to half a minute later.
        if is_idle and (before is None or own in fenced):
            # This node's clock may be behind those that recorded the fencing.
            CEPH_ADMISSIONS[own].write(Cib(), max(int(time.time()), fenced.pop(own, 0)))
        request = servers.BlocklistRequest(admit=own if is_idle else "")
        if own in call_server(servers.update_blocklist, request, query.read_members()):
            raise OperatorRequiredError(
                f"{own} was fenced, and stays blocked in Ceph while guests from before still run",
                hint="Reboot this node, and check why its watchdog did not reset it.",
            )
        write_atomically(ADMITTED, json.dumps(fenced))


def has_open_images() -> bool:
    """Return whether a VM or a container on this node has a disk in Ceph open."""
    for pid_file in RUNNING_VMS.glob("*.pid"):
        # Any guest may stop meanwhile.
        with suppress(FileNotFoundError):
            xml = pid_file.with_suffix(".xml").read_text()
            if f"'{MONITOR_HOSTS[0]}'" in xml or f"'{FILE_FOLDER}/" in xml:
                return True
    for backing_file in BLOCK_DEVICES.glob("loop*/loop/backing_file"):
        with suppress(FileNotFoundError):
            if backing_file.read_text().startswith(f"{FILE_FOLDER}/"):
                return True
    for device in MAPPED_IMAGES.glob("*"):
        with suppress(FileNotFoundError):
            if (device / "pool").read_text().startswith(POOL):
                return True
    return False
