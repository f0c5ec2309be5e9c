"""Ceph's tunables. Slipway writes each once into the monitors' database, and the operator owns it.

The monitors' store of keys remembers what has been written.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Literal

from agent.node import ceph as node_ceph
from agent.storage.ceph.client import Ceph

Profile = Literal["standard", "fast"]
# The values of settings, by their section with its mask, and their name.
Values = Mapping[tuple[str, str], str]

_UNUSED_MODULES = (
    "alerts,influx,insights,iostat,localpool,mirroring,nfs,osd_perf_query,osd_support,restful,"
    "selftest,snap_schedule,stats,telegraf,test_orchestrator,zabbix"
)
DEFAULTS: Values = {
    # Slipway's own alerts watch the root disk.
    ("mon", "mon_data_avail_warn"): "5",
    # These take 165 MiB more, and some do not load.
    ("mgr", "mgr_disabled_modules"): _UNUSED_MODULES,
    ("mds", "mds_cache_memory_limit"): str(node_ceph.GIB),
    # A dead node's lock of an image can be broken after this time.
    ("osd", "osd_client_watch_timeout"): "10",
    # Recovery yields to guests.
    ("osd", "osd_op_queue"): "wpq",
    ("osd", "osd_max_backfills"): "1",
    ("osd", "osd_recovery_op_priority"): "1",
}
_GRACE = ("global", "osd_heartbeat_grace")
FAST: Values = {
    _GRACE: "5",
    ("global", "osd_heartbeat_interval"): "1",
    ("global", "mon_client_ping_interval"): "1",
    ("global", "mon_client_ping_timeout"): "4",
    ("mon", "mon_lease"): "2",
    ("mon", "mon_election_timeout"): "2",
    ("mon", "mon_tick_interval"): "1",
    ("mon", "paxos_propose_interval"): "0.25",
    # Ceph would wait longer for each OSD that has failed before.
    ("mon", "mon_osd_adjust_heartbeat_grace"): "false",
    # This is Ceph's usual limit in milliseconds, which the shorter grace would lower to a quarter.
    ("mgr", "mon_warn_on_slow_ping_time"): "1000",
    ("osd", "osd_mon_report_interval"): "1",
}
TARGET = "osd_memory_target"
_SMALL_CACHE = {
    "bluestore_cache_autotune": "false",
    "bluestore_cache_size": str(32 * node_ceph.MIB),
    "osd_min_pg_log_entries": "100",
    "osd_max_pg_log_entries": "500",
}


def read_values(ceph: Ceph) -> Values:
    """Return the settings in the database."""
    rows = ceph.ask("config dump")
    return {
        ("/".join(filter(None, (x["section"], x["mask"]))), x["name"]): x["value"] for x in rows
    }


def find_profile(values: Values) -> Profile:
    """Return the profile whose heartbeats are in effect."""
    return "fast" if values.get(_GRACE) == FAST[_GRACE] else "standard"


def write_defaults(ceph: Ceph, *, has_run: bool) -> None:
    """Write the defaults that are not set, once. A cluster that has run keeps short heartbeats."""
    if recall(ceph, "defaults") is None:
        current = read_values(ceph)
        wanted = {**DEFAULTS, **(FAST if has_run else {})}
        _write(ceph, {key: value for key, value in wanted.items() if key not in current})
        remember(ceph, "defaults", 1)


def write_profile(ceph: Ceph, profile: Profile) -> None:
    """Set the short heartbeats, or return to Ceph's own."""
    # A grace that is shorter than the interval would mark every OSD down.
    if profile == "fast":
        _write(ceph, dict(reversed(list(FAST.items()))))
    else:
        _delete(ceph, FAST)


def describe_memory(node: str, memory: node_ceph.MemoryPlan) -> Values:
    """Return the settings of a node's OSDs; none if they get Ceph's default. Pure."""
    least, default = node_ceph.OSD_MEMORY_RANGE
    values = {TARGET: str(max(memory.per_osd, least))} if memory.per_osd < default else {}
    values |= _SMALL_CACHE if memory.is_small else {}
    return {(f"osd/host:{node}", name): value for name, value in values.items()}


def write_memory(ceph: Ceph, node: str, ram: int, disks: int, *, has_run: bool) -> None:
    """Fit the OSDs into the node's RAM, again when its disks or its RAM change.

    A value that the operator has changed stays. OSDs that ran without a record keep their share.
    """
    key, hardware = f"memory/{node}", [disks, round(ram / node_ceph.GIB)]
    before, current, section = recall(ceph, key), read_values(ceph), f"osd/host:{node}"
    target = current.get((section, TARGET))
    if before and target != before["target"]:
        # BlueStore ignores the operator's target while its cache has a fixed size.
        small = {(section, name): value for name, value in _SMALL_CACHE.items()}
        _delete(ceph, dict(small.items() & current.items()))
    if before and before["hardware"] == hardware:
        return
    is_former = before["is_former"] if before else has_run
    plan = node_ceph.plan_eighth_of_memory if is_former else node_ceph.plan_memory
    wanted = describe_memory(node, plan(ram, disks))
    if target in (before and before["target"], wanted.get((section, TARGET))):
        own = ((section, name) for name in (TARGET, *_SMALL_CACHE))
        _delete(ceph, {key: "" for key in own if key in current and key not in wanted})
        _write(ceph, wanted)
    written = wanted.get((section, TARGET))
    remember(ceph, key, {"hardware": hardware, "target": written, "is_former": is_former})


def _write(ceph: Ceph, values: Values) -> None:
    for (who, name), value in values.items():
        # Without `force`, Ceph refuses the settings that only the daemons' start reads.
        ceph.ask("config set", who=who, name=name, value=value, force=True)


def _delete(ceph: Ceph, values: Values) -> None:
    for who, name in values:
        ceph.ask("config rm", who=who, name=name)


def recall(ceph: Ceph, name: str) -> Any:
    """Return what `remember` has stored, or None."""
    found = ceph.ask("config-key dump", key=f"slipway/{name}")
    return json.loads(found.get(f"slipway/{name}", "null"))


def remember(ceph: Ceph, name: str, value: object) -> None:
    """Record in the monitors' store that something has been done, which the operator may undo."""
    ceph.ask("config-key set", key=f"slipway/{name}", val=json.dumps(value))
