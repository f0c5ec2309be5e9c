"""The expiry dates of this node's certificate, the cluster CA and the open join tokens."""

from __future__ import annotations

import datetime
from collections.abc import Iterable

from agent.cluster.join_tokens import ListedToken, list_tokens
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust import authority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import CommandFailed, CommandTimeout
from agent.core.model import Model


class ValidJoinToken(Model):
    """A valid join token.

    Attributes:
        node: The only node that may use the token, or "*".
        state: "unused", or "used by NODE".
    """

    id: str
    node: str
    ends: datetime.datetime
    state: str


class ExpiryDates(Model):
    """Expiry dates. A date is None if the certificate does not exist."""

    certificate_ends: datetime.datetime | None = None
    authority_ends: datetime.datetime | None = None
    tokens: tuple[ValidJoinToken, ...] = ()


def read_expiry_dates(
    shared: RecordStore, folder: ClusterStateDir = ClusterStateDir()
) -> ExpiryDates:
    """Read the expiry dates. Tokens are omitted while Pacemaker is down. Raises SlipwayError."""
    try:
        rows = list_tokens(shared)
    except (CommandFailed, CommandTimeout):
        rows = ()
    return ExpiryDates(
        certificate_ends=_end(folder.read(folder.certificate)),
        authority_ends=_end(folder.read(folder.authority)),
        tokens=convert_token_expiry_to_datetime(rows),
    )


def convert_token_expiry_to_datetime(rows: Iterable[ListedToken]) -> tuple[ValidJoinToken, ...]:
    """Convert listed tokens, with their expiry as a datetime."""
    return tuple(
        ValidJoinToken(
            id=row.id,
            node=row.node,
            ends=datetime.datetime.fromtimestamp(row.expires, datetime.UTC),
            state=row.state,
        )
        for row in rows
    )


def format_expiry_dates(found: ExpiryDates) -> list[str]:
    """Format the expiry dates of the node certificate, the CA and open join tokens."""
    output = []
    if found.certificate_ends and found.authority_ends:
        output.append(
            f"certificate: until {found.certificate_ends:%Y-%m-%d}, renewed automatically; "
            f"the cluster CA until {found.authority_ends:%Y-%m-%d}"
        )
    for token in found.tokens:
        who = "any node" if token.node == "*" else token.node
        output.append(f"join token {token.id}: {who}, until {token.ends:%Y-%m-%d %H:%M} UTC")
    return output


def _end(pem: str | None) -> datetime.datetime | None:
    return authority.load_certificate(pem).not_valid_after_utc if pem else None
