"""Plans an installation with login settings."""

from __future__ import annotations

from typing import Any

from installer.answers.schema import Answer
from installer.plan.model import InstallationPlan
from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import disk, machine


def whole_plan(tables: dict[str, Any]) -> tuple[InstallationPlan, Answer]:
    """A plan, and the answer it is from. tables: beside those that an answer must have."""
    answer = load(MINIMAL | {"network": STATIC, **tables}).answer
    inventory = machine(disk("sda")).model_copy(update={"interfaces": (nic(1),)})
    return make_plan(answer, inventory), answer
