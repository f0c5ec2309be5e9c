"""Authorize a request for an answer file: identify the machine, and check its token and state."""

from __future__ import annotations

import sqlite3

from agent.core.errors import SlipwayError
from image.serve import answers, bmc_access, boot, machines, match, tokens
from image.serve.answers import BmcOffer, RenderedAnswer, Webhook
from image.serve.facts import MachineFacts, list_disk_identifiers, list_installed_node_ids
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.tokens import Token

UNKNOWN_NODE_MESSAGE = (
    "there is a node on {} that this server does not know: the machine starts from its disk"
)


class ApprovalPendingError(SlipwayError):
    """The machine awaits approval, and may ask again."""


class RequestDeniedError(SlipwayError):
    """The machine's request is refused."""


def serve_answer(
    db: sqlite3.Connection,
    loaded: LoadedSite,
    facts: MachineFacts,
    bearer: str,
    client: str,
    hook: tuple[str, str],
    bmc: BmcOffer | None = None,
) -> bytes | None:
    """Return the answer for the installer that posted these facts with this token.

    It returns None if the disks hold a node whose erasure was not confirmed; the machine then boots
    from disk. `hook` is the URL and certificate fingerprint for its reports. Only the
    machine that got the answer gets it again, after a lost response or a loss of power.

    Raises InvalidTokenError, RequestDeniedError, ApprovalPendingError,
    AnswerRenderError, AmbiguousMatchError.
    """
    token = tokens.check_token(db, bearer, "answer")
    machine = _identify(db, machines.read_machine(db, token.machine), facts)
    if _keeps_node(db, machine, facts):
        if facts.nodes:
            machines.store_installer_host_report(db, machine, facts.identity)
        disks = " and ".join(facts.nodes) or "its disks"
        machines.apply_transition(db, machine, "found", UNKNOWN_NODE_MESSAGE.format(disks))
        return None
    matched = match.find_matching_site_entries(loaded.site, facts)
    machine = _admit(db, loaded, machine, token, facts)
    if machine.state == "approved":
        machines.store_installer_host_report(db, machine, facts.identity)
    webhook = Webhook(hook[0], hook[1], tokens.issue_token(db, machine, "events"))
    rendered = answers.render_answer(db, loaded, matched, machine, facts, webhook, bmc)
    _check_repetition(db, machine, facts, rendered, client)
    if rendered.answer.webhook and rendered.answer.webhook.bmc_url:
        bmc_access.allow_fetching(db, machine, webhook.token)
    answers.record_served_answer(db, machine, matched, rendered, client)
    machines.record_refusal(db, machine, "")
    machines.apply_transition(db, machine, "answered", f"got its answer, at {client}")
    tokens.mark_used(db, token)
    return rendered.content


def _identify(db: sqlite3.Connection, machine: Machine, facts: MachineFacts) -> Machine:
    """The machine that the token was made for, if it is the one that asks."""
    if machines.is_different_machine(machine, facts) or not set(machine.macs) & set(facts.macs):
        raise RequestDeniedError(
            "this token was made for another machine", hint=f"It is for {', '.join(machine.macs)}."
        )
    _require_numbers(machine, facts)
    for other in machines.find_matching_records(db, facts):
        if other.id == machine.id:
            continue
        if other.state not in ("seen", "approved"):
            raise RequestDeniedError(
                f"this machine is known as {other.name}, which is {other.state}",
                hint="To install it again, press Retry there.",
            )
        _require_numbers(other, facts)
        machines.merge_records(db, machine, other)
    machines.store_facts(db, machine, facts)
    return machines.read_machine(db, machine.id)


def _require_numbers(machine: Machine, facts: MachineFacts) -> None:
    """Every host in the network sees a MAC address, so it does not identify a machine alone."""
    if machines.lacks_recorded_identifiers(machine, facts):
        raise RequestDeniedError(
            "the request lacks the serial number or UUID that is recorded for this MAC address",
            hint="If the server has a new mainboard, press Forget on the page and boot it again.",
        )


def _check_repetition(
    db: sqlite3.Connection,
    machine: Machine,
    facts: MachineFacts,
    rendered: RenderedAnswer,
    client: str,
) -> None:
    """Record that an answer is repeated to another address.

    Boot loaders send the MAC address, serial number and UUID in the clear, so those prove nothing.
    Raises RequestDeniedError for a client with other disks, at another address if the disks have no
    identifiers, and for every repetition of an answer that has the private key of a cluster's CA.
    """
    row = db.execute(
        "SELECT client FROM served WHERE machine = ? AND attempt = ? ORDER BY id DESC LIMIT 1",
        (machine.id, machine.attempt),
    ).fetchone()
    if row is None:
        return
    text = f"the answer was served to {row['client']} and is now requested from {client}"
    hint = "If that is the same server, press Retry on the page and reboot it."
    if rendered.answer.cluster.authority:
        raise RequestDeniedError(f"{text}, but it holds the key of the cluster's CA", hint=hint)
    disks = list_disk_identifiers(machines.read_installer_host_report(db, machine))
    if disks != list_disk_identifiers(facts.identity):
        raise RequestDeniedError(f"{text}, by a server with other disks", hint=hint)
    if row["client"] == client:
        return
    if not disks:
        raise RequestDeniedError(text, hint=hint)
    machines.add_event(db, machine, "news", text)


def _keeps_node(db: sqlite3.Connection, machine: Machine, facts: MachineFacts) -> bool:
    """Return whether the disks hold a node whose erasure has not been confirmed."""
    is_installing = machine.state == "installing"
    if is_installing and machines.count_installation_restarts(db, machine):
        # Its answer permits erasing only what an installation has left unfinished.
        return False
    found = frozenset(facts.nodes.values())
    if not machine.erase_pending:
        return bool(found) or machine.has_node
    known = list_installed_node_ids(machines.read_installer_host_report(db, machine))
    # Older installers do not tell which node they have made, and reports get lost.
    return not found <= known and (bool(known) or is_installing)


def _admit(
    db: sqlite3.Connection, loaded: LoadedSite, machine: Machine, token: Token, facts: MachineFacts
) -> Machine:
    """Return the machine if it may get an answer.

    Raises ApprovalPendingError, RequestDeniedError.
    """
    if machine.state == "seen":
        matched = match.find_matching_site_entries(loaded.site, facts)
        if boot.is_approved_by_site(loaded.site, matched, facts):
            return machines.apply_transition(db, machine, "approve", "approved by the site file")
    if machine.state in ("seen", "held"):
        raise ApprovalPendingError(
            f"this machine is {machine.state}: it waits to be approved on the page"
        )
    if machine.state == "approved":
        return machine
    going_on = token.used or machines.count_installation_restarts(db, machine)
    if machine.state == "installing" and going_on and token.attempt == machine.attempt:
        return machine
    raise RequestDeniedError(
        f"this machine is {machine.state} already", hint="To install again, press Retry."
    )
