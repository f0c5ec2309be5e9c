"""Render, validate and record a machine's answer file before it is served."""

from __future__ import annotations

import hashlib
import json
import sqlite3
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urljoin

from agent.core.errors import SlipwayError
from agent.core.key_positions import KeyPath
from image.serve import allocation, kit_choice, kits, layers, machines, templates
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.match import MatchedSiteEntries, build_site_entry_index
from image.serve.templates import TemplateProblem
from installer.answers.load import answer_schema_index, load_answer
from installer.answers.problems import AnswerError
from installer.answers.schema import Answer
from installer.plan.validation import validate_answer

# The number of served answers that are kept for each machine.
MAXIMUM_SERVED_ANSWERS = 100


class AnswerRenderError(SlipwayError):
    """The site file does not produce a valid answer file for this machine."""


@dataclass(frozen=True)
class Webhook:
    """The [webhook] table of an answer file, to which the machine reports its progress."""

    url: str
    fingerprint: str
    token: str


@dataclass(frozen=True)
class BmcOffer:
    """The table with which a machine's cluster fences it.

    Attributes:
        is_inline: The netboot files are too old to fetch it after the join. A client's claim about
            its installer must never decide this.
    """

    table: Mapping[str, str]
    is_inline: bool


@dataclass(frozen=True)
class RenderedAnswer:
    """An answer file as the JSON that is served, and as the installer will parse it."""

    content: bytes
    answer: Answer

    @property
    def shown(self) -> str:
        """The answer without its secrets."""
        return self.answer.model_dump_json(by_alias=True, exclude_defaults=True, indent=2)


def render_answer(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    matched: MatchedSiteEntries,
    machine: Machine,
    facts: MachineFacts,
    webhook: Webhook | None,
    bmc: BmcOffer | None = None,
) -> RenderedAnswer:
    """Render the machine's answer file. Allocated numbers stay allocated.

    Raises AnswerRenderError.
    """
    try:
        content = render_unvalidated_answer(db, loaded, matched, machine, facts)
    except TemplateProblem as error:
        raise AnswerRenderError(loaded.document.lines([error.problem])[0]) from None
    except SlipwayError as error:
        raise AnswerRenderError(error.message, where=error.where, hint=error.hint) from None
    if machines.count_installation_restarts(db, machine):
        # If the interrupted installation did finish, its node is not erased, and boots.
        content |= {"wipe": "unfinished"}
        content["global"] = content.get("global", {}) | {"reboot-on-error": True}
    elif machine.erase_pending:
        content |= {"wipe": "selected"}
    if webhook:
        content["webhook"] = {
            "url": webhook.url,
            "token": webhook.token,
            "cert-fingerprint": webhook.fingerprint,
        }
        content |= _offer_bmc(content, matched, bmc, webhook)
    text = json.dumps(content, indent=2).encode()
    try:
        return validate_rendered_answer(text, f"answer of {machine.name}")
    except AnswerError as error:
        raise AnswerRenderError(
            f"the site file gives {machine.name} an answer that is not valid",
            hint="\n".join(_format_errors(loaded, matched, error)) or error.hint,
        ) from None
    except SlipwayError as error:
        raise AnswerRenderError(error.message, where=error.where, hint=error.hint) from None


def _offer_bmc(
    content: Mapping[str, Any],
    matched: MatchedSiteEntries,
    bmc: BmcOffer | None,
    webhook: Webhook,
) -> dict[str, Any]:
    if "bmc" in content or not (bmc and matched.group and matched.group.cluster):
        return {}
    if bmc.is_inline:
        return {"bmc": {content["global"]["fqdn"].partition(".")[0]: bmc.table}}
    return {"webhook": content["webhook"] | {"bmc-url": urljoin(webhook.url, "bmc")}}


