"""The netboot server without its sockets, for tests."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from image.serve import answer_access, boot, kits, machines, reports
from image.serve.boot import BootDecision
from image.serve.facts import MachineFacts, parse_installer_host_facts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.page import buttons
from image.serve.report_parser import parse_report
from image.serve.store import StateDatabase
from tests.serve.simulated import identity, mac_of

HOOK = ("https://192.0.2.1/events", "0" * 64)
T = TypeVar("T")


class Server:
    """A real state file, and what works on it."""

    def __init__(self, loaded: LoadedSite, folder: Path) -> None:
        self.loaded = loaded
        self.store = StateDatabase(folder / "state.sqlite")

    def do(self, change: Callable[[sqlite3.Connection], T]) -> T:
        return self.store.change(change).result(30)

    def boot(self, number: int, **changes: str) -> BootDecision:
        facts = parse_installer_host_facts(identity(number))
        serial, uuid = (changes.get(x, getattr(facts, x)) for x in ("serial", "uuid"))
        known = MachineFacts(facts.macs, serial, uuid)
        return self.do(lambda db: boot.decide_boot(db, self.loaded, known, "192.0.2.9"))

    def answer(
        self,
        number: int,
        decision: BootDecision,
        *nodes: str,
        said: Any = None,
        client: str = "192.0.2.9",
    ) -> Any:
        """None where it starts from its disk. nodes: on its disks, as in `identity`; said: another
        identity.
        """
        facts = parse_installer_host_facts(said or identity(number, *nodes))
        token = decision.answer_token.get_secret_value()
        content = self.do(
            lambda db: answer_access.serve_answer(db, self.loaded, facts, token, client, HOOK)
        )
        return content and json.loads(content)

    def install(self, number: int, *nodes: str) -> Any:
        return self.answer(number, self.boot(number), *nodes)

    def report(self, answer: Any, document: object) -> None:
        token, clusters = answer["webhook"]["token"], kits.map_groups_to_clusters(
            self.loaded.site.groups
        )
        self.do(lambda db: reports.apply_reports(db, token, [parse_report(document)], clusters))

    def machine(self, number: int) -> Machine:
        (found,) = machines.find_by_macs(self.store.reader, [mac_of(number)])
        return found

    def press(self, machine: Machine, button: Any) -> None:
        self.do(lambda db: buttons.apply_to_selected(db, button, [machine], "192.0.2.9"))


def read_schema(store: StateDatabase) -> dict[str, list]:
    """The columns of every table and index."""
    named = store.reader.execute("SELECT type, name FROM sqlite_schema WHERE sql IS NOT NULL")
    return {
        name: list(map(tuple, store.reader.execute(f"PRAGMA {kind}_info({name})")))
        for kind, name in named.fetchall()
    }


Make = Callable[..., Server]
