"""The firewall of 1,000 guests in the cluster's records."""

import random
from dataclasses import replace

import pytest

from agent.configuration import change_section, confirm_section, plan, read_section
from agent.configuration.history import find_values_at
from agent.configuration.records import ENTRIES, SECTIONS, read_history
from agent.configuration.store import read_stored
from agent.core.errors import SlipwayError
from agent.network.firewall import section
from agent.network.firewall.model import FirewallConfig, GuestFirewall
from tests.unit.agent.configuration.members import Members

SECTION = replace(section.SECTION, apply=lambda *_: [], check=lambda *_: None)


def make_guest(seed):
    ports = random.Random(seed).sample(range(1, 60000), 7)
    return GuestFirewall(
        rule=[{"action": "accept", "protocol": "tcp", "ports": [x]} for x in ports]
    )


def change(**values):
    change_section(SECTION, lambda old: old.model_copy(update=values))


@pytest.fixture
def cib(tmp_path, monkeypatch):
    return Members(tmp_path, monkeypatch).cib


def test_a_change_stores_only_its_difference(cib):
    guests = {f"guest{n}": make_guest(n) for n in range(1000)}
    change(guest=guests)
    before = cib.texts()
    change(guest=guests | {"guest7": make_guest(-1000)})
    change(enabled=True)
    assert "enabled" not in read_stored("firewall", cib.texts()).fallback
    confirm_section(SECTION)
    after = cib.texts()
    assert sum(len(text) for name, text in after.items() if text != before.get(name)) < 2000
    assert len(read_history(after)) == 4 and read_section(SECTION).enabled
    assert FirewallConfig(**find_values_at(after, 1)["firewall"]) == FirewallConfig(guest=guests)


def test_a_section_is_split_only_while_it_is_large(cib):
    for size, version in ((1, "1."), (101, "2."), (1, "1.")):
        change(guest=(guests := {f"guest{n}": make_guest(n) for n in range(size)}))
        assert cib.texts()[SECTIONS["firewall"].name].startswith(version)
        assert len(ENTRIES.list_keys(cib.texts())) == (size if version == "2." else 0)
        assert read_section(SECTION).guest == guests


def test_a_missing_entry_does_not_leave_its_guest_unfiltered(cib):
    change(guest=(guests := {f"guest{n}": make_guest(n) for n in range(100)}))
    change(guest=guests | {"new": make_guest(100)})
    ENTRIES[min(ENTRIES.list_keys(cib.texts()))].delete(cib)
    with pytest.raises(SlipwayError, match="damaged"):
        read_section(SECTION)
    assert FirewallConfig(**find_values_at(cib.texts(), 1)["firewall"]).guest == guests


def test_many_equal_entries_stay_in_one_record(cib, monkeypatch):
    monkeypatch.setattr(plan, "MAX_ENTRIES_BYTES", 8 << 10)
    change(guest=(guests := {f"guest{n}": make_guest(n % 100) for n in range(200)}))
    assert not ENTRIES.list_keys(cib.texts()) and read_section(SECTION).guest == guests
