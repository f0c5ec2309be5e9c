"""The operations that show and even out the members' load."""

from __future__ import annotations

from agent.access.references import find_guest_key
from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import Change, change_section, read_section
from agent.core.caller import Role
from agent.core.cancellation import raise_if_cancelled
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.progress import report_note, report_output, warn
from agent.guests.placement.survey import Survey, survey_cluster
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm
from agent.ha.placement.balance import MAX_MOVES, Move, plan_balance
from agent.ha.placement.operations import read_placement_status
from agent.ha.placement.planner import Rating
from agent.ha.placement.section import SECTION
from agent.ha.placement.status import PlacementStatus, find_violations
from agent.ownership.keys import parse_guest_key
from agent.ownership.owner import locate_guest
from agent.runtime.dispatch import router


class PlacementRequest(Request):
    """With a guest, the nodes are ranked for it."""

    guest: str = ""


class AutomaticRequest(ChangeRequest):
    """Whether the cluster balances itself."""

    automatic: bool


class NodeShare(LenientModel):
    """An online member.

    Attributes:
        memory, cpu: The shares that its guests take.
        note: Why it accepts no guests, or how it suits the requested guest.
    """

    node: str
    guests: int
    memory: float
    cpu: float
    note: str


class PlacementReport(PlacementStatus):
    """`fixed` says why balancing does not move the requested guest."""

    automatic: bool
    nodes: tuple[NodeShare, ...]
    fixed: str = ""


def _survey(cluster: ClusterSnapshot) -> Survey:
    require_corosync_conf()
    cluster.require_quorum()
    return survey_cluster(cluster)


@operation("cluster.placement", role=Role.VIEWER, changes=False)
def explain_placement(request: PlacementRequest, cluster: ClusterSnapshot) -> PlacementReport:
    """Return the members' load and spare capacity, and how each of them suits a guest."""
    survey = _survey(cluster)
    status, automatic = (
        dict(read_placement_status(Request(), cluster)),
        read_section(SECTION, cluster).balance,
    )
    layout, fixed = survey.layout, ""
    notes = {name: host.closed for name, host in sorted(layout.hosts.items())}
    if request.guest:
        key = find_guest_key(request.guest, frozenset(layout.guests))
        if guest := layout.guests.get(key):
            fixed, ranking = guest.fixed, layout.rank(layout.list_unit(key))
            notes = {each.node: _explain(each, guest.node) for each in ranking}
    nodes = (
        NodeShare(
            node=name,
            guests=len(survey.reports[name].guests) if name in survey.reports else 0,
            memory=layout.memory[name] / layout.hosts[name].memory,
            cpu=layout.busy_cores[name] / layout.hosts[name].cores,
            note=note,
        )
        for name, note in notes.items()
    )
    return PlacementReport(automatic=automatic, nodes=tuple(nodes), fixed=fixed, **status)


def _explain(rating: Rating, own: str) -> str:
    words = ["the guest is here" if rating.node == own else f"the load would be {rating.load:.0%}"]
    if rating.obstacle:
        return "; ".join([*words[: rating.node == own], f"not possible: {rating.obstacle}"])
    words += [f"priority {rating.priority}"] if rating.priority else []
    words += [] if rating.fits else ["too little RAM"]
    return "; ".join((*words, *rating.drawbacks))


@operation("cluster.balance", role=Role.ADMINISTRATOR, changes=True, task=True)
def balance_cluster(request: ChangeRequest, cluster: ClusterSnapshot) -> Plan:
    """Show the live migrations that restore the placement rules and even out the load, and run
    them one after another. Only running VMs on shared storage move.
    """
    layout = _survey(cluster).layout
    before = max(map(layout.compute_load, layout.hosts))
    moves = plan_balance(layout)
    after = max(map(layout.compute_load, layout.hosts))
    lines = [*map(describe_move, moves), f"The highest load goes from {before:.0%} to {after:.0%}."]
    lines = lines if moves else ["No migration would improve the balance."]
    if len(moves) == MAX_MOVES:
        lines.append("Repeat the command for further migrations.")
    for each in find_violations(layout):
        warn(f"balancing cannot restore this: {each.what}. See: slipway cluster placement GUEST")
    if request.dry_run:
        return Plan(commands=tuple(f"# {line}" for line in lines))
    for line in lines:
        report_output(line)
    for number, move in enumerate(moves, 1):
        raise_if_cancelled()
        migration = make_request(move)
        cluster.refresh()
        if locate_guest(migration.guest, "vm", cluster) != move.source:
            message = f"{migration.guest} has left {move.source} meanwhile"
            raise SlipwayError(message, hint="Repeat the command.", code=ErrorCode.CONFLICT)
        report_note(f"Migration {number} of {len(moves)}: {migration.guest} to {move.target}")
        router.call_as_step(migrate_vm, migration)
    return Plan()


def describe_move(move: Move) -> str:
    """Return a sentence about a migration."""
    name = parse_guest_key(move.key)[1]
    return f"{name} moves from {move.source} to {move.target}, because {move.reason}."


def make_request(move: Move) -> MigrateRequest:
    """Return the request for a migration."""
    return MigrateRequest(guest=parse_guest_key(move.key)[1], node=move.target)


@operation("cluster.balance.set", role=Role.ADMINISTRATOR, changes=True)
def set_automatic_balancing(request: AutomaticRequest) -> Change:
    """Turn automatic balancing on or off."""
    require_corosync_conf()
    return change_section(
        SECTION,
        lambda config: config.model_copy(update={"balance": request.automatic}),
        dry_run=request.dry_run,
        summary=f"turn automatic balancing {'on' if request.automatic else 'off'}",
    )