def validate_rendered_answer(text: bytes, name: str) -> RenderedAnswer:
    """Read and validate an answer as its installer will. Raises AnswerError or SlipwayError."""
    answer = load_answer(text, name, "json").answer
    validate_answer(answer, datetime.now(UTC))
    return RenderedAnswer(text, answer)


def _format_errors(
    loaded: LoadedSite, matched: MatchedSiteEntries, error: AnswerError
) -> list[str]:
    """Format an answer's errors with their positions in the site file."""
    tree = layers.merge_layers(list_applicable_answer_tables(loaded, matched))
    return loaded.document.lines(tuple(layers.map_problems_to_site_keys(error.problems, tree, ())))


def render_unvalidated_answer(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    matched: MatchedSiteEntries,
    machine: Machine,
    facts: MachineFacts,
) -> dict[str, Any]:
    """Render the site file's tables for a machine, unvalidated. Raises TemplateProblem,
    NotAClusterNodeError.
    """
    tree = layers.merge_layers(list_applicable_answer_tables(loaded, matched))
    fqdn, values = _bind_values(db, loaded, matched, machine, facts, tree)
    content = templates.render_tree(tree, values, answer_schema_index())
    group, own = matched.group, content.get("cluster", {})
    if group and group.cluster and isinstance(own, dict):
        # A token in the site file replaces the node's part of the kit.
        made: dict[str, Any] = {"mode": "join"}
        if "token" not in own:
            choice = kit_choice.choose_kit(loaded, group, own, facts.installer_version)
            made = kits.build_answer_cluster_table(db, group, fqdn, choice)
        content["cluster"] = made | own
        if made["mode"] == "join" or (made["mode"] == "form" and kit_choice.asks_for_ha(own)):
            # The kit decides, or the node that creates the cluster.
            content["cluster"].pop("ha", None)
    return content


def render_network_table(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    matched: MatchedSiteEntries,
    machine: Machine,
    facts: MachineFacts,
) -> dict[str, Any]:
    """Render only [network], as the whole answer will have it. Raises TemplateProblem."""
    tree = layers.merge_layers(list_applicable_answer_tables(loaded, matched))
    _, values = _bind_values(db, loaded, matched, machine, facts, tree)
    part = {key: each for key, each in tree.items() if key == "network"}
    network = templates.render_tree(part, values, answer_schema_index()).get("network")
    return network if isinstance(network, dict) else {}


def _bind_values(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    matched: MatchedSiteEntries,
    machine: Machine,
    facts: MachineFacts,
    tree: layers.Tree,
) -> tuple[str, dict[str, object]]:
    """Return a cluster node's FQDN, and the templates' values with that node's addresses."""
    values = _values(db, loaded, matched, machine, facts)
    if not (matched.group and matched.group.cluster):
        return "", values
    fqdn = _render_fqdn(tree, values)
    listed = matched.group.addresses.get(fqdn.partition(".")[0], ())
    return fqdn, _values(db, loaded, matched, machine, facts, listed)


def _render_fqdn(tree: layers.Tree, values: Mapping[str, object]) -> str:
    """Render only `global.fqdn`. Return "" if it is missing or is not a string."""
    settings = tree.get("global")
    fqdn = settings.get("fqdn") if isinstance(settings, dict) else None
    if isinstance(fqdn, layers.SiteFileValue) and isinstance(fqdn.value, str):
        return templates.render_text(fqdn.value, fqdn.path, values)
    return ""


def list_applicable_answer_tables(
    loaded: LoadedSite, matched: MatchedSiteEntries
) -> list[tuple[KeyPath, Mapping[str, Any]]]:
    """Return the `answer` tables that apply to a machine, with their key paths. The last wins."""
    site = loaded.site
    found: list[tuple[KeyPath, Mapping[str, Any]]] = [(("answer",), site.answer)]
    if matched.group:
        number = build_site_entry_index(site.groups).positions[matched.group.name]
        found.append((("groups", number, "answer"), matched.group.answer))
    if matched.machine:
        number = build_site_entry_index(site.machines).positions[matched.machine.name]
        found.append((("machines", number, "answer"), matched.machine.answer))
    return found


