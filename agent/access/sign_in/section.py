"""The section [sign-in] of the cluster's configuration."""

from __future__ import annotations

from contextlib import suppress

from agent.access.sign_in.apply import apply_settings
from agent.access.sign_in.enrolment import list_unenrolled
from agent.access.sign_in.model import ClusterSignIn
from agent.access.sign_in.plan import merge_settings
from agent.access.sign_in.query import read_own_settings
from agent.cluster.names import local_node_name
from agent.configuration import Section
from agent.configuration.store import list_member_names
from agent.core.errors import SlipwayError
from agent.core.progress import warn


def _apply(value: ClusterSignIn, node: str) -> list[str]:
    return apply_settings(value.for_node(node))


def _warn_of_unenrolled(old: ClusterSignIn, new: ClusterSignIn) -> None:
    node = local_node_name()
    if (old.for_node(node).second_factor, new.for_node(node).second_factor) == ("none", "totp"):
        with suppress(OSError):
            if users := list_unenrolled():
                warn(
                    f"these accounts of {node} have no TOTP secret, and lose their password login "
                    f"over SSH, in the web UI and in the API: {', '.join(users)}. "
                    "Run: slipway sign-in enrol USER"
                )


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
    check=_warn_of_unenrolled,
    take_over=_take_over,
)
