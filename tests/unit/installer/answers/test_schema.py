"""The JSON Schema: valid itself, in agreement with the loader, and what the documentation shows."""

from __future__ import annotations

import json
from functools import cache
from typing import Any

import jsonschema
import pytest
from pydantic import TypeAdapter

from agent.core.table import to_kebab_case
from installer.answers.load import load_answer
from installer.answers.reference import render_reference_tables
from installer.answers.schema import SECTION_FIELDS, Answer, answer_json_schema
from tests.places import TOP
from tests.unit.installer.answers import accepted_keys, accepted_tables
from tests.unit.installer.answers.files import changed

PAGE = TOP / "docs/answer-file.md"
REFERENCE = TOP / "docs/answer-reference.md"


@cache
def validator() -> jsonschema.Draft202012Validator:
    return jsonschema.Draft202012Validator(answer_json_schema())


def test_is_a_valid_schema() -> None:
    jsonschema.Draft202012Validator.check_schema(validator().schema)


@pytest.mark.parametrize(("path", "value"), accepted_keys.ACCEPTED + accepted_tables.ACCEPTED)
def test_accepts_what_the_loader_accepts(path: str, value: object) -> None:
    data = changed(path, value)
    # Upper-case RAID levels are taken and not proposed.
    if "RAID" not in json.dumps(data):
        validator().validate(json.loads(json.dumps(data).replace("arc_max", "arc-max")))


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("global.surplus", 1),
        ("global.keyboard", "xx"),
        ("global.country", "Austria"),
        ("global.timezone", "Vienna"),
        ("disk-setup.lvm", {"hdsize": 0}),
        ("network.source", "static"),
        ("storage", [{"type": "nfs", "name": "a"}]),
        ("wipe", "all"),
    ],
)
def test_refuses_what_the_loader_refuses(path: str, value: object) -> None:
    assert not validator().is_valid(changed(path, value))


@pytest.mark.parametrize("vlans", ["10,20-29", [10, "20-29"], 10])
def test_accepts_every_form_of_a_vlan_list(vlans: object) -> None:
    bridge = {"name": "vmbr1", "vlan-aware": True, "vlans": vlans}
    validator().validate(changed("network.bridges", [bridge]))


def test_proposes_keys_in_kebab_case_only() -> None:
    schema = validator().schema
    tables = [schema, *schema["$defs"].values()]
    for table in tables:
        for key in table.get("properties", ()):
            assert key == to_kebab_case(key)
            assert table["additionalProperties"] is False


def test_every_key_has_a_meaning() -> None:
    """The sections of the cluster's configuration are described on their features' pages."""
    schema = validator().schema
    tables = (x for name in SECTION_FIELDS for x in Answer.model_fields[name].metadata)
    sections = [TypeAdapter(table.section_type).json_schema() for table in tables]
    elsewhere = {
        x.get("title") for each in sections for x in (each, *each.get("$defs", {}).values())
    }
    silent = [
        f"{table['title']}.{key}"
        for table in (schema, *schema["$defs"].values())
        for key, value in table.get("properties", {}).items()
        if not value.get("description") and "const" not in value and table["title"] not in elsewhere
    ]
    assert silent == []


def test_secrets_are_marked() -> None:
    definitions: dict[str, Any] = validator().schema["$defs"]
    password = definitions["Global"]["properties"]["root-password"]
    assert any(choice.get("writeOnly") for choice in password["anyOf"])


def test_the_reference_shows_the_schema() -> None:
    # When this fails, put the output of "python3 -m installer schema --markdown" there.
    assert REFERENCE.read_text().endswith(f"\n\n{render_reference_tables()}\n")


def test_the_examples_of_the_page_are_valid() -> None:
    blocks = PAGE.read_text().split("```toml\n")[1:]
    assert blocks
    for block in blocks:
        load_answer(block.split("```")[0].encode(), "docs/answer-file.md")


def test_no_documented_key_is_always_refused() -> None:
    assert "always rejected" not in render_reference_tables().lower()
