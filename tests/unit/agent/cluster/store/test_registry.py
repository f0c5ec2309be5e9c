"""Every record type is in the registry, and no code bypasses the typed records."""

from __future__ import annotations

import re
from itertools import permutations

from agent.cluster.store.registry import RECORD_TYPES, Watcher
from agent.core.template import TEMPLATES


def test_no_record_belongs_to_two_types():
    overlaps = [
        (one.name, other.name)
        for one, other in permutations(RECORD_TYPES, 2)
        if other.name == one.name or (one.has_keys and other.name.startswith(one.name))
    ]
    assert overlaps == []


def test_note_records_selects_the_records_of_each_watcher():
    script = (TEMPLATES / "package/usr/lib/slipway/note-records").read_text().replace("\\\n", "")
    calls = dict(re.findall(r"^note (\w+) (.*)", script, re.MULTILINE))
    assert set(calls) == set(Watcher)
    for watcher, selection in calls.items():
        prefixes = re.findall(r"\$\(begins ([\w-]+)\)", selection)
        selected = {each.name for each in RECORD_TYPES if each.name.startswith(tuple(prefixes))}
        assert selected == {each.name for each in RECORD_TYPES if watcher in each.watchers}
        assert [p for p in prefixes if not any(name.startswith(p) for name in selected)] == []
