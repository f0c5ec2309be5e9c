"""Preview a machine's answer file on a copy of the state, so that nothing is allocated."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from agent.core.errors import SlipwayError
from image.serve import machines, match
from image.serve.answers import RenderedAnswer, render_answer
from image.serve.facts import MAC, MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.match import MatchedSiteEntries
from image.serve.store import migrate

# Stands for the hardware address of a machine that was never seen.
NO_MAC = "00:00:00:00:00:00"


def preview_answer(
    loaded: LoadedSite, state: Path, name: str
) -> tuple[RenderedAnswer, MatchedSiteEntries]:
    """Render the answer for a MAC address, an FQDN or a `[[machines]]` name. Raises
    SlipwayError.
    """
    db = _copy(state)
    db.row_factory = sqlite3.Row
    try:
        machine, facts = _find(db, loaded, name)
        matched = match.find_matching_site_entries(loaded.site, facts)
        return render_answer(db, loaded, matched, machine, facts, None), matched
    finally:
        db.close()


def _copy(state: Path) -> sqlite3.Connection:
    copy = sqlite3.connect(":memory:")
    if state.is_file():
        with sqlite3.connect(f"{state.absolute().as_uri()}?mode=ro", uri=True) as source:
            source.backup(copy)
        source.close()
    migrate(copy, state)
    return copy


def _find(db: sqlite3.Connection, loaded: LoadedSite, name: str) -> tuple[Machine, MachineFacts]:
    known = [x for x in machines.all_machines(db) if name.lower() in (*x.macs, x.name, x.fqdn)]
    if known:
        return known[0], _facts(db, known[0])
    for table in loaded.site.machines:
        if table.name == name:
            wanted = table.match
            mac = wanted.mac.lower() if wanted.mac else NO_MAC
            facts = MachineFacts((mac,), wanted.serial or "", (wanted.uuid or "").lower())
            return machines.find_or_add(db, facts, ""), facts
    if MAC.fullmatch(name.lower()):
        facts = MachineFacts((name.lower(),))
        return machines.find_or_add(db, facts, ""), facts
    raise SlipwayError(
        "there is no such machine",
        where=name,
        hint="Give a MAC address or a name from [[machines]]. An FQDN is known only after its "
        "machine has received an answer file.",
    )


def _facts(db: sqlite3.Connection, machine: Machine) -> MachineFacts:
    return MachineFacts(
        machine.macs, machine.serial, machine.uuid, machines.read_installer_host_report(db, machine)
    )
