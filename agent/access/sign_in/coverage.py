"""What a change of the settings or the secrets does to the password logins on each member."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress

from agent.access.sign_in import enrolment, plan, query
from agent.access.sign_in.second_factors.operations import list_other_members
from agent.cluster.names import local_node_name
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import warn
from agent.runtime.dispatch import router

LOSS = "lose their password login over SSH, in the web UI and in the API"


class CoverageRequest(Request):
    """The account whose secret is to be deleted, if there is one."""

    deleted: str = ""


class Coverage(LenientModel):
    """The state of two-factor authentication on a node.

    Attributes:
        has_administrator: An administrator can use an SSH key or a TOTP secret.
        keeps_administrator: That is still so without the secret that is to be deleted.
        is_enforced: PAM rejects the passwords of the unenrolled accounts, or is about to.
    """

    has_totp: bool
    has_administrator: bool
    keeps_administrator: bool
    is_enforced: bool
    unenrolled: tuple[str, ...]


@operation("second-factor.coverage", role=Role.ADMINISTRATOR, changes=False)
def read_coverage(request: CoverageRequest) -> Coverage:
    """Return whom two-factor authentication covers on this node."""
    try:
        has_totp = query.is_enabled_in_pam(plan.TOTP)
        has_any = enrolment.has_remote_administrator()
        keeps_any = enrolment.has_remote_administrator(without_secret_of=request.deleted)
        return Coverage(
            has_totp=has_totp,
            has_administrator=has_any,
            keeps_administrator=keeps_any,
            is_enforced=has_totp and (has_any or query.is_enabled_in_pam(plan.ENROLLED_ONLY)),
            unenrolled=tuple(enrolment.list_unenrolled()),
        )
    except OSError as error:
        raise SlipwayError(f"the node's accounts cannot be read: {error}") from error


def list_nodes() -> list[str]:
    """Return this node and the other members."""
    return [local_node_name(), *list_other_members()]


def check_no_lockout(user: str, nodes: Collection[str]) -> None:
    """Raise SlipwayError if an account's secret is the last way in for a node's administrators."""
    found = _query(nodes, deleted=user)
    needing = (n for n, x in found.items() if x.is_enforced and x.has_administrator)
    if locked := [node for node in needing if not found[node].keeps_administrator]:
        raise SlipwayError(
            f"without the TOTP secret of {user}, no administrator could log in remotely to "
            + ", ".join(locked),
            hint=f"To get a new secret instead, run: slipway sign-in replace {user}. Otherwise "
            "enrol another administrator first, or give one an SSH key.",
            code=ErrorCode.CONFLICT,
        )


def announce_totp(nodes: Collection[str]) -> None:
    """Say what enabling TOTP will do to the accounts of these nodes that have no secret."""
    found = _query(nodes)
    waiting = "keep their login without a code until an administrator is enrolled or has an SSH key"
    for node, each in found.items():
        _warn_of_unenrolled(node, each, f"will {LOSS if each.has_administrator else waiting}")
    if silent := [node for node in nodes if node not in found]:
        warn(f"the accounts of {', '.join(silent)} could not be checked for TOTP secrets")


@contextmanager
def reporting_lost_logins() -> Iterator[None]:
    """Name the accounts that lose their login because the block enrols a node's administrator."""
    waiting = [n for n, x in _query(list_nodes()).items() if x.has_totp and not x.is_enforced]
    yield
    for node, each in _query(waiting).items():
        if each.is_enforced:
            _warn_of_unenrolled(node, each, f"now {LOSS}")


def _warn_of_unenrolled(node: str, coverage: Coverage, effect: str) -> None:
    if coverage.unenrolled:
        warn(
            f"these accounts of {node} have no TOTP secret, and {effect}: "
            f"{', '.join(coverage.unenrolled)}. Run there: slipway sign-in enrol USER"
        )


def _query(nodes: Collection[str], deleted: str = "") -> dict[str, Coverage]:
    """Return the answers of those nodes that give one."""
    found, request = {}, CoverageRequest(deleted=deleted)
    for node, each in router.call_in_parallel(read_coverage, request, nodes).items():
        with suppress(SlipwayError, OSError):
            found[node] = each.result()
    return found
