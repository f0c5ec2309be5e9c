"""CephFS: its pools and its storage, and the metadata server that runs beside each monitor."""

from __future__ import annotations

import logging

from agent.node import ceph_packages
from agent.storage.ceph import pools
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.daemons import DATA, start_daemon, stop_daemon
from agent.storage.ceph.keys import fetch_daemon_key
from agent.storage.ceph.model import FILE_STORAGE, FILE_STORAGE_NAME, FILE_SYSTEM

SERVER_CAPS = ["mon", "allow profile mds", "osd", "allow rw tag cephfs *=*", "mds", "allow"]
ACCOUNT = f"client.{FILE_STORAGE.username}"
CAPS = ["mon", f"allow r fsname={FILE_SYSTEM}", "mds", f"allow rw fsname={FILE_SYSTEM}"]
CAPS += ["osd", f"allow rw tag cephfs data={FILE_SYSTEM}"]
# The autoscaler adds placement groups as the files grow.
GROUPS = 16

log = logging.getLogger(__name__)


def name_server(node: str) -> str:
    """Return the name of a node's metadata server, which must not begin with a digit."""
    return f"mds-{node}"


def start_server(ceph: Ceph, node: str) -> None:
    """Start this node's metadata server. Raises SlipwayError or OSError."""
    ceph_packages.install(ceph_packages.ALL_PACKAGES)
    fetch_daemon_key(ceph, "mds", name_server(node), SERVER_CAPS)
    start_daemon("mds", name_server(node))


def retire_server(node: str) -> None:
    """Stop this node's metadata server, if it has one. It stores nothing on the node."""
    if (keyring := DATA / "mds" / f"ceph-{name_server(node)}" / "keyring").exists():
        stop_daemon("mds", name_server(node))
        keyring.unlink()


def create_file_system(ceph: Ceph) -> list[str]:
    """Create what is missing, and return what is being waited for."""
    if pools.check_storage(FILE_STORAGE_NAME, FILE_STORAGE):
        return []
    if FILE_SYSTEM not in (each["name"] for each in ceph.ask("fs ls")):
        log.info("creating the file system")
        for name in pools.FILE_POOLS:
            ceph.ask("osd pool create", pool=name, pg_num=GROUPS)
        ceph.ask("fs new", fs_name=FILE_SYSTEM, metadata=pools.METADATA_POOL, data=pools.DATA_POOL)
    servers = ceph.ask("fs get", fs_name=FILE_SYSTEM)["mdsmap"]["info"].values()
    if not any(each["state"] == "up:active" for each in servers):
        return ["a metadata server"]
    key = ceph.ask("auth get-or-create-key", entity=ACCOUNT, caps=CAPS)["key"]
    pools.add_storage(FILE_STORAGE_NAME, FILE_STORAGE, key)
    return []
