"""An Ignition document is valid user-data."""

import pytest

from agent.core.errors import SlipwayError
from agent.guests.vm.user_data import check_user_data


def test_ignition_is_accepted_and_other_json_is_not():
    check_user_data('{"ignition": {"version": "3.4.0"}}')
    for text in ('{"users": []}', '["ignition"]', '{"ignition": '):
        with pytest.raises(SlipwayError, match="must begin"):
            check_user_data(text)
