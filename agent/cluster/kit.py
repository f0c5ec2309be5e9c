"""A cluster kit: the credentials that a rack of blank servers needs to form one cluster.

A kit is created offline. It holds the cluster CA and one join token for each node but the first.
The first node creates the cluster with the CA and the tokens' hashes; the others join it.
"""

from __future__ import annotations

import datetime
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from agent.cluster.names import check_addresses, check_node_name
from agent.cluster.trust import token
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import SlipwayError
from agent.core.ports import format_endpoint
from agent.core.template import render

LIFETIME = datetime.timedelta(days=7)
# A token names all other nodes, and holds at most 32.
MAXIMUM_NODES = 33


@dataclass(frozen=True)
class FirstNodeClusterSection:
    """The [cluster] table of the first node.

    Attributes:
        authority: The CA's certificate and key (PEM). This is a secret.
        tokens: The records of the other nodes' tokens, which contain no secrets.
        ha: Enable fencing from the start.
    """

    name: str
    authority: str
    tokens: tuple[token.TokenRecord, ...]
    ha: bool = False

    def table(self) -> str:
        """Format the table as TOML for an answer file."""
        return render("agent/kit/create.toml", cluster=self)


@dataclass(frozen=True)
class JoiningNodeClusterSection:
    """The [cluster] table of every other node. The token is a secret."""

    token: token.JoinToken

    def table(self) -> str:
        """Format the table as TOML for an answer file."""
        return render("agent/kit/join.toml", token=self.token.encode())


def create_answer_cluster_sections(
    name: str,
    nodes: Sequence[str],
    addresses: Mapping[str, str],
    now: datetime.datetime,
    lifetime: datetime.timedelta = LIFETIME,
    *,
    ha: bool = False,
) -> dict[str, FirstNodeClusterSection | JoiningNodeClusterSection]:
    """Return each node's [cluster] table by name. The first node creates the cluster.

    Args:
        addresses: The nodes' IP addresses. A node without one is found through DNS.
        lifetime: How long the join tokens are valid.
        ha: Enable fencing from the start.

    Raises SlipwayError for an invalid or duplicate name or address.
    """
    for node in nodes:
        check_node_name(node)
    if not nodes or len(set(nodes)) != len(nodes):
        raise SlipwayError("a kit needs the names of its nodes, each once")
    if len(nodes) > MAXIMUM_NODES:
        raise SlipwayError(f"a kit has at most {MAXIMUM_NODES} nodes, not {len(nodes)}")
    _check_each(addresses)
    authority = CertificateAuthority.create(name, now)
    expires = int((now + lifetime).timestamp())
    members = [format_endpoint(addresses.get(node, node)) for node in nodes]
    tokens = {
        node: token.issue_token(
            [member for member in members if member != own], authority.fingerprint, expires, node
        )
        for node, own in zip(nodes[1:], members[1:], strict=True)
    }
    records = tuple(made.record() for made in tokens.values())
    first = FirstNodeClusterSection(name, authority.text(), records, ha)
    return {
        nodes[0]: first,
        **{node: JoiningNodeClusterSection(made) for node, made in tokens.items()},
    }


def parse_ca_and_token_records(text: str) -> tuple[str, tuple[token.TokenRecord, ...]]:
    """Parse the file that the installer leaves on the first node: the CA and the token records.

    Raises SlipwayError if either is damaged.
    """
    content = json.loads(text)
    try:
        CertificateAuthority.load(content["authority"])
    except SlipwayError as error:
        raise SlipwayError(
            f"the authority of the kit is damaged: {error.message}",
            hint="Copy the first node's whole [cluster] table from the kit.",
        ) from None
    return content["authority"], tuple(map(token.TokenRecord.parse, content["tokens"]))


def _check_each(addresses: Mapping[str, str]) -> None:
    for address in addresses.values():
        check_addresses([address])
    if len(set(addresses.values())) != len(addresses):
        raise SlipwayError("two nodes of the kit have the same address")
