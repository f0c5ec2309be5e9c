"""Quorum arithmetic: how many nodes are required, how many may fail, and advice. Pure.

The rules are Corosync's; see votequorum(5). Each node has one vote. Every cluster is created with
auto_tie_breaker and wait_for_all, because neither can be added at run time, and both are needed as
soon as the number of nodes is even.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from agent.core import ports

DeviceAlgorithm = Literal["none", "ffsplit", "lms"]
LARGEST_WITHOUT_REMOTES = 32
ORDINALS = {3: "third", 5: "fifth", 7: "seventh", 9: "ninth"}


@dataclass(frozen=True)
class Votes:
    """The configured and the present votes.

    Attributes:
        nodes: The number of configured members.
        device: The quorum device's algorithm.
        tie_breaker: In an even split, the half with the lowest node id keeps quorum.
        two_node: Each of two nodes has quorum on its own.
        silent: The quorum device currently does not vote.
    """

    nodes: int
    online: int
    device: DeviceAlgorithm = "none"
    tie_breaker: bool = True
    two_node: bool = False
    silent: bool = False


def count_required_nodes(votes: Votes) -> int:
    """Return how many nodes quorum requires, whichever they are.

    An ffsplit device votes for one of two halves. An lms device has so many votes that it forms a
    majority with a single node. A device's votes count toward the total even while it is silent.
    """
    if votes.silent and votes.device != "none":
        return votes.nodes if votes.device == "lms" else (votes.nodes + 1) // 2 + 1
    if votes.device == "lms" or (votes.two_node and votes.nodes == 2):
        return 1
    if votes.device == "ffsplit":
        return (votes.nodes + 1) // 2
    return votes.nodes // 2 + 1


def count_tolerated_failures(votes: Votes) -> int:
    """Return how many of the online nodes may fail at once, whichever they are."""
    return max(0, votes.online - count_required_nodes(votes))


def count_extra_tolerated_failures(votes: Votes) -> int:
    """Return how many more may fail if the node with the lowest id survives."""
    tied = votes.tie_breaker and votes.device == "none" and not votes.two_node
    return 1 if tied and votes.nodes % 2 == 0 and votes.online > votes.nodes // 2 else 0


def format_failure_tolerance(votes: Votes) -> str:
    """Format how many nodes may fail now."""
    count = count_tolerated_failures(votes)
    text = f"{count or 'none'} of the {votes.online} online nodes may fail now"
    if count_extra_tolerated_failures(votes):
        text += f", {count + 1} if the one with the lowest id is not among them"
    return text


def recommend_improvement(votes: Votes) -> str:
    """Return advice that would make the cluster survive more failures, or ""."""
    if votes.silent and votes.device != "none":
        where = f"on its server, TCP port {ports.QNETD}"
        return f"the quorum device gives no vote: check corosync-qnetd {where}"
    if votes.nodes == 1:
        return "add two more nodes: three are the smallest cluster that survives the loss of any"
    if votes.nodes == 2 and votes.device == "none" and not votes.two_node:
        return (
            "add a third node or a quorum device: of two nodes only the loss of the one with the "
            "higher id is survived"
        )
    if votes.nodes % 2 == 0 and votes.device == "none" and votes.nodes <= 8:
        return f"a {ORDINALS[votes.nodes + 1]} node or a quorum device would let one more node fail"
    if votes.nodes > LARGEST_WITHOUT_REMOTES:
        return f"more than {LARGEST_WITHOUT_REMOTES} nodes: use pacemaker_remote for the others"
    return ""
