"""Find errors in a site file by rendering the answers of simulated machines.

One machine is simulated for each `[[machines]]` table, one for each group, and one for the
defaults. The last two kinds may lack keys that other tables supply, but the keys that they have
must be valid, and must not conflict.
"""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from agent.core.errors import SlipwayError
from agent.core.key_positions import KeyPath
from agent.network.node.planning.hardware import NetworkInterface
from image.serve import answers, machines, match
from image.serve.facts import MAC, MachineFacts
from image.serve.kits import NotAClusterNodeError
from image.serve.layers import Tree, map_problems_to_site_keys, merge_layers
from image.serve.load_site import LoadedSite
from image.serve.site import Match
from image.serve.store import SCHEMA
from image.serve.templates import TemplateProblem
from installer.answers.host_identity import DMI_FILES, build_answer_request_body
from installer.answers.problems import AnswerError, KeyValidationProblem
from installer.inventory.model import Disk, FirmwareInfo, Inventory
from installer.plan.kit import KitAddressError

WILDCARD = re.compile(r"\[!?(.)[^]]*\]|[*?]")


@dataclass(frozen=True)
class _Trial:
    """A simulated machine. `path` is its table's key path, or empty for the defaults."""

    path: KeyPath
    match: Match | None
    whole: bool


def find_site_problems(loaded: LoadedSite) -> tuple[KeyValidationProblem, ...]:
    """Return every error in the site's answers, with its position in the site file."""
    found = [*_hardware_addresses(loaded)]
    trials = [
        *(_Trial(("machines", n), x.match, True) for n, x in enumerate(loaded.site.machines)),
        *(_Trial(("groups", n), x.match, False) for n, x in enumerate(loaded.site.groups)),
        _Trial((), None, False),
    ]
    lenient = _with_all_variables(loaded)
    with sqlite3.connect(":memory:") as db:
        db.row_factory = sqlite3.Row
        db.executescript(SCHEMA.read_text())
        for number, trial in enumerate(trials, 1):
            found += _try(
                db, loaded if trial.whole else lenient, trial, _facts(trial.match, number)
            )
    db.close()
    return tuple(dict.fromkeys(found))


def _hardware_addresses(loaded: LoadedSite) -> Iterator[KeyValidationProblem]:
    for kind, scopes in (("groups", loaded.site.groups), ("machines", loaded.site.machines)):
        for number, scope in enumerate(scopes):
            mac = scope.match.mac or "*"
            if not WILDCARD.search(mac) and not MAC.fullmatch(mac.lower()):
                yield KeyValidationProblem(
                    (kind, number, "match", "mac"),
                    f'"{mac}" is given, expected a hardware address like "52:54:00:12:34:56"',
                )


def _try(
    db: sqlite3.Connection, loaded: LoadedSite, trial: _Trial, facts: MachineFacts
) -> Iterator[KeyValidationProblem]:
    tree: Tree = {}
    try:
        matched = match.find_matching_site_entries(loaded.site, facts)
        tree = merge_layers(answers.list_applicable_answer_tables(loaded, matched))
        machine = machines.find_or_add(db, facts, "")
        # Only new machines are counted when one is added, and forgotten when there are many.
        db.execute("UPDATE machines SET state = 'held' WHERE id = ?", (machine.id,))
        content = answers.render_unvalidated_answer(db, loaded, matched, machine, facts)
        text = json.dumps(content).encode()
        rendered = answers.validate_rendered_answer(text, machine.name)
        if trial.whole:
            answers.record_served_answer(db, machine, matched, rendered, "")
    except TemplateProblem as error:
        yield error.problem
    except AnswerError as error:
        problems = (x for x in error.problems if trial.whole or not x.is_omission)
        yield from map_problems_to_site_keys(problems, tree, trial.path or ("answer",))
    except SlipwayError as error:
        # The machine that stands in for a group has an invented name and address, which no
        # cluster lists.
        if trial.whole or not isinstance(error, NotAClusterNodeError | KitAddressError):
            yield KeyValidationProblem(trial.path, error.message)


def _with_all_variables(loaded: LoadedSite) -> LoadedSite:
    """Return the site with every table's variables, which real machines get from their tables."""
    site = loaded.site
    variables: dict[str, Any] = {}
    for scope in (*site.machines, *site.groups):
        variables |= scope.variables
    variables |= site.variables
    return replace(loaded, site=site.model_copy(update={"variables": variables}))


def _facts(wanted: Match | None, number: int) -> MachineFacts:
    """Return the facts of a machine that meets these conditions."""
    mac = f"02:00:{number.to_bytes(4).hex(':')}"
    serial, uuid = f"SERIAL{number}", f"5c0de000-0000-4000-8000-{number:012x}"
    if wanted:
        mac = _complete_mac(wanted.mac or "*", mac)
        serial = _fitting(wanted.serial) or serial
        uuid = _fitting(wanted.uuid).lower() or uuid
    posted = json.loads(json.dumps(build_answer_request_body(_inventory(mac, serial, uuid))))
    for pointer, pattern in (wanted.identity if wanted else {}).items():
        _put(posted, pointer.split("/")[1:], _fitting(pattern))
    return MachineFacts((mac,), serial, uuid, posted)


def _complete_mac(pattern: str, default: str) -> str:
    """Fill the pattern's first `*` from `default`. Return `default` if that is no MAC address."""
    head, star, tail = pattern.lower().partition("*")
    head, tail = _fitting(head), _fitting(tail)
    middle = default[len(head) : len(default) - len(tail)] if star else ""
    mac = head + middle + tail
    return mac if MAC.fullmatch(mac) else default


def _fitting(pattern: str | None) -> str:
    """Return a text that matches the pattern."""
    fill = {"*": "", "?": "0"}
    return WILDCARD.sub(lambda found: found[1] or fill[found[0]], pattern or "")


def _put(value: Any, steps: list[str], text: str) -> None:
    """Put a text at a JSON pointer, where the document has a place for it."""
    *parents, last = (step.replace("~1", "/").replace("~0", "~") for step in steps)
    for step in parents:
        if isinstance(value, list):
            value = value[0]
        elif isinstance(value, dict):
            value = value.setdefault(step, {})
    if isinstance(value, dict):
        value[last] = text


def _inventory(mac: str, serial: str, uuid: str) -> Inventory:
    files = (file for part in DMI_FILES.values() for file in part.values())
    disk = Disk(name="sda", path="/dev/sda", size_bytes=2**40, serial=serial)
    return Inventory(
        firmware=FirmwareInfo(mode="uefi"),
        memory_mib=2**16,
        dmi={**dict.fromkeys(files, "made up"), "product_serial": serial, "product_uuid": uuid},
        disks=(disk,),
        interfaces=(NetworkInterface(name="eno1", mac=mac),),
    )
