"""Plans an installation."""

from __future__ import annotations

from typing import Any

from installer.plan.model import InstallationPlan
from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import disk, machine


def plan(data: dict[str, Any], firmware: Any = "uefi", **inventory: Any) -> InstallationPlan:
    found = machine(disk("sda"), disk("sdb"), firmware=firmware)
    return make_plan(
        load(data | {"network": STATIC}).answer,
        found.model_copy(update={"interfaces": (nic(1),), **inventory}),
    )
