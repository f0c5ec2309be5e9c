"""Decide what a machine does when it boots from the network: install, boot from disk, or wait."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pydantic import SecretStr

from image.serve import machines, match, tokens
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.match import AmbiguousMatchError, MatchedSiteEntries
from image.serve.site import Approval, Group, Site
from image.serve.states import Boot

SAME_CARD = (
    "started from the network card of {}, with another serial number or UUID; "
    "approve it if it is another computer, and not one with a new board"
)
MAC_ALONE = (
    "a client asked to boot with this server's MAC address but without its UUID, and got no tokens"
)
RESTARTED = "restarted before it told that it is installed; its disk decides"
# The maximum number of automatic restarts of an interrupted installation.
MAXIMUM_RESTARTS = 3


@dataclass(frozen=True)
class BootDecision:
    """A boot decision. The tokens are set only if the machine is to install."""

    machine: Machine
    boot: Boot
    answer_token: SecretStr = SecretStr("")
    events_token: SecretStr = SecretStr("")


def decide_boot(
    db: sqlite3.Connection, loaded: LoadedSite, facts: MachineFacts, client: str
) -> BootDecision:
    """Record a machine's boot request, and return the decision."""
    machine = machines.find_or_add(db, facts, client)
    if machine.state == "installing":
        # GRUB cannot send the serial number, so either number will do.
        if machine.uuid and not (facts.uuid or (facts.serial and machine.serial)):
            machines.record_refusal(db, machine, MAC_ALONE)
            return _plain(machines.read_machine(db, machine.id))
        if machines.count_installation_restarts(db, machine) == MAXIMUM_RESTARTS:
            return _plain(machines.apply_transition(db, machine, "restarted", RESTARTED))
        return decide_installation(db, machines.record_installation_restart(db, machine))
    boot = machine.boot
    if machine.state == "seen":
        machine, boot = _new(db, loaded.site, machine, facts)
    if boot != "install":
        return BootDecision(machine, boot)
    return decide_installation(db, machine)


def decide_installation(db: sqlite3.Connection, machine: Machine) -> BootDecision:
    """Return the decision to install, with new tokens."""
    return BootDecision(
        machine,
        "install",
        SecretStr(tokens.issue_token(db, machine, "answer")),
        SecretStr(tokens.issue_token(db, machine, "events")),
    )


def _plain(machine: Machine) -> BootDecision:
    return BootDecision(machine, machine.boot)


def _new(
    db: sqlite3.Connection, site: Site, machine: Machine, facts: MachineFacts
) -> tuple[Machine, Boot]:
    """Decide for a machine that has been neither approved nor held."""
    try:
        matched = match.find_matching_site_entries(site, facts)
        approval = is_approved_by_site(site, matched, facts)
    except AmbiguousMatchError as error:
        machines.record_refusal(db, machine, error.message)
        return machines.read_machine(db, machine.id), "hold"
    if not matched.machine and (twin := _twin(db, machine)):
        machines.record_refusal(db, machine, SAME_CARD.format(twin.name))
        return machines.read_machine(db, machine.id), "hold"
    if approval:
        machine = machines.apply_transition(db, machine, "approve", "approved by the site file")
        return machine, machine.boot
    # If approval depends on the hardware inventory, the installer must boot to report it.
    return machine, "install" if approval is None else "hold"


def _twin(db: sqlite3.Connection, machine: Machine) -> Machine | None:
    """Find a machine with the same NIC. It may be this machine before a mainboard replacement."""
    others = (x for x in machines.find_by_macs(db, machine.macs) if x.id != machine.id)
    return next((x for x in others if x.state not in ("seen", "approved")), None)


def is_approved_by_site(
    site: Site, matched: MatchedSiteEntries, facts: MachineFacts
) -> bool | None:
    """Return whether the site file approves the machine; None if that depends on more facts."""
    policy = _policy(site, matched.group)
    if policy == "on-sight" or (policy == "listed" and matched.machine):
        return True
    open_policies = {
        _policy(site, x) for x in match.build_site_entry_index(site.groups).find_open(facts)
    }
    open_machine = match.build_site_entry_index(site.machines).find_open(facts)
    perhaps = "on-sight" in open_policies or (open_machine and "listed" in {policy, *open_policies})
    return None if perhaps else False


def _policy(site: Site, group: Group | None) -> Approval:
    return (group.approve if group else None) or site.server.approve
