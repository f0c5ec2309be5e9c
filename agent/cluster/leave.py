"""A member leaves its cluster: the others let it go, and it lives on alone.

It asks for that with a text in the CIB. One of the others removes it as any member, so that nothing
it knew opens anything any more.
"""

from __future__ import annotations

import logging
from collections.abc import Collection

from agent.cluster import local, packages, remove, units
from agent.cluster.clock import peers
from agent.cluster.network import hosts, libvirt
from agent.cluster.pacemaker import monitor, pcs, quorum
from agent.cluster.pacemaker.quorum import Votes
from agent.cluster.status import ClusterState, read_cluster
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import PARTING, Records, Texts, parting
from agent.core.command import run
from agent.core.errors import Retry, SlipwayError, WaitForOperator
from agent.core.wait import wait_until
from agent.node.systemd import Systemd

# The others look every two minutes at least, and wait for each other.
SECONDS = 900.0
STOP_SECONDS = 120
log = logging.getLogger(__name__)


def check(node: str, state: ClusterState, known: Records) -> None:
    """Whether the cluster can do without a member that is online. Pure.

    Raises WaitForOperator, and Retry where it will by itself.
    """
    if not state.quorum.quorate:
        raise WaitForOperator(
            "the cluster has no quorum here, so it lets nobody go",
            hint="see: slipway cluster status",
        )
    others = [member for member in state.members if member.name != node]
    if not others:
        return
    online = [member for member in others if member.state == "online"]
    left = Votes(
        nodes=len(others),
        online=len(online),
        device=state.quorum.device,
        silent=not state.quorum.device_votes,
    )
    if left.device != "none" and left.nodes == 1:
        raise WaitForOperator(
            "a single member has no quorum with a quorum device",
            hint="take it away first: slipway cluster qdevice remove",
        )
    if left.online < quorum.needed(left):
        off = ", ".join(member.name for member in others if member not in online)
        raise WaitForOperator(
            f"the others would have no quorum without {node}: {off} does not take part",
            hint="start it; if it is gone for good: slipway cluster remove NODE",
        )
    if known.signers() == (node,):
        raise Retry(
            f"{node} alone has the key of the cluster's authority",
            hint="another member gets it within minutes",
        )


def ask(node: str, shared: Texts) -> None:
    """Have the others remove this node, and wait until they have. Raises Retry.

    One that has no others ends the cluster.
    """
    state, _ = read_cluster(node)
    if len(state.members) == 1:
        pcs.destroy()
        return
    shared.replace(PARTING + node, "yes")
    what = "the others to let this node go; repeat the command to wait on"
    wait_until(lambda: not local.configured(), SECONDS, what, pause=1)


def whose_turn(online: Collection[str], going: Collection[str]) -> str:
    """The member that removes those which leave; nothing while there is none. Pure."""
    return min(set(online) - set(going), default="")


def let_go(own: str, shared: Texts) -> bool:
    """Remove the members that want to leave, when it is this one's turn. Says whether it has.

    Raises SlipwayError.
    """
    going = parting(shared.texts())
    view = monitor.read_pacemaker() if going else None
    if view is None or whose_turn(view.online, going) != own:
        return False
    for node in sorted(going):
        state, known = read_cluster(own)[0], Records(shared.texts())
        member = node in {member.name for member in state.members}
        if member:
            check(node, state, known)
        # One that is no member any more, and has a certificate, was removed by half.
        if member or node in {each.node for each in known.certificates()}:
            log.info("%s leaves the cluster", node)
            remove.remove(node, state)
        take_along(node, shared)
    return True


def take_along(node: str, shared: Texts) -> None:
    """Forget the guests of a member that has left: they are its own now, and run there."""
    for name, text in shared.texts().items():
        if name.startswith("guest-") and text.startswith(f"{node}:"):
            shared.delete(name)
    shared.delete(PARTING + node)


def live_alone(folder: Folder = Folder()) -> None:
    """Give up what this node had as a member. Safe to repeat.

    Guests go on. Raises SlipwayError while the node is a member, OSError.
    """
    if local.configured():
        raise SlipwayError("this node is a member of a cluster", hint="slipway cluster leave")
    # First: a node whose configuration has a cluster would begin or join it again.
    folder.write(folder.left, "", secret=False)
    for unit in (*reversed(units.SERVICES), *reversed(units.TRANSPORT)):
        run(["systemctl", "disable", "--now", unit], timeout=STOP_SECONDS)
    run(["nft", "destroy", "table", "inet", "slipway_tunnel"])
    libvirt.close(Systemd())
    hosts.update({}, "")
    peers.remove_sources()
    packages.release()
    folder.set_aside()
    folder.forget_earlier()
