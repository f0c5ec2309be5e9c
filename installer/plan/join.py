"""Checks of join tokens and kit tables that the node would otherwise make after installation."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from ipaddress import ip_address

from agent.cluster.trust.token import JoinToken, TokenRecord
from agent.core.errors import SlipwayError
from installer.answers.cluster import Cluster
from installer.plan.kit import decode_kit

TOKEN_KEY, TOKENS_KEY = "answer file, cluster.token", "answer file, cluster.tokens"


def decode_join_token(cluster: Cluster) -> JoinToken | None:
    """Decode the join token, if the answer has one. Raises SlipwayError."""
    try:
        return JoinToken.decode(cluster.token.get_secret_value()) if cluster.token else None
    except SlipwayError as error:
        raise SlipwayError(error.message, where=TOKEN_KEY, hint=error.hint) from None


def parse_token_records(cluster: Cluster) -> tuple[TokenRecord, ...]:
    """Parse the first node's records of the other nodes' tokens. Raises SlipwayError."""
    try:
        records = tuple(map(TokenRecord.parse, cluster.tokens))
    except SlipwayError as error:
        hint = "Copy the first node's whole [cluster] table from the kit."
        raise SlipwayError(error.message, where=TOKENS_KEY, hint=hint) from None
    if len({record.id for record in records}) != len(records):
        raise SlipwayError("a join token is listed twice", where=TOKENS_KEY)
    return records


def check_join_token_matches_node(cluster: Cluster, node: str) -> None:
    """Raise SlipwayError if the [cluster] table was made for another node than this one."""
    token = decode_join_token(cluster)
    if token and token.node not in (None, node):
        raise SlipwayError(
            f"the join token is for {token.node}, but this node is {node}",
            where=TOKEN_KEY,
            hint=f"Use the kit's table for {node}, or run on a member: "
            f"slipway token create --node {node}",
        )
    if any(record.node == node for record in parse_token_records(cluster)):
        raise SlipwayError(
            f"this table is for the kit's first node, but the kit has a join token for {node}",
            where=TOKENS_KEY,
            hint=f'Use the kit\'s table for {node}, which has mode = "join".',
        )


def list_member_hosts(cluster: Cluster) -> tuple[str, ...]:
    """Return the IP addresses and host names in the join token, if the answer has one."""
    token = decode_join_token(cluster)
    return tuple(x.rpartition(":")[0].strip("[]") for x in token.members) if token else ()


def list_required_dns_names(cluster: Cluster) -> tuple[str, ...]:
    """Return the members' host names if the join token has no IP address of any member."""
    hosts = list_member_hosts(cluster)
    return () if any(map(_is_address, hosts)) else hosts


def require_dns_if_join_needs_it(cluster: Cluster, *, has_name_server: bool) -> None:
    """Raise SlipwayError if the node needs DNS to find its cluster and has no name server."""
    names = list_required_dns_names(cluster)
    if names and not has_name_server:
        raise SlipwayError(
            f"the join token has only host names ({', '.join(names)}), but the node has no DNS "
            "name server",
            where=TOKEN_KEY,
            hint="Set network.dns, or create the kit with: slipway kit --addresses",
        )


def list_token_expiries(cluster: Cluster) -> Iterator[tuple[str, datetime]]:
    """Yield a description and the expiry time of the table's kit, or of each of its join tokens."""
    if kit := decode_kit(cluster):
        yield "the kit", _to_time(kit.expires)
    if token := decode_join_token(cluster):
        yield "the join token", _to_time(token.expires)
    for record in parse_token_records(cluster):
        yield f"the kit's join token for {record.node}", _to_time(record.expires)


def _to_time(seconds: int) -> datetime:
    # Tokens allow later times than datetime does.
    return datetime.fromtimestamp(min(seconds, 2**37), UTC)


def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
