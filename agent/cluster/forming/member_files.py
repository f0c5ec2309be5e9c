"""Write the files that pcs would write on a new member. pcs needs seconds of CPU for each."""

from __future__ import annotations

import json
import shutil
import time
from pathlib import Path

from agent.cluster.kit import ClusterKit
from agent.cluster.pacemaker import corosync_conf, fencing, pcs, sbd
from agent.cluster.pacemaker.corosync_conf import CorosyncConf, CorosyncNode, LinkAddress
from agent.cluster.paths import SHARED_SECRET
from agent.core import ports
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import render

PACEMAKER_KEY = Path("/etc/pacemaker/authkey")
PCSD_FOLDER = Path("/var/lib/pcsd")
SECONDS = 120


def render_corosync_conf(kit: ClusterKit) -> tuple[str, CorosyncConf]:
    """Return the kit's corosync.conf, as text and as pcs would parse it."""
    nodes = (
        CorosyncNode(
            name=name,
            nodeid=number,
            addrs=tuple(LinkAddress(addr=addr, link=link) for link, addr in enumerate(addresses)),
        )
        for number, (name, addresses) in enumerate(kit.nodes.items(), 1)
    )
    conf = CorosyncConf(
        cluster_name=kit.name,
        cluster_uuid=kit.id,
        nodes=tuple(nodes),
        quorum_options=pcs.QUORUM_OPTIONS,
    )
    text = render(f"agent{corosync_conf.PATH}", conf=conf, totem_options=pcs.TOTEM_OPTIONS)
    return text, conf


def render_sbd_settings(kit: ClusterKit, node: str) -> str:
    """Return the settings of diskless sbd for a node of the kit."""
    seconds = fencing.choose_timeouts(len(kit.nodes)).watchdog
    return render(f"agent{sbd.SETTINGS}", node=node, device=fencing.DEVICE, seconds=seconds)


def configure_corosync(kit: ClusterKit, node: str) -> None:
    """Configure Corosync and sbd. corosync.conf is written last. Raises OSError, CommandFailed."""
    write_atomically(SHARED_SECRET, kit.key, mode=0o400)
    if kit.ha:
        write_atomically(sbd.SETTINGS, render_sbd_settings(kit, node), mode=0o644)
        # systemd reloads when Corosync is enabled.
        run(["systemctl", "enable", "--no-reload", sbd.UNIT], timeout=SECONDS)
        # systemctl does not flush its links, and corosync.conf marks this step as done.
        run(["sync", "--file-system", "/etc"], timeout=SECONDS)
    corosync_conf.write_corosync_conf(*render_corosync_conf(kit))


def write_pacemaker_key(key: str) -> None:
    """Store the key for Pacemaker Remote. Raises OSError."""
    write_atomically(PACEMAKER_KEY, key, mode=0o400)
    shutil.chown(PACEMAKER_KEY, "hacluster", "haclient")


def write_pcsd_credentials(kit: ClusterKit, token: str, folder: Path = PCSD_FOLDER) -> None:
    """Make pcsd accept this token, and present it to all of the kit's nodes. Raises OSError."""
    hosts = {
        name: {"dest_list": [{"addr": addresses[0], "port": ports.PCSD}], "token": token}
        for name, addresses in sorted(kit.nodes.items())
    }
    created = time.strftime("%Y-%m-%d %H:%M:%S %z")
    files = {
        "known-hosts": {"format_version": 1, "data_version": 1, "known_hosts": hosts},
        "pcs_users.conf": [{"username": "hacluster", "token": token, "creation_date": created}],
    }
    for name, content in files.items():
        write_atomically(folder / name, json.dumps(content, indent=2))
