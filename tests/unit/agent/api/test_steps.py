"""A member with 0.4.0 refuses a task whose steps have a field that it does not know."""

import json

import pytest

from agent.api.steps import encode_steps
from agent.guests.container import model
from agent.guests.container import operations as containers

STOP = containers.shut_down_container


@pytest.mark.parametrize(
    ("operation", "values", "sent"),
    [
        (containers.reboot_container, model.RebootRequest(name="web"), {"name": "web"}),
        (STOP, model.StopRequest(name="web"), {"name": "web", "no_kill": True}),
        (
            STOP,
            model.StopRequest(name="web", force_after_timeout=True),
            {"name": "web", "no_kill": False},
        ),
    ],
)
def test_a_step_has_only_the_fields_that_were_given(operation, values, sent):
    assert json.loads(encode_steps([(operation, values)]).get_secret_value()) == [
        [operation.name, sent]
    ]
    assert operation.parse_request(sent) == values
