"""Reads Ceph's state. It needs root on a node for which `client.is_available` holds."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from agent.ceph import health
from agent.ceph.client import CephUnreachableError, read_json, run_ceph
from agent.ceph.model import POOL, CephStatus, HealthCheck, Monitor, Osd, Pool


def read_health() -> tuple[HealthCheck, ...]:
    """Return Ceph's problems, with one query. Unreachable monitors are one of them."""
    try:
        return health.parse_checks(read_json("health"))
    except CephUnreachableError:
        return (health.UNREACHABLE,)


def read_status() -> CephStatus:
    """Return the state of the whole Ceph cluster. Raises SlipwayError."""
    summary = read_json("status")
    checks, groups = health.parse_checks(summary["health"]), summary["pgmap"]
    manager = read_json("mgr", "stat")
    return CephStatus(
        fsid=summary["fsid"],
        health=health.summarize_checks(checks),
        checks=checks,
        monitors=read_monitors(),
        manager=manager["active_name"] if manager["available"] else "",
        # Only a manager knows the disks' usage, and the query would wait for one.
        osds=parse_osds(
            read_json("osd", "df", "tree") if manager["available"] else read_json("osd", "tree"),
            read_json("osd", "metadata"),
        ),
        pool=parse_pool(read_json("osd", "pool", "ls", "detail"), read_json("df")),
        placement_groups=groups["num_pgs"],
        active_groups=count_groups(groups, "active"),
        clean_groups=count_groups(groups, "active", "clean"),
    )


def read_monitors() -> tuple[Monitor, ...]:
    """Return the monitors that Ceph knows. Raises SlipwayError."""
    dump = read_json("mon", "dump")
    return tuple(
        Monitor(
            name=each["name"],
            address=each["public_addrs"]["addrvec"][0]["addr"].rpartition(":")[0].strip("[]"),
            in_quorum=each["rank"] in dump["quorum"],
        )
        for each in sorted(dump["mons"], key=lambda each: each["name"])
    )


def read_osds() -> tuple[Osd, ...]:
    """Return the OSDs without their devices and sizes, with one query. Raises SlipwayError."""
    return parse_osds(read_json("osd", "tree"))


def list_reasons_not_to_stop(*nodes: str) -> tuple[str, ...]:
    """Return why the data would be unavailable without these nodes; nothing if they may stop.

    Raises SlipwayError, also if Ceph does not respond.
    """
    reasons, names = [], " and ".join(nodes)
    monitors = read_monitors()
    staying = [each for each in monitors if each.in_quorum and each.name not in nodes]
    if 2 * len(staying) <= len(monitors):
        reasons.append(f"Ceph's monitors would lose their quorum without {names}")
    ids = [str(osd.id) for osd in read_osds() if osd.node in nodes and osd.up]
    if ids and run_ceph("osd", "ok-to-stop", *ids, check=False).status:
        reasons.append(f"some data in Ceph would have too few copies without the disks of {names}")
    return tuple(reasons)


def count_groups(pgmap: Mapping[str, Any], *states: str) -> int:
    """Return the number of placement groups that have all these states, and are not stale."""
    rows = ((x["state_name"].split("+"), x["count"]) for x in pgmap.get("pgs_by_state", ()))
    return sum(count for names, count in rows if set(states) <= set(names) and "stale" not in names)


def parse_osds(
    tree: Mapping[str, Any], metadata: Sequence[Mapping[str, Any]] = ()
) -> tuple[Osd, ...]:
    """Parse the output of `ceph osd tree` or `ceph osd df tree`, and of `ceph osd metadata`."""
    rows = [*tree["nodes"], *tree.get("stray", ())]
    hosts = {child: x["name"] for x in rows if x["type"] == "host" for child in x["children"]}
    devices = {x["id"]: x.get("bluestore_bdev_dev_node", "") for x in metadata}
    return tuple(
        Osd(
            id=row["id"],
            node=hosts.get(row["id"], ""),
            up=row["status"] == "up",
            is_in=row["reweight"] > 0,
            device=devices.get(row["id"], ""),
            size_bytes=row.get("kb", 0) << 10,
            used_bytes=row.get("kb_used", 0) << 10,
        )
        for row in sorted(rows, key=lambda row: row["id"])
        if row["type"] == "osd"
    )


def parse_pool(pools: Sequence[Mapping[str, Any]], usage: Mapping[str, Any]) -> Pool | None:
    """Parse the guests' pool from the output of `ceph osd pool ls detail` and `ceph df`."""
    pool = next((each for each in pools if each["pool_name"] == POOL), None)
    stats: Mapping[str, int] = next((x["stats"] for x in usage["pools"] if x["name"] == POOL), {})
    if pool is None:
        return None
    return Pool(
        copies=pool["size"],
        min_copies=pool["min_size"],
        stored_bytes=stats.get("stored", 0),
        available_bytes=stats.get("max_avail", 0),
    )
