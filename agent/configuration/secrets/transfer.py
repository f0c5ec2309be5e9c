"""Copies secrets to and from the other members."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress

from agent.cluster.names import local_node_name
from agent.cluster.view import read_members
from agent.configuration.secrets import files, operations
from agent.core.caller import acting_as
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.runtime.dispatch.member_calls import THIS_MEMBER
from agent.runtime.dispatch.router import call, call_in_parallel


def distribute_secrets(values: Mapping[str, str]) -> None:
    """Send new secrets to the online members, so that they survive the loss of this node."""
    peers = _list_online_peers()
    request = operations.SaveSecretsRequest(values=values)
    with acting_as(THIS_MEMBER):
        calls = call_in_parallel(operations.receive_secrets, request, peers)
    if failed := [node for node, each in calls.items() if each.exception()]:
        warn(f"the new secret did not reach {', '.join(failed)}, which will fetch it later")


def fetch_secrets(ids: Collection[str]) -> dict[str, str]:
    """Return the secrets that this node has or can get from an online member. Raises OSError."""
    found = files.read_secrets(ids)
    missing = set(ids) - found.keys()
    for node in _list_online_peers() if missing else ():
        with suppress(SlipwayError), acting_as(THIS_MEMBER):
            request = operations.ReadSecretsRequest(ids=sorted(missing))
            answer = call(operations.send_secrets, request, node)
            received = {key: answer[key] for key in missing & answer.keys()}
            files.save_secrets(received)
            found |= received
            missing -= received.keys()
        if not missing:
            break
    return found


def _list_online_peers() -> list[str]:
    own = local_node_name()
    try:
        return sorted(read_members(own).online - {own})
    except SlipwayError:
        return []
