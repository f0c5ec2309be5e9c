"""Every field that a user without full rights can send has been classified."""

from typing import get_args

import pytest
from pydantic import BaseModel

from agent.access import fields
from agent.core.errors import SlipwayError
from agent.core.operation import ChangeRequest
from agent.core.request_fields import Restriction, find_declaration
from tests.unit.agent.access.calls import OPERATIONS


def list_fields(annotation):
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        for name, field in annotation.model_fields.items():
            yield f"{annotation.__name__}.{name}", field
            yield from list_fields(field.annotation)
    for each in get_args(annotation):
        yield from list_fields(each)


def test_every_field_of_an_operation_with_a_scope_is_classified():
    """Decide whether a new field can reach the node or another guest, and declare that."""
    used = [x for each in OPERATIONS.values() if each.scope for x in list_fields(each.request_type)]
    assert len(used) > 300
    assert {name for name, field in used if not find_declaration(field, Restriction)} == set()


def test_a_field_that_is_not_listed_keeps_its_default():
    class NewRequest(ChangeRequest):
        script: str = "default"

    fields.check_fields(NewRequest(dry_run=True))
    for value in ("/etc/shadow", ""):
        with pytest.raises(SlipwayError, match="the option script needs the role administrator"):
            fields.check_fields(NewRequest(script=value))
