"""The plans of the laboratory's layouts are written down, so that none changes unseen.

No quick test can carry them out. Who changes one installs it (tests/lab/test_layouts.py), and then
takes the new file that the failure names.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from image.tryout.layouts import DISK_NAMES, LAYOUTS
from installer.plan.model import StoragePlan
from installer.plan.storage import plan_storage, plan_storage_preflight
from tests.places import DATA, TOP
from tests.unit.installer.plan.storage.machines import disk, machine, setup

LONG = ("trial", "prepare", "finish", "fstab")


def lines(plan: StoragePlan) -> Iterator[str]:
    """One for each action. Those have all that `disks` say."""
    whole = plan.model_dump(mode="json", exclude={"disks"})
    whole["trial"] = plan_storage_preflight(plan.prepare).model_dump(mode="json")["tried"]
    for name, value in whole.items():
        for each in value if name in LONG else [value]:
            yield f"{name} {json.dumps(each)}\n"


@pytest.mark.parametrize("name", LAYOUTS)
def test_the_plan_is_the_one_that_was_written_down(name: str) -> None:
    layout = LAYOUTS[name]
    table = setup(**layout.disk_setup, disk_list=list(layout.disks))
    plan = plan_storage(table, "none", machine(*map(disk, DISK_NAMES), memory_mib=2048))
    text, recorded = "".join(lines(plan)), DATA / f"plans/{name}.txt"
    new = TOP / "out/lab/plans" / recorded.name
    if text != recorded.read_text():
        new.parent.mkdir(parents=True, exist_ok=True)
        new.write_text(text)
    assert text == recorded.read_text(), f"the new plan is in {new}"
