"""Create a cluster kit once for each group with `cluster`, and give each node its part."""

from __future__ import annotations

import datetime
import logging
import sqlite3
import tomllib
from collections.abc import Iterable, Mapping
from typing import Any

from agent.cluster import kit_tables
from agent.cluster.kit import ClusterKit
from agent.cluster.trust.token import JoinToken, TokenRecord
from agent.core.errors import SlipwayError
from image.serve.kit_choice import JOIN_TOKENS, KitChoice
from image.serve.machines import Machine
from image.serve.site import Group
from installer.plan.validation import EXPIRY_WARNING_PERIOD

log = logging.getLogger(__name__)


class NotAClusterNodeError(SlipwayError):
    """The machine's hostname is not a node of its group's cluster."""


class ClusterKitExpiredError(NotAClusterNodeError):
    """The node's part of the kit has expired, and the kit is in use."""


def build_answer_cluster_table(
    db: sqlite3.Connection, group: Group, fqdn: object, choice: KitChoice = JOIN_TOKENS
) -> dict[str, Any]:
    """The answer's table [cluster] for the node with this name; nothing without a cluster.

    `choice` applies if a kit is created. An expired or outdated kit is replaced unless its cluster
    may exist already. Raises NotAClusterNodeError.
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
    if _must_replace(db, group, node, choice):
        log.warning("the kit of the cluster %s is out of date and is replaced", group.cluster)
        db.execute("DELETE FROM kits WHERE cluster = ?", (group.cluster,))
    _create_once(db, group.cluster, group.addresses, choice)
    row = db.execute(
        "SELECT answer FROM kits WHERE cluster = ? AND node = ?", (group.cluster, node)
    ).fetchone()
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
    table: dict[str, Any] = tomllib.loads(row["answer"])["cluster"]
    if _expires_within(row["answer"], datetime.timedelta()):
        raise _expired_error(group, node, table["mode"])
    return table


def _expired_error(group: Group, node: str, mode: str) -> ClusterKitExpiredError:
    if mode == "form":
        return ClusterKitExpiredError(
            f"the kit of the cluster {group.cluster} has expired, and other nodes are already "
            "installed with it",
            where=f"group {group.name}",
            hint=f"If the cluster has formed, run on a member: slipway token create --node {node} "
            "--replace. Put the token into answer.cluster.token of this machine's table, and "
            "restart the netboot server. Otherwise press Install again for those nodes.",
        )
    return ClusterKitExpiredError(
        f"the join tokens of the cluster {group.cluster} have expired, and its first node is "
        "already installed",
        where=f"group {group.name}",
        hint=f"On a member, run: slipway token create --node {node}. Put the token into "
        "answer.cluster.token of this machine's table, and restart the netboot server.",
    )


def map_groups_to_clusters(groups: Iterable[Group]) -> dict[str, str]:
    """Return the names of a site's clusters, by group name."""
    return {group.name: group.cluster for group in groups if group.cluster}


def erase_node_cluster_secrets(
    db: sqlite3.Connection, machine: Machine, clusters: Mapping[str, str]
) -> None:
    """Erase a ready node's part of the kit, which holds a key of the cluster. `clusters` maps
    group names to cluster names.
    """
    row = db.execute(
        "SELECT site_group FROM served WHERE machine = ? ORDER BY id DESC LIMIT 1", (machine.id,)
    ).fetchone()
    cluster = clusters.get(row["site_group"] or "") if row else None
    node = (machine.fqdn or "").partition(".")[0]
    db.execute("UPDATE kits SET answer = '' WHERE cluster = ? AND node = ?", (cluster, node))


def _expires_within(part: str, margin: datetime.timedelta) -> bool:
    """Whether a node's part of a kit, or a join token in it, expires within this time from now."""
    table = tomllib.loads(part).get("cluster", {})
    ends = [TokenRecord.parse(text).expires for text in table.get("tokens", ())]
    ends += [JoinToken.decode(table["token"]).expires] if "token" in table else []
    ends += [ClusterKit.decode(table["kit"]).expires] if "kit" in table else []
    return any(end <= (datetime.datetime.now(datetime.UTC) + margin).timestamp() for end in ends)


def _must_replace(db: sqlite3.Connection, group: Group, node: str, choice: KitChoice) -> bool:
    """Whether the stored kit has expired or is outdated, and no cluster can exist from it.

    No cluster exists while no node is ready, and no node that could start one has an installation
    with the kit. The node that asks does not count, because its installation is being replaced.
    """
    rows = db.execute("SELECT node, answer FROM kits WHERE cluster = ?", (group.cluster,))
    parts = {row["node"]: row["answer"] for row in rows}
    if not parts or not all(parts.values()):
        return False
    part = parts.get(node) or next(iter(parts.values()))
    expired = _expires_within(part, EXPIRY_WARNING_PERIOD)
    if kit_text := tomllib.loads(part)["cluster"].get("kit"):
        kit = ClusterKit.decode(kit_text)
        outdated = kit.nodes != group.addresses or choice != KitChoice("", kit.ha)
        return (expired or outdated) and not _is_any_installed(db, group, parts.keys() - {node})
    first = {x for x, text in parts.items() if "authority" in tomllib.loads(text)["cluster"]}
    return expired and not _is_any_installed(db, group, first - {node})


def _is_any_installed(db: sqlite3.Connection, group: Group, nodes: Iterable[str]) -> bool:
    query = (
        "SELECT 1 FROM machines JOIN served ON served.machine = machines.id "
        "WHERE fqdn GLOB ? AND site_group = ? "
        "AND (state = 'installing' OR (node IS NOT NULL AND NOT erase_pending))"
    )
    return any(db.execute(query, (f"{node}.*", group.name)).fetchone() for node in nodes)


def _create_once(
    db: sqlite3.Connection, cluster: str, nodes: kit_tables.NodeAddresses, choice: KitChoice
) -> None:
    """Create the kit unless it exists, because a second kit would create a second cluster."""
    if db.execute("SELECT 1 FROM kits WHERE cluster = ?", (cluster,)).fetchone():
        return
    now, reason = datetime.datetime.now(datetime.UTC), choice.reason_for_tokens
    tables = kit_tables.create_kit_tables(
        cluster, nodes, now, ha=choice.ha, join_tokens=bool(reason)
    )
    db.executemany("INSERT INTO kits VALUES (?, ?, ?)", ((cluster, *x) for x in tables.items()))
    log.info("%s", kit_tables.describe_kit(cluster, nodes, reason))
