"""Preview the installation that the draft would perform on this server. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass

from agent.core.errors import SlipwayError
from agent.core.sizes import format_binary_size
from agent.network.node.planning.planner import plan_network
from agent.node.address import web_url
from installer.answers.problems import KeyValidationProblem
from installer.answers.schema import Answer
from installer.inventory.model import Inventory
from installer.plan.formatting import format_action, format_installation_plan
from installer.plan.model import InstallationPlan, PlannedDisk, UnpackImage
from installer.plan.planner import make_plan
from installer.plan.storage import plan_storage
from installer.report.events import MEDIUM_CHECK_STEP, PLANNING_STEP
from installer.session.draft import (
    ERASE_CONSENT,
    Document,
    parse_disk_setup,
    validate_draft,
    value_at,
)
from installer.session.protocol import FieldProblem, PlanView, ProgressStep

# Relative durations of the steps, measured on a server with one SSD. Unlisted steps are short.
UNPACK_WEIGHT, STEP_WEIGHT = 60, 1
MEDIUM_CHECK_WEIGHT, PLANNING_WEIGHT = 10, 2


@dataclass(frozen=True)
class InstallationPreview:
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
    plan: InstallationPlan | None = None
    problems: tuple[FieldProblem, ...] = ()
    disks: tuple[PlannedDisk, ...] = ()
    disks_problem: str = ""
    view: PlanView | None = None
    plan_problem: str = ""


def preview_installation(draft: Document, inventory: Inventory) -> InstallationPreview:
    """Validate and plan the draft, assuming the consent to erase that starting it requires."""
    answer, problems = validate_draft(draft)
    disks, disks_problem = _plan_disks(draft, inventory)
    if answer is None:
        errors = tuple(_to_field_problem(problem, draft) for problem in problems)
        return InstallationPreview(problems=errors, disks=disks, disks_problem=disks_problem)
    answer = answer.model_copy(update=ERASE_CONSENT)
    try:
        plan = make_plan(answer, inventory)
    except SlipwayError as error:
        return InstallationPreview(
            answer, disks=disks, disks_problem=disks_problem, plan_problem=str(error)
        )
    view = make_plan_view(plan, node_web_url(answer, inventory))
    return InstallationPreview(answer, plan, disks=plan.disks, view=view)


def _plan_disks(draft: Document, inventory: Inventory) -> tuple[tuple[PlannedDisk, ...], str]:
    setup = parse_disk_setup(draft)
    if setup is None:
        return (), ""
    try:
        return plan_storage(setup, "selected", inventory, rename_old=True).disks, ""
    except SlipwayError as error:
        return (), str(error)


def _to_field_problem(problem: KeyValidationProblem, draft: Document) -> FieldProblem:
    given = value_at(draft, problem.path) not in (None, "", [])
    return FieldProblem(path=problem.path, message=problem.message, given=given)


def make_plan_view(plan: InstallationPlan, address: str) -> PlanView:
    """Return the plan as the user reviews it before starting the installation."""
    return PlanView(
        digest=hashlib.sha256(plan.model_dump_json().encode()).hexdigest(),
        text=format_installation_plan(plan),
        erased=tuple(_describe_erased_disks(plan)),
        address=address,
    )


def _describe_erased_disks(plan: InstallationPlan) -> Iterator[str]:
    for disk in plan.disks:
        if disk.use != "untouched":
            contents = ", ".join(dict.fromkeys(content.kind for content in disk.contents))
            words = (disk.path, format_binary_size(disk.size_bytes), disk.model, disk.serial)
            yield f"{' '.join(filter(None, words))}: {contents or 'empty'}"


def node_web_url(answer: Answer, inventory: Inventory) -> str:
    """Return the URL of the installed node's web UI."""
    network = plan_network(answer.network, answer.global_.fqdn, inventory)
    first = next(iter(network.addresses), network.fqdn).partition("/")[0]
    return f"{web_url(first)}/"


def make_progress_steps(plan: InstallationPlan) -> tuple[ProgressStep, ...]:
    """Return the installation's steps with their weights, for the progress bar."""
    return (
        ProgressStep(text=PLANNING_STEP, weight=PLANNING_WEIGHT),
        ProgressStep(text=MEDIUM_CHECK_STEP, weight=MEDIUM_CHECK_WEIGHT),
        *(
            ProgressStep(
                text=format_action(action),
                weight=UNPACK_WEIGHT if isinstance(action, UnpackImage) else STEP_WEIGHT,
            )
            for action in plan.actions
        ),
    )
