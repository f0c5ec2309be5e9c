"""A guest's drain rule, and the node to which it returns, in its life cycle."""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.records import RecordFamily
from agent.cluster.store.registry import DRAIN_RULES, HOME_NODES
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId


def _make_handler(name: str, records: RecordFamily[str]) -> Handler:
    def read(guest: GuestId, cluster: ClusterSnapshot) -> str | None:
        is_member = local_daemons.is_cluster_configured()
        return records[guest.key].read(cluster.texts()) if is_member else None

    def attach(guest: GuestId, value: str) -> None:
        records[guest.key].create(Cib(), value)

    def detach(guest: GuestId) -> None:
        records[guest.key].delete(Cib())

    return Handler(name, name.replace("-", " "), (records.prefix,), read, attach, detach)


HANDLERS = (_make_handler("drain-rule", DRAIN_RULES), _make_handler("home-node", HOME_NODES))
