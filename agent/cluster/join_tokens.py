"""Create, list and revoke the join tokens of a running cluster."""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import dataclass

from agent.cluster.kit_closing import close_kit
from agent.cluster.kit_state import list_absent_nodes
from agent.cluster.membership_lock import lock_membership
from agent.cluster.names import check_node_name
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust import authority, records, token
from agent.cluster.trust.records import TrustRecords, find_leaving_members
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.ports import format_endpoint


@dataclass(frozen=True)
class ListedToken:
    """A token as it is listed. `state` is "unused", or "used by NODE" while that node joins."""

    id: str
    node: str
    expires: int
    replace: bool
    state: str


def create_token(
    folder: ClusterStateDir,
    shared: RecordStore,
    pcsd: Pcsd,
    seconds: float,
    node: str | None,
    *,
    replace: bool,
) -> token.JoinToken:
    """Create a token, and record its hash in the CIB. Raises SlipwayError.

    A join needs all members, so this closes a kit that still has absent nodes.
    """
    if node is not None:
        check_node_name(node)
    if replace and node is None:
        raise SlipwayError(
            "a token that replaces a member needs its name",
            hint="add --node NAME",
            code=ErrorCode.INVALID,
        )
    issuer = folder.read(folder.authority)
    if issuer is None or not folder.member.exists():
        raise SlipwayError(
            "this node is not a member of a cluster",
            hint="create the token on a member",
            code=ErrorCode.CONFLICT,
        )
    absent = list_absent_nodes(shared.texts())
    members = {name: links for name, links in pcsd.members().items() if name not in absent}
    if node in members and not replace:
        raise SlipwayError(
            f"{node} is a member already",
            hint="if that server was reinstalled, add --replace",
            code=ErrorCode.CONFLICT,
        )
    if node in find_leaving_members(shared.texts()):
        raise TransientError(
            f"{node} is still leaving the cluster, which withdraws its tokens",
            hint="try again in a minute",
        )
    if absent:
        with lock_membership(shared, folder.member.read_text()):
            close_kit(shared, pcsd)
    addresses = [format_endpoint(links[0]) for name, links in members.items() if name != node]
    fingerprint = authority.fingerprint(authority.load_certificate(issuer))
    made = token.issue_token(addresses[:8], fingerprint, int(time.time() + seconds), node)
    records.JOIN_TOKENS[made.id].create(shared, made.record(replace=replace))
    return made


def list_tokens(shared: RecordStore) -> tuple[ListedToken, ...]:
    """Return the tokens that are valid or in use, ordered by expiry."""
    known = TrustRecords(shared.texts())
    used = known.enrolments()
    rows = [
        ListedToken(
            id=record.id,
            node=record.node,
            expires=record.expires,
            replace=record.replace,
            state=f"used by {used[record.id].node}" if record.id in used else "unused",
        )
        for record in known.tokens().values()
        if record.expires > time.time() or record.id in used
    ]
    return tuple(sorted(rows, key=lambda row: (row.expires, row.id)))


def revoke_token(shared: RecordStore, token_id: str, members: Collection[str] = ()) -> None:
    """Revoke a token, and the certificate of a node that is still joining with it.

    `members` holds the names of the current members. Raises SlipwayError.
    """
    known = TrustRecords(shared.texts())
    enrolment = known.enrolment(token_id)
    if token_id not in known.tokens() and enrolment is None:
        raise SlipwayError(
            f"there is no token {token_id}",
            hint="see: slipway token list",
            code=ErrorCode.NOT_FOUND,
        )
    if enrolment:
        records.revoke_certificates(shared, known.abandoned(enrolment, members))
    records.delete_token_records(shared, token_id)
