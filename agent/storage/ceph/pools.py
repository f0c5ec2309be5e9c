"""The pools for guests' disks, one for each device class, and their storages."""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.configuration import change_section, read_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import PLAIN_NAME
from agent.core.node_entries import select_by_name
from agent.core.process import run
from agent.node.ceph import STORAGE
from agent.storage.ceph import plan, tuning
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.model import FILE_SYSTEM, GUEST_STORAGE, POOL, CephPool, Osd
from agent.storage.entries import make_entry
from agent.storage.management.section import SECTION as STORAGES
from agent.storage.model import Storage

MANAGER_POOL = ".mgr"
FILE_POOLS = METADATA_POOL, DATA_POOL = f"{FILE_SYSTEM}-metadata", f"{FILE_SYSTEM}-data"
GUEST_ACCOUNT = f"client.{GUEST_STORAGE.username}"

log = logging.getLogger(__name__)


def read_pools(ceph: Ceph) -> list[CephPool]:
    """Read the pools for guests' disks, the main one first. Their rules name their classes."""
    classes = {
        rule["rule_id"]: rule["steps"][0].get("item_name", "").partition("~")[2]
        for rule in ceph.ask("osd crush rule dump")
    }
    return [
        CephPool(name=name, storage=STORAGE + name.removeprefix(POOL), device_class=classes[rule])
        for name, rule in sorted(_read_rules(ceph).items())
        if name == POOL or name.startswith(f"{POOL}-")
    ]


def _read_rules(ceph: Ceph) -> dict[str, int]:
    return {each["pool_name"]: each["crush_rule"] for each in ceph.ask("osd dump")["pools"]}


def _create_rule(ceph: Ceph, device_class: str) -> str:
    rule, place = f"slipway-{device_class}", {"root": "default", "type": "host"}
    ceph.ask("osd crush rule create-replicated", name=rule, **place, **{"class": device_class})
    return rule


def create_pool(ceph: Ceph, name: str, copies: int, disks: int, device_class: str) -> None:
    """Create a pool, unless it exists. Its groups are split before the data arrives."""
    log.info("creating the pool %s", name)
    rule = {"rule": _create_rule(ceph, device_class)} if device_class else {}
    groups = plan.count_groups(disks, copies)
    if name not in _read_rules(ceph):
        shape = {"pool_type": "replicated", "pg_num": groups, "size": copies, "bulk": True}
        ceph.ask("osd pool create", pool=name, **shape, **rule)
    ceph.ask("osd pool application enable", pool=name, app="rbd")


def set_copies(ceph: Ceph, copies: int) -> None:
    """Set the number of copies of Slipway's pools, and of those that are created later."""
    settings = {
        "osd_pool_default_size": copies,
        "osd_pool_default_min_size": copies - 1,
        # Of two nodes, the survivor alone must be able to report the other.
        "mon_osd_min_down_reporters": copies - 1,
    }
    for name, value in settings.items():
        ceph.ask("config set", who="global", name=name, value=str(value))
    own = {MANAGER_POOL, *FILE_POOLS, *(each.name for each in read_pools(ceph))}
    for pool in own.intersection(_read_rules(ceph)):
        ceph.ask("osd pool set", pool=pool, var="size", val=str(copies))
        ceph.ask("osd pool set", pool=pool, var="min_size", val=str(copies - 1))


def limit_to_class(ceph: Ceph, device_class: str) -> None:
    """Move the main pool, with the manager's and CephFS's, to the disks of one class.

    The autoscaler stops while one pool uses all disks and another only a class.
    """
    rule = _create_rule(ceph, device_class)
    number = ceph.ask("osd crush rule dump", name=rule)["rule_id"]
    ceph.ask("config set", who="global", name="osd_pool_default_crush_rule", value=str(number))
    for pool in {POOL, MANAGER_POOL, *FILE_POOLS}.intersection(_read_rules(ceph)):
        ceph.ask("osd pool set", pool=pool, var="crush_rule", val=rule)


def classify_in_place(ceph: Ceph, osds: Sequence[Osd]) -> None:
    """Limit the rules for all disks to the only class that there is, if that moves no data."""
    classes = {each.device_class for each in osds}
    if len(classes) != 1 or "" in classes:
        return
    dump = ceph.ask("osd dump")
    # The hosts get new IDs, and a flag such as `noout` would stay with the old one.
    if dump["crush_node_flags"]:
        return
    with TemporaryDirectory() as folder:
        old, new = Path(folder, "old"), Path(folder, "new")
        old.write_bytes(ceph.read("osd getcrushmap"))
        change = ["--reclassify", "--reclassify-root", "default", *classes, "-o", str(new)]
        for words in (change, ["--compare", str(new), "--num-rep", str(plan.FULL_COPIES)]):
            if run(["crushtool", "-i", old, *words], check=False).status:
                return
        log.info("limiting the pools to the class %s", *classes)
        ceph.read("osd setcrushmap", new.read_bytes(), prior_version=dump["crush_version"])


def add_class_pools(ceph: Ceph, osds: Sequence[Osd], copies: int) -> None:
    """Create a pool for each further class that has disks on enough nodes, once."""
    pools = read_pools(ceph)
    taken = {each.device_class for each in pools}
    for name in [] if "" in taken else plan.list_usable_classes(osds, copies):
        is_new = name not in taken and not tuning.recall(ceph, f"pool/{name}")
        if is_new and re.fullmatch(PLAIN_NAME, f"{STORAGE}-{name}"):
            disks = sum(each.device_class == name for each in osds)
            create_pool(ceph, f"{POOL}-{name}", copies, disks, name)
            tuning.remember(ceph, f"pool/{name}", 1)


def check_storage(name: str, storage: Storage) -> bool:
    """Return whether the storage exists. Raises SlipwayError if another one has its name."""
    storages = read_section(STORAGES)
    entries = select_by_name(storages, name).values()
    if any(each.to_storage() != storage for each in entries):
        raise SlipwayError(
            f"Ceph's storage is named {name}, and another storage has that name",
            hint=f"Move its disks, and run: slipway storage delete {name}",
            code=ErrorCode.CONFLICT,
        )
    return bool(entries)


def add_storage(name: str, storage: Storage, key: str) -> None:
    """Give a storage to all members."""
    entry = {name: make_entry(storage, key)}
    change_section(STORAGES, lambda old: entry | old, summary=f"add the storage {name}")


def format_guest_caps(pools: Sequence[str]) -> list[str]:
    """Return the capabilities of the guests' account. Pure."""
    profiles = ", ".join(f"profile rbd pool={name}" for name in pools)
    return ["mon", "profile rbd", "osd", profiles, "mgr", profiles]


def add_storages(ceph: Ceph) -> None:
    """Add the storage of each pool that lacks one."""
    pools = read_pools(ceph)
    for pool in pools:
        storage = GUEST_STORAGE.model_copy(update={"pool": pool.name})
        if not check_storage(pool.storage, storage):
            key = ceph.ask("auth get-or-create-key", entity=GUEST_ACCOUNT)["key"]
            caps = format_guest_caps([each.name for each in pools])
            ceph.ask("auth caps", entity=GUEST_ACCOUNT, caps=caps)
            add_storage(pool.storage, storage, key)
