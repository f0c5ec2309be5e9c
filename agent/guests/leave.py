"""Detaches a node's guests from the cluster when the node leaves. They keep running on the node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain

from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.commands import perform
from agent.core.errors import Retry, WaitForOperator
from agent.core.obstacle import Obstacle
from agent.guests.backup import schedule
from agent.guests.containers.model import CONFIGURATION, folder_of
from agent.guests.definitions import look, plan
from agent.guests.definitions.bundles import list_bundles
from agent.guests.definitions.history import set_aside
from agent.guests.definitions.model import copy_of, guest, title
from agent.guests.definitions.plan import DefinitionsState
from agent.guests.definitions.replicas import JOB, Job, jobs, outcome_name
from agent.guests.definitions.start import REFUSED
from agent.guests.ha import look as ha
from agent.guests.ha import plan as ha_plan
from agent.guests.ha.handover import take_from_ha
from agent.guests.ha.model import resources, shown
from agent.guests.replication import trust, work


@dataclass(frozen=True)
class LeavingGuests:
    """The guests as seen by a node that is about to leave the cluster.

    Attributes:
        places: The node of each HA-managed guest, by key; None if the guest is stopped.
        jobs: The replication jobs, by guest key.
    """

    state: DefinitionsState
    places: Mapping[str, str | None] = field(default_factory=dict)
    jobs: Mapping[str, Job] = field(default_factory=dict)


def handed_back(seen: LeavingGuests) -> tuple[str, ...]:
    """Return the HA-managed guests that leave with the node.

    These are the guests that run here, and the stopped guests that this node owns.
    """
    own, claims = seen.state.own, seen.state.claims
    return tuple(
        key
        for key, node in sorted(seen.places.items())
        if node == own or (node is None and key in claims and claims[key].node == own)
    )


def going(seen: LeavingGuests) -> tuple[str, ...]:
    """Return all guests that leave with the node."""
    own = {key for key, claim in seen.state.claims.items() if claim.node == seen.state.own}
    return tuple(sorted((own - seen.places.keys()).union(handed_back(seen))))


def left_over(seen: LeavingGuests) -> tuple[str, ...]:
    """Return the HA-managed containers that stay in the cluster.

    LXC may still have their configuration here, and would start a second instance.
    """
    others = seen.places.keys() - set(going(seen))
    return tuple(key for key in sorted(others) if guest(key)[0] == "container")


def without(seen: LeavingGuests) -> dict[str, Job]:
    """Return the replication jobs of guests that stay in the cluster, without this node."""
    return {
        key: replace(job, nodes=tuple(node for node in job.nodes if node != seen.state.own))
        for key, job in sorted(seen.jobs.items())
        if seen.state.own in job.nodes and key not in going(seen)
    }


def obstacles(seen: LeavingGuests) -> Iterator[Obstacle]:
    """Yield an obstacle for everything that leaving would lose or duplicate. Pure."""
    state = seen.state
    for key, job in without(seen).items():
        if len(job.nodes) == 1:
            yield Obstacle(
                what=f"{title(key)} of {job.nodes[0]} has its only replica here",
                todo=f"on {job.nodes[0]}: slipway replicate add {guest(key)[1]} NODE, with another "
                f"node; or: slipway replicate remove {guest(key)[1]}",
            )
    for key in plan.conflicts(state):
        yield Obstacle(
            what=f"{title(key)} is defined here and belongs to {state.claims[key].node}",
            todo="remove its definition here, or rename it",
        )
    for key in plan.missing(state):
        yield Obstacle(
            what=f"{title(key)} belongs to {state.own}, which has no definition of it",
            todo="slipway cluster status",
        )


def check(seen: LeavingGuests) -> None:
    """Raise WaitForOperator with every obstacle that keeps the node from leaving."""
    found = tuple(obstacles(seen))
    if found:
        raise WaitForOperator(
            "; ".join(each.what for each in found),
            hint="\n  ".join(dict.fromkeys(each.todo for each in found)),
        )


def text(seen: LeavingGuests) -> str:
    """Describe what happens to each guest when the node leaves."""
    back = handed_back(seen)
    rows = [
        f"  {title(key)} stays here{', without HA' if key in back else ''}" for key in going(seen)
    ]
    return "\n".join([f"{seen.state.own} leaves the cluster:", *(rows or ["  it has no guests"])])


def read() -> LeavingGuests:
    """Read the current state of the guests. Raises Retry without quorum, and CommandFailed."""
    state = look.read_definitions(REFUSED)
    if state is None:
        raise Retry("this node is in no cluster with quorum", hint="slipway cluster status")
    found = resources(ha.cib())
    seen = zip(found, shown(found, ha.monitor()), strict=True)
    return LeavingGuests(state, {key: one.node for key, one in seen}, jobs(Cib().texts()))


def part(seen: LeavingGuests, shared: Texts) -> None:
    """Detach this node's guests from the cluster, without stopping them.

    This is safe to repeat. Raises SlipwayError.
    """
    for key in handed_back(seen):
        copied = key in seen.state.copies
        situation = ha.ha_situation(seen.state.own)
        removal = ha_plan.remove(key, situation, node=seen.places[key], copied=copied)
        take_from_ha(key)
        perform(removal.begin)
        perform(removal.finish, undo=False)
    # Standby keeps Pacemaker from moving other guests to this node.
    pcs.keep_guests_off(seen.state.own)
    for key in set(going(seen)) & seen.jobs.keys():
        work.remove(guest(key)[1], show=False)
    for key, job in without(seen).items():
        shared.replace(JOB + key, str(job))
        shared.delete(outcome_name(key, seen.state.own))
    for key in left_over(seen):
        (folder_of(guest(key)[1]) / CONFIGURATION).unlink(missing_ok=True)


def live_alone() -> None:
    """Delete the cluster's guest data, and keep the backup schedules for this node's guests.

    Copies of definitions are archived first. This is safe to repeat. Raises SlipwayError, OSError.
    """
    for key in look.copies():
        set_aside(copy_of(key))
        copy_of(key).unlink()
    for bundle in chain.from_iterable(list_bundles().values()):
        bundle.path.unlink()
    for key in look.noted():
        (look.NOTED / key).unlink()
    trust.write(trust.files({}, {}, ""))
    for name, made in schedule.of_node().items():
        perform(schedule.units(name, made), undo=False)
