"""A cluster kit: what a rack of blank servers needs to form one cluster. It is created offline.

A `ClusterKit` lists all members, and is the same on every node; see agent.cluster.forming.

If the nodes' addresses are unknown, a kit instead holds the cluster CA and one join token for each
node but the first. The first node creates the cluster with the CA and the tokens' hashes; the
others join it.
"""

from __future__ import annotations

import base64
import datetime
import ipaddress
import json
import re
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from pydantic import BaseModel, ConfigDict, Field

from agent.cluster.names import check_addresses, check_node_name
from agent.cluster.trust import token
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import SlipwayError
from agent.core.field_types import CLUSTER_NAME
from agent.core.ports import format_endpoint
from agent.core.template import render

LIFETIME = datetime.timedelta(days=7)
# A token names all other nodes, and holds at most 32.
MAXIMUM_NODES = 33
MAXIMUM_CHARACTERS = 32768
KIT_ID = r"[0-9a-f]{32}"


class ClusterKit(BaseModel):
    """The membership with which every node of a new cluster boots. Its text is a secret.

    Attributes:
        id: The cluster's UUID.
        nodes: Each node's address on each link, in the order of Corosync's node IDs.
        key: Corosync's first key, which the cluster replaces when it closes the kit.
        expires: Seconds since 1970.
        ha: Enable fencing from the start.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    version: Literal[1] = 1
    id: str = Field(pattern=f"^{KIT_ID}$")
    name: str
    nodes: dict[str, tuple[str, ...]]
    key: str = Field(pattern=r"^[A-Za-z0-9_-]{256}$", repr=False)
    expires: int = Field(ge=0, lt=10**11)
    ha: bool = False

    def encode(self) -> str:
        """Encode the kit as one word."""
        return base64.urlsafe_b64encode(self.model_dump_json().encode()).decode().rstrip("=")

    @classmethod
    def decode(cls, text: str) -> ClusterKit:
        """Decode a kit, ignoring whitespace. Raises SlipwayError."""
        encoded = "".join(text.split())[:MAXIMUM_CHARACTERS]
        try:
            data = base64.b64decode(
                encoded + "=" * (-len(encoded) % 4), altchars=b"-_", validate=True
            )
            kit = cls.model_validate_json(data)
        except ValueError:
            # The error would show parts of the key.
            raise SlipwayError(
                "the cluster kit is damaged, or is from another version of Slipway",
                hint="Copy the whole [cluster] table that `slipway kit` wrote.",
            ) from None
        _check_membership(kit.name, kit.nodes)
        return kit


def generate_cluster_kit(
    name: str,
    nodes: Mapping[str, Sequence[str]],
    now: datetime.datetime,
    lifetime: datetime.timedelta = LIFETIME,
    *,
    ha: bool = False,
) -> ClusterKit:
    """Create the kit of a new cluster. `nodes` holds each node's IP address on each link.

    Raises SlipwayError for an invalid or duplicate name or address.
    """
    return ClusterKit(
        id=secrets.token_hex(16),
        name=name,
        nodes=_check_membership(name, nodes),
        key=secrets.token_urlsafe(192),
        expires=int((now + lifetime).timestamp()),
        ha=ha,
    )


def _check_membership(name: str, nodes: Mapping[str, Sequence[str]]) -> dict[str, tuple[str, ...]]:
    """Validate what goes into corosync.conf, and return the nodes with normalized addresses."""
    if not re.fullmatch(CLUSTER_NAME, name):
        raise SlipwayError(
            f'"{name}" is not the name of a cluster',
            hint="use letters, digits and hyphens, at most 15",
        )
    _check_names(list(nodes))
    checked = {node: check_addresses(addresses) for node, addresses in nodes.items()}
    _check_distinct(checked)
    if any("%" in address for addresses in checked.values() for address in addresses):
        raise SlipwayError("an address of the kit has a zone, which Corosync does not support")
    layouts = {tuple(ipaddress.ip_address(x).version for x in own) for own in checked.values()}
    if len(layouts) > 1:
        raise SlipwayError(
            "the nodes of the kit have different links",
            hint="give every node one address for each link, with the same IP version on a link",
        )
    return checked


def _check_distinct(nodes: Mapping[str, Sequence[str]]) -> None:
    owners: dict[str, str] = {}
    for node, addresses in nodes.items():
        for address in addresses:
            if (owner := owners.setdefault(address, node)) != node:
                raise SlipwayError(f"{owner} and {node} have the same address, {address}")


def _check_names(nodes: Sequence[str]) -> None:
    for node in nodes:
        check_node_name(node)
    if not nodes or len(set(nodes)) != len(nodes):
        raise SlipwayError("a kit needs the names of its nodes, each once")
    if len(nodes) > MAXIMUM_NODES:
        raise SlipwayError(f"a kit has at most {MAXIMUM_NODES} nodes, not {len(nodes)}")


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
    _check_names(nodes)
    _check_distinct({node: check_addresses([address]) for node, address in addresses.items()})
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
