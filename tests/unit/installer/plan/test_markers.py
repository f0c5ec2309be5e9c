"""No plan, readable file or draft shows a secret of the answer file."""

import json

import pytest

from installer.plan.formatting import format_installation_plan
from installer.plan.planner import collect_secrets, make_plan
from installer.session.draft import draft_from_answer, mask_draft_secrets
from tests.secret_fields import list_spellings
from tests.unit.installer.plan.answer_samples import SERVER
from tests.unit.installer.plan.marker_samples import ANSWERS, walk_secrets


@pytest.mark.parametrize("answer", ANSWERS.values(), ids=ANSWERS)
def test_no_plan_file_or_draft_has_a_secret(answer) -> None:
    plan = make_plan(answer, SERVER)
    shown = {
        "the plan": plan.model_dump_json(exclude={"files"}) + str(format_installation_plan(plan)),
        "the answer": answer.model_dump_json(),
        "the draft": json.dumps(mask_draft_secrets(draft_from_answer(answer))),
        **{file.path: file.content for file in plan.files},
    }
    spellings = {x for _, secret in walk_secrets(answer) for x in list_spellings(secret)}
    assert [place for place, text in shown.items() if any(x in text for x in spellings)] == []
    kept = " ".join(each.get_secret_value() for each in collect_secrets(answer).values())
    assert any(each in kept for each in spellings)