def record_served_answer(
    db: sqlite3.Connection,
    machine: Machine,
    matched: MatchedSiteEntries,
    rendered: RenderedAnswer,
    client: str,
) -> None:
    """Record a served answer. Raises AnswerRenderError if its name or address is taken."""
    table = matched.machine.name if matched.machine else None
    fqdn = rendered.answer.global_.fqdn
    name = fqdn if isinstance(fqdn, str) else None
    for column, value in (("site_machine", table), ("fqdn", name)):
        row = db.execute(
            f"SELECT id FROM machines WHERE {column} = ? AND id != ?", (value, machine.id)
        ).fetchone()
        if row:
            other = machines.read_machine(db, row["id"])
            raise AnswerRenderError(
                f"{value} was given to another machine already: {', '.join(other.macs)}",
                hint="Forget that machine on the page if it has been retired.",
            )
    _claim_addresses(db, machine, list_static_addresses(rendered.answer))
    db.execute(
        "UPDATE machines SET site_machine = ?, fqdn = ? WHERE id = ?", (table, name, machine.id)
    )
    db.execute(
        "INSERT INTO served (machine, attempt, at, client, site_group, site_machine, digest, "
        "answer) VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        (
            *(machine.id, machine.attempt, time.time(), client),
            *(matched.group.name if matched.group else None, table),
            *(hashlib.sha256(rendered.content).hexdigest(), rendered.shown),
        ),
    )
    db.execute(
        "DELETE FROM served WHERE id = "
        "(SELECT id FROM served WHERE machine = ? ORDER BY id DESC LIMIT 1 OFFSET ?)",
        (machine.id, MAXIMUM_SERVED_ANSWERS),
    )


def withdraw_unsent_answer(db: sqlite3.Connection, machine: int) -> None:
    """Delete the record of the machine's newest answer, which did not leave the server."""
    newest = "SELECT max(id) FROM served WHERE machine = ?"
    db.execute(f"DELETE FROM served WHERE id = ({newest})", (machine,))


def list_static_addresses(answer: Answer) -> list[str]:
    """The static addresses of the node, without prefix lengths."""
    return list(answer.network.static_addresses)


def _claim_addresses(db: sqlite3.Connection, machine: Machine, given: Iterable[str]) -> None:
    db.execute("DELETE FROM addresses WHERE machine = ?", (machine.id,))
    for text in given:
        row = db.execute("SELECT machine FROM addresses WHERE address = ?", (text,)).fetchone()
        if row:
            other = machines.read_machine(db, row["machine"])
            raise AnswerRenderError(f"the address {text} was given to {other.name} already")
        db.execute("INSERT INTO addresses VALUES (?, ?)", (text, machine.id))


def _values(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    matched: MatchedSiteEntries,
    machine: Machine,
    facts: MachineFacts,
    listed: Sequence[str] = (),
) -> dict[str, object]:
    """Return the variables and functions that templates can use.

    `listed` has the machine's addresses in its group's `nodes`, which pools give to it first.
    """

    def counter(name: str, first: int = 1) -> int:
        return allocation.allocate_number(db, name, machine.id, first)

    def address(network: str, first: int = 1) -> str:
        return allocation.allocate_address(db, network, machine.id, first, loaded.reserved, listed)

    scopes = [scope for scope in (matched.group, matched.machine) if scope]
    variables = {**loaded.site.variables}
    for scope in scopes:
        variables |= scope.variables
    return {
        **variables,
        "counter": counter,
        "address": address,
        "mac": facts.macs[0],
        "serial": facts.serial,
        "uuid": facts.uuid,
        "identity": facts.identity or {},
        "group": matched.group.name if matched.group else "",
        "name": matched.machine.name if matched.machine else "",
    }
