"""Create a cluster kit once for each group with `cluster`, and give each node its part."""

from __future__ import annotations

import datetime
import logging
import sqlite3
import tomllib
from collections.abc import Iterable, Mapping
from typing import Any

from agent.cluster import kit
from agent.cluster.trust.token import JoinToken, TokenRecord
from agent.core.errors import SlipwayError
from image.serve.machines import Machine
from image.serve.site import Group
from installer.plan.validation import EXPIRY_WARNING_PERIOD

log = logging.getLogger(__name__)


class NotAClusterNodeError(SlipwayError):
    """The machine's hostname is not a node of its group's cluster."""


class ClusterKitExpiredError(NotAClusterNodeError):
    """The node's part of the kit has expired, and the kit is in use."""


def build_answer_cluster_table(
    db: sqlite3.Connection, group: Group, fqdn: object
) -> dict[str, Any]:
    """The answer's table [cluster] for the node with this name; nothing without a cluster.

    An expired kit is replaced unless its cluster may exist already. Raises NotANode.
    """
    if group.cluster is None:
        return {}
    node = str(fqdn).partition(".")[0] if isinstance(fqdn, str) else ""
    if node not in group.nodes:
        raise NotAClusterNodeError(
            f"{node or 'a machine without a name'} is none of the nodes of the cluster "
            f"{group.cluster}",
            where=f"group {group.name}",
            hint=f"They are {', '.join(group.nodes)}.",
        )
    row = _kept(db, group.cluster, node)
    if (
        row
        and _expires_within(row["answer"], EXPIRY_WARNING_PERIOD)
        and _is_renewable(db, group, node)
    ):
        log.warning("the kit of the cluster %s has expired and is replaced", group.cluster)
        db.execute("DELETE FROM kits WHERE cluster = ?", (group.cluster,))
        row = None
    if row is None:
        _make(db, group.cluster, group.nodes)
        row = _kept(db, group.cluster, node)
    if row is None:
        raise NotAClusterNodeError(
            f"{node} was added to the cluster {group.cluster} after its kit was made",
            where=f"group {group.name}",
            hint="Give its answer a token of a member: slipway token create.",
        )
    if not row["answer"]:
        raise NotAClusterNodeError(
            f"{node} has had its part of the kit of the cluster {group.cluster}, which is gone",
            where=f"group {group.name}",
            hint="Give its answer a token of a member: slipway token create --node NAME --replace.",
        )
    if _expires_within(row["answer"], datetime.timedelta()):
        raise ClusterKitExpiredError(
            f"the join tokens of the cluster {group.cluster} have expired, and its first node is "
            "already installed",
            where=f"group {group.name}",
            hint=f"On a member, run: slipway token create --node {node}. Put the token into "
            "answer.cluster.token of this machine's table, and restart the netboot server.",
        )
    table: dict[str, Any] = tomllib.loads(row["answer"])["cluster"]
    return table


def map_groups_to_clusters(groups: Iterable[Group]) -> dict[str, str]:
    """Return the names of a site's clusters, by group name."""
    return {group.name: group.cluster for group in groups if group.cluster}


def erase_node_cluster_secrets(
    db: sqlite3.Connection, machine: Machine, clusters: Mapping[str, str]
) -> None:
    """Erase a ready node's part of the kit, which may hold the CA's private key. `clusters` maps
    group names to cluster names.
    """
    row = db.execute(
        "SELECT site_group FROM served WHERE machine = ? ORDER BY id DESC LIMIT 1", (machine.id,)
    ).fetchone()
    cluster = clusters.get(row["site_group"] or "") if row else None
    node = (machine.fqdn or "").partition(".")[0]
    db.execute("UPDATE kits SET answer = '' WHERE cluster = ? AND node = ?", (cluster, node))


def _expires_within(part: str, margin: datetime.timedelta) -> bool:
    """Whether a join token in a node's part of a kit expires within this time from now."""
    table = tomllib.loads(part).get("cluster", {})
    ends = [TokenRecord.parse(text).expires for text in table.get("tokens", ())]
    ends += [JoinToken.decode(table["token"]).expires] if "token" in table else []
    return any(end <= (datetime.datetime.now(datetime.UTC) + margin).timestamp() for end in ends)


def _is_renewable(db: sqlite3.Connection, group: Group, node: str) -> bool:
    """Whether no cluster can have been created with the kit.

    That is so while no node is ready and the first node has no installation with the old CA, unless
    that node itself asks to be installed.
    """
    ready = db.execute("SELECT 1 FROM kits WHERE cluster = ? AND answer = ''", (group.cluster,))
    if ready.fetchone():
        return False
    parts = db.execute("SELECT node, answer FROM kits WHERE cluster = ?", (group.cluster,))
    first = next(x["node"] for x in parts if "authority" in tomllib.loads(x["answer"])["cluster"])
    installed = db.execute(
        "SELECT 1 FROM machines JOIN served ON served.machine = machines.id "
        "WHERE fqdn GLOB ? AND boot = 'disk' AND site_group = ?",
        (f"{first}.*", group.name),
    )
    return node == first or installed.fetchone() is None


def _kept(db: sqlite3.Connection, cluster: str, node: str) -> sqlite3.Row | None:
    found: sqlite3.Row | None = db.execute(
        "SELECT answer FROM kits WHERE cluster = ? AND node = ?", (cluster, node)
    ).fetchone()
    return found


def _make(db: sqlite3.Connection, cluster: str, nodes: dict[str, str]) -> None:
    """Create the kit unless it exists, because a second CA would create a second cluster."""
    if db.execute("SELECT 1 FROM kits WHERE cluster = ?", (cluster,)).fetchone():
        return
    addresses = {node: address for node, address in nodes.items() if address}
    now = datetime.datetime.now(datetime.UTC)
    for node, part in kit.create_answer_cluster_sections(
        cluster, list(nodes), addresses, now
    ).items():
        db.execute("INSERT INTO kits VALUES (?, ?, ?)", (cluster, node, part.table()))
