"""Everything that is kept for single guests takes part in their life cycle."""

import json
import re
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store import registry
from agent.configuration.model import load_sections
from agent.guests.settings import kept
from agent.ownership.handler import load_handlers
from agent.ownership.identity import GuestId

COVERED = {name for each in load_handlers() for name in each.covers}
# These are parts of the guest itself, which its driver and the synchronization maintain.
OF_THE_GUEST = {"guest-", "firmware-"}


def test_each_record_with_a_guests_key_has_a_handler():
    prefixes = set(re.findall(r"\b([a-z-]+-)KEY", Path(registry.__file__).read_text()))
    assert prefixes <= {each.name for each in registry.RECORD_TYPES} and "rule-" in prefixes
    assert prefixes - OF_THE_GUEST - COVERED == set()


def test_each_section_that_names_guests_has_a_handler():
    def names_guests(section):
        schema = json.dumps(section.adapter.json_schema())
        return re.search(r'"([a-z_-]*[_-])?(guest|vm|container)s?": \{', schema)

    found = {name for name, section in load_sections().items() if names_guests(section)}
    assert {"firewall", "access", "backup-jobs"} <= found <= COVERED


def test_only_the_newest_records_are_kept(monkeypatch):
    monkeypatch.setattr(kept, "MAX_RECORDS", 2)
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    for number in range(4):
        monkeypatch.setattr(kept.time, "time", lambda: number)
        guest = GuestId("vm-web", str(number))
        kept.save(guest, kept.make_record(guest, {"firewall": {}}), ClusterSnapshot())
    kept.delete_oldest(ClusterSnapshot())
    assert {each.identity for each in kept.list_kept(ClusterSnapshot())} == {"2", "3"}
