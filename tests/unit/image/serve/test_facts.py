"""What machines say about themselves, as their makers and boot loaders write it."""

from __future__ import annotations

import pytest

from agent.core.server_identity import MAXIMUM_CHARACTERS
from image.serve.facts import (
    InvalidFactsError,
    parse_boot_query,
    parse_installer_host_facts,
)
from tests.serve.simulated import identity

MAC = "52:54:00:ab:cd:ef"


@pytest.mark.parametrize("text", [MAC, "52-54-00-AB-CD-EF", "01-52-54-00-ab-cd-ef", f" {MAC} "])
def test_spellings_of_a_hardware_address(text: str) -> None:
    assert parse_boot_query({"mac": text}).macs == (MAC,)
    nics = [{"mac": text}, {"mac": MAC}, {"mac": "52:54:00:00:00:01"}]
    assert parse_installer_host_facts({"network_interfaces": nics}).macs == (
        MAC,
        "52:54:00:00:00:01",
    )


@pytest.mark.parametrize(
    "text", ["", "02-52-54-00-ab-cd-ef", "52:54:00:ab:cd", "52:54:00:ab:cd:eg"]
)
def test_what_is_no_hardware_address(text: str) -> None:
    with pytest.raises(InvalidFactsError):
        parse_boot_query({"mac": text})


@pytest.mark.parametrize(
    "text",
    ["To Be Filled By O.E.M.", "Default string", "System Serial Number", "Not Specified", "None"]
    + ["0", " 0123456789 ", "123456789", "N/A", "Not Applicable", "unknown"]
    + ["00000000-0000-0000-0000-000000000000", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF"]
    + ["03000200-0400-0500-0006-000700080009"],
)
def test_what_boards_say_for_want_of_a_number_tells_none_apart(text: str) -> None:
    facts = parse_boot_query({"mac": MAC, "serial": text, "uuid": text})
    assert (facts.serial, facts.uuid) == ("", "")


def test_numbers_that_tell_machines_apart() -> None:
    said = {"mac": MAC, "serial": "AbC\x1b[1m" + "9" * 1000, "uuid": "ABCD-1"}
    facts = parse_boot_query(said)
    assert facts.serial.startswith("AbC[1m9") and len(facts.serial) < MAXIMUM_CHARACTERS
    assert facts.uuid == "abcd-1"
    posted = parse_installer_host_facts(identity(1))
    assert (posted.serial, posted.uuid) == ("SIM00001", "51d00000-0000-4000-8000-000000000001")


@pytest.mark.parametrize("dmi", [None, [], {"system": None}, {"system": {"serial": 5}}])
def test_a_machine_without_a_description(dmi: object) -> None:
    facts = parse_installer_host_facts({"network_interfaces": [{"mac": MAC}], "dmi": dmi})
    assert (facts.macs, facts.serial, facts.uuid) == ((MAC,), "", "")


@pytest.mark.parametrize("nics", [None, [], {}, ["x"], [{}], [{"mac": MAC}, {"mac": 5}]])
def test_who_has_no_card_is_no_machine(nics: object) -> None:
    with pytest.raises(InvalidFactsError):
        parse_installer_host_facts({"network_interfaces": nics})
