"""Preview the installation that the draft would perform on this server. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass

from agent.core.errors import SlipwayError
from agent.node.address import web_url
from installer.answers.problems import Problem
from installer.answers.schema import Answer
from installer.inventory.model import Inventory
from installer.plan.model import Plan, PlannedDisk, UnpackImage
from installer.plan.network import plan_network
from installer.plan.planner import make_plan
from installer.plan.show import action_text, plan_text, size_text
from installer.plan.storage import plan_storage
from installer.report.events import LOOK, MEDIUM
from installer.session.draft import CONSENT, Document, check, disk_setup, value_at
from installer.session.protocol import FieldProblem, PlanView, Step

# Relative durations of the steps, measured on a server with one SSD. Unlisted steps are short.
UNPACK_WEIGHT, STEP_WEIGHT = 60, 1
MEDIUM_WEIGHT, LOOK_WEIGHT = 10, 2


@dataclass(frozen=True)
class Outlook:
    """The result of validating and planning a draft.

    Attributes:
        answer: The answer to install, if the draft is valid.
        plan: The plan to execute, if planning succeeded.
        problems: The draft's validation errors.
        disks: The planned use of every disk.
        disks_problem: Why the disks cannot be planned.
        view: The plan as front ends display it.
        plan_problem: Why a valid draft cannot be planned.
    """

    answer: Answer | None = None
    plan: Plan | None = None
    problems: tuple[FieldProblem, ...] = ()
    disks: tuple[PlannedDisk, ...] = ()
    disks_problem: str = ""
    view: PlanView | None = None
    plan_problem: str = ""


def look_ahead(draft: Document, inventory: Inventory) -> Outlook:
    """Validate and plan the draft, assuming the consent to erase that starting it requires."""
    answer, problems = check(draft)
    disks, disks_problem = _plan_disks(draft, inventory)
    if answer is None:
        errors = tuple(_to_field_problem(problem, draft) for problem in problems)
        return Outlook(problems=errors, disks=disks, disks_problem=disks_problem)
    answer = answer.model_copy(update=CONSENT)
    try:
        plan = make_plan(answer, inventory)
    except SlipwayError as error:
        return Outlook(answer, disks=disks, disks_problem=disks_problem, plan_problem=str(error))
    view = view_of(plan, node_address(answer, inventory))
    return Outlook(answer, plan, disks=plan.disks, view=view)


def _plan_disks(draft: Document, inventory: Inventory) -> tuple[tuple[PlannedDisk, ...], str]:
    setup = disk_setup(draft)
    if setup is None:
        return (), ""
    try:
        return plan_storage(setup, "selected", inventory, rename_old=True).disks, ""
    except SlipwayError as error:
        return (), str(error)


def _to_field_problem(problem: Problem, draft: Document) -> FieldProblem:
    given = value_at(draft, problem.path) not in (None, "", [])
    return FieldProblem(path=problem.path, message=problem.message, given=given)


def view_of(plan: Plan, address: str) -> PlanView:
    """Return the plan as the user reviews it before starting the installation."""
    return PlanView(
        digest=hashlib.sha256(plan.model_dump_json().encode()).hexdigest(),
        text=plan_text(plan),
        erased=tuple(_describe_erased_disks(plan)),
        address=address,
    )


def _describe_erased_disks(plan: Plan) -> Iterator[str]:
    for disk in plan.disks:
        if disk.use != "untouched":
            contents = ", ".join(dict.fromkeys(content.kind for content in disk.contents))
            words = (disk.path, size_text(disk.size_bytes), disk.model, disk.serial)
            yield f"{' '.join(filter(None, words))}: {contents or 'empty'}"


def node_address(answer: Answer, inventory: Inventory) -> str:
    """Return the URL of the installed node's web UI."""
    network = plan_network(answer.network, answer.global_.fqdn, inventory)
    first = next(iter(network.addresses), network.fqdn).partition("/")[0]
    return f"{web_url(first)}/"


def steps_of(plan: Plan) -> tuple[Step, ...]:
    """Return the installation's steps with their weights, for the progress bar."""
    return (
        Step(text=LOOK, weight=LOOK_WEIGHT),
        Step(text=MEDIUM, weight=MEDIUM_WEIGHT),
        *(
            Step(
                text=action_text(action),
                weight=UNPACK_WEIGHT if isinstance(action, UnpackImage) else STEP_WEIGHT,
            )
            for action in plan.actions
        ),
    )
