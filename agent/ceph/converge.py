"""Brings this node into line with the section [ceph] and with its own Ceph partitions."""

from __future__ import annotations

import base64
import os
import struct
import time
import uuid
from pathlib import Path

from pydantic import SecretStr

from agent.ceph import client, daemons, disks, model, plan, query
from agent.ceph.client import read_json, run_ceph
from agent.ceph.memory import plan_memory
from agent.ceph.model import CLIENT, POOL, STORAGE, CephConfig, CephNode
from agent.ceph.section import SECTION
from agent.cluster.names import local_node_name
from agent.cluster.network.links import read_local_addresses, resolve_link_addresses
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import change_section, read_section
from agent.core import ports
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.template import render
from agent.storages.entries import make_entry
from agent.storages.management.section import SECTION as STORAGES
from agent.storages.model import Rbd

LOCK = Path("/run/slipway/ceph.lock")
UDEV_RULES = Path("/etc/udev/rules.d/90-slipway-ceph.rules")
HEADER = "# Written by Slipway."
PLACEMENT_GROUPS = "32"


def converge() -> None:
    """Do this node's part. Raises TransientError while it waits for others, or SlipwayError."""
    with file_lock(LOCK):
        node, config = local_node_name(), read_section(SECTION)
        partitions = disks.list_partitions() if client.is_installed() else ()
        if not partitions and not config.nodes:
            return
        config = _register(config, node, has_disks=bool(partitions))
        if not config.fsid:
            try:
                plan.check_server_count(config.servers)
            except SlipwayError as error:
                raise TransientError(error.message, hint=error.hint) from None
        if not config.exists and config.founder != node:
            raise TransientError("Ceph's first monitor is being created on another node")
        _write_files(config, node, len(partitions))
        if not config.nodes[node].server:
            return
        daemons.write_monitor_keyring(config)
        if node in config.monitors:
            daemons.ensure_monitor(config, node)
        daemons.ensure_admin_key()
        if config.founder == node:
            _create_pool()
            change_section(
                SECTION, lambda x: x.model_copy(update={"founder": None}), summary="create Ceph"
            )
        if node in config.monitors:
            daemons.ensure_manager(node)
        _start_osds(partitions)
        _add_storage(config)


def read_memory_mib() -> int:
    """Return this node's RAM."""
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20


def _register(config: CephConfig, node: str, *, has_disks: bool) -> CephConfig:
    members = {each.name: each.addresses for each in corosync_conf.require_corosync_conf().nodes}
    address, known = members[node][0], config.nodes.get(node)
    if known:
        address = known.address
    elif config.network:
        (address,) = resolve_link_addresses([config.network], read_local_addresses())
    is_server = has_disks or bool(known and known.server and client.is_installed())
    own = CephNode.model_validate(
        {"address": address, "server": is_server, "memory-mib": read_memory_mib()}
    )
    fsid, secret = str(uuid.uuid4()), _generate_key()

    def edit(current: CephConfig) -> CephConfig:
        return plan.plan_founding(plan.plan_nodes(current, members, node, own), node, fsid, secret)

    if edit(config) == config:
        return config
    change_section(SECTION, edit, summary=f"add {node} to Ceph")
    return read_section(SECTION)


def _generate_key() -> SecretStr:
    """Return a key in Ceph's format: its type (AES), time of creation, length and bytes."""
    header = struct.pack("<HIIH", 1, int(time.time()), 0, 16)
    return SecretStr(base64.b64encode(header + os.urandom(16)).decode())


def _write_files(config: CephConfig, node: str, osds: int) -> None:
    path, address = client.CONFIGURATION, config.nodes[node].address
    if path.exists() and not path.read_text().startswith(HEADER):
        raise SlipwayError(
            "the file belongs to another Ceph cluster",
            where=str(path),
            hint="Move it away, and run: slipway ceph sync",
            code=ErrorCode.CONFLICT,
        )
    text = render(
        "agent/etc/ceph/ceph.conf",
        header=HEADER,
        fsid=config.fsid,
        node=node,
        address=address,
        endpoint=ports.format_endpoint(address, ports.CEPH_MONITOR),
        monitors=[ports.format_endpoint(x, ports.CEPH_MONITOR) for x in config.monitors.values()],
        memory=plan_memory(read_memory_mib(), osds),
        model=model,
    )
    write_atomically(path, text)
    if osds:
        rules = render("agent/etc/udev/rules.d/90-slipway-ceph.rules", type=model.PARTITION_TYPE)
        write_atomically(UDEV_RULES, rules)


def _create_pool() -> None:
    run_ceph("osd", "pool", "create", POOL, PLACEMENT_GROUPS)
    run_ceph("osd", "pool", "application", "enable", POOL, "rbd")


def _start_osds(partitions: tuple[disks.Partition, ...]) -> None:
    """One bad disk does not keep the others from starting."""
    known, errors = {each["uuid"]: each for each in read_json("osd", "dump")["osds"]}, []
    for partition in partitions:
        try:
            daemons.ensure_osd(partition, known)
        except SlipwayError as error:
            errors.append(error)
    if errors:
        raise errors[0]


def _add_storage(config: CephConfig) -> None:
    if STORAGE in read_section(STORAGES):
        return
    groups = read_json("status")["pgmap"]
    if not 0 < groups["num_pgs"] == query.count_groups(groups, "active"):
        raise TransientError("Ceph's pool does not accept writes yet")
    profile = f"profile rbd pool={POOL}"
    caps = ("mon", "profile rbd", "osd", profile, "mgr", profile)
    key = run_ceph("auth", "get-or-create-key", f"client.{CLIENT}", *caps).stdout.strip()
    storage = Rbd(monitors=tuple(config.monitors.values()), pool=POOL, username=CLIENT)
    entry = make_entry(storage, key)
    change_section(
        STORAGES, lambda entries: {STORAGE: entry} | entries, summary=f"add the storage {STORAGE}"
    )
