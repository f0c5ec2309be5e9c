"""The section [sign-in] of the cluster's configuration."""

from __future__ import annotations

from contextlib import suppress

from agent.access.sign_in import coverage
from agent.access.sign_in.apply import apply_settings
from agent.access.sign_in.model import ClusterSignIn
from agent.access.sign_in.plan import merge_settings
from agent.access.sign_in.query import read_own_settings
from agent.configuration import Section
from agent.configuration.store import list_member_names
from agent.core.errors import SlipwayError
from agent.core.operation import IS_DRY_RUN


def _apply(value: ClusterSignIn, node: str) -> list[str]:
    return apply_settings(value.for_node(node))


def _announce_totp(old: ClusterSignIn, new: ClusterSignIn) -> None:
    """Only the preview says it, which precedes each change, so that the user can still decline."""

    def gets_totp(node: str) -> bool:
        return old.for_node(node).second_factor != new.for_node(node).second_factor == "totp"

    if IS_DRY_RUN.get():
        coverage.announce_totp(list(filter(gets_totp, coverage.list_nodes())))


def _take_over(value: ClusterSignIn, node: str) -> ClusterSignIn:
    own = read_own_settings()
    for each in (value, *value.nodes.values()) if own.directory else ():
        if each.directory and each.directory.bind_password:
            # A stored secret equals no other until this node has fetched it.
            with suppress(SlipwayError):
                each.directory.bind_password.get_secret_value()
    return merge_settings(value, node, own, list_member_names())


SECTION = Section(
    name="sign-in",
    type=ClusterSignIn,
    default=ClusterSignIn(),
    apply=_apply,
    check=_announce_totp,
    take_over=_take_over,
)
