"""Brings this node's mirrors into service, and lets their guests start."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.core.errors import SlipwayError
from agent.guest_model.disk_locations import is_storage_used_by_vm
from agent.guest_model.lxc.query import describe_storage
from agent.guest_model.lxc.record import parse_metadata
from agent.ha.mirrors import publish_mirror, reconcile_constraints
from agent.node.drbd import read_offers
from agent.ownership import query as definitions
from agent.ownership.keys import definition_copy_path
from agent.storage import connection
from agent.storage.drbd import creation, device, link, peers
from agent.storage.drbd.plan import Peer
from agent.storage.drbd.state import is_usable, list_mirrors, read_state
from agent.storage.management.local import lock_files
from agent.storage.model import Drbd
from agent.storage.states import list_connected_without_pool


def reconcile_mirrors() -> list[str]:
    """Return what is being waited for. One mirror's failure does not stop the others."""
    jobs: list[tuple[str, Callable[[], str | None]]] = [
        *((name, partial(creation.use_offer, name, x)) for name, x in read_offers().items()),
        *((name, partial(_reconcile_mirror, name)) for name in list_mirrors()),
    ]
    if jobs and not local_daemons.is_online(local_node_name()):
        return ["this node to be online in a cluster with quorum"]
    waiting = []
    for name, job in jobs:
        try:
            reason = job()
        except SlipwayError as error:
            reason = " ".join(str(error).split())
        waiting += [f"the mirror {name}: {reason}"] if reason else []
    if jobs:
        constrain_guests()
    return waiting


def _reconcile_mirror(name: str) -> str:
    with lock_files():
        mirror = peers.find_own_mirror(name)
        was_connected = name in list_connected_without_pool()
        is_settled = (state := read_state(mirror)).is_redundant and state.is_primary
        is_settled &= link.uses_secret(mirror) == link.offers_secret(mirror)
        peer = Peer("online") if is_settled else peers.read_peer(name, mirror)
        state = device.advance(name, mirror, peer)
    if not was_connected and is_usable(mirror):
        connection.connect_all()
    publish_mirror(name, is_usable=name in list_connected_without_pool())
    # The health checks report a mirror that is degraded.
    return "" if state.is_serving or state.is_resyncing else "this node cannot use it yet"


def constrain_guests() -> None:
    """Give this node's HA-managed guests the constraints of their mirrors. Raises SlipwayError."""
    mirrors, needs = peers.list_all_mirrors(), {}
    for key in definitions.list_ha_markers():
        with suppress(OSError):
            text = definition_copy_path(key).read_text() if mirrors else ""
            needs[key] = [name for name, x in mirrors.items() if _uses(key, text, name, x)]
    if needs:
        reconcile_constraints(needs)


def _uses(key: str, text: str, name: str, mirror: Drbd) -> bool:
    """This must not query the mirror, which may be inactive, or frozen."""
    if mirror.volume_group not in text:
        return False
    if key.startswith("vm-"):
        return is_storage_used_by_vm(name, mirror, text)
    disks = record.disks if (record := parse_metadata(text)) else ()
    return any(disk.storage == describe_storage(name, mirror) for disk in disks)
