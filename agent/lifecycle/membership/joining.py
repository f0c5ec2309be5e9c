"""Join a cluster on an administrator's request, retrying until it succeeds."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from agent.cluster import join, local_daemons
from agent.cluster.kit_state import check_not_forming
from agent.cluster.network import links
from agent.cluster.trust.token import JoinToken
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.progress import report_output
from agent.core.wait import Backoff, retry_with_backoff
from agent.node import config
from agent.node.systemd import Systemd
from agent.ownership import name_conflicts

# Backoff between attempts: 1, 2, 4 … 30 seconds, each with up to 50 % jitter either way.
INITIAL_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS = 1.0, 30.0


def check_not_member() -> None:
    """Raise SlipwayError if this node is a member of a cluster, or is forming one."""
    check_not_forming()
    if (name := join.joined_node_name()) and local_daemons.is_cluster_configured():
        raise SlipwayError(
            f"this node is a member of a cluster already, as {name}", code=ErrorCode.CONFLICT
        )


def join_with_token(token_text: str, link_specs: Sequence[str]) -> None:
    """Join a cluster, reporting each step before it runs. An empty token resumes a join."""
    check_not_member()
    request = _build_request(token_text, link_specs)
    systemd = Systemd()
    retry_until_done(
        lambda: join.join(
            request, systemd, say=_report_step, guests=name_conflicts.read_local_identities()
        )
    )
    _report_step(f"{request.node} is a member of the cluster")


def retry_until_done(attempt: Callable[[], None]) -> None:
    """Repeat `attempt` with exponential backoff while it raises TransientError.

    Other errors propagate.
    """

    def retrying(error: TransientError, seconds: float) -> None:
        _report_step(f"{error.message}; retrying in {seconds:.0f} s")

    retry_with_backoff(
        attempt, TransientError, retrying, Backoff(INITIAL_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
    )


def _build_request(token_text: str, link_specs: Sequence[str]) -> join.JoinRequest:
    """Return the request for the given token, or that of an interrupted join."""
    interrupted = join.read_pending_join()
    if interrupted and not token_text.strip():
        return interrupted
    token = JoinToken.decode(token_text)
    if interrupted and interrupted.token == token:
        return interrupted
    settings = config.load()
    link_specs = link_specs or settings.cluster.links or (settings.management_interface,)
    own = links.resolve_link_addresses(
        link_specs, links.read_local_addresses(), settings.cluster.ipv4_links
    )
    return join.JoinRequest(token=token, node=settings.name, links=own)


def _report_step(text: str) -> None:
    report_output(f"slipway join: {text}")
