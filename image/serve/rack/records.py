"""Finds and prepares the machine record of a server that a BMC controls."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from ipaddress import ip_address, ip_interface

from agent.bmc.model import Identity
from agent.core.errors import SlipwayError
from image.serve import answers, machines, match
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.rack.targets import Target
from image.serve.states import list_allowed_commands
from image.serve.templates import TemplateProblem


def is_server(target: Target, identity: Identity, other: Identity) -> bool:
    """Return whether a machine has the identity that a BMC reports. Some have their own UUID."""
    is_named = target.has_own_serial and other.serial == target.get_exact("serial")
    return is_named or identity.is_same(other)


class RecordIndex:
    """All machine records, by each of their identifiers."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._machines: dict[str, list[Machine]] = defaultdict(list)
        for machine in machines.all_machines(db):
            for key in filter(None, (machine.uuid, machine.serial, *machine.macs)):
                self._machines[key].append(machine)

    def find(self, target: Target, identity: Identity | None) -> Machine | None:
        """Return the record of a verified server. Of duplicates, the one that got further wins."""
        if identity is None:
            return None
        keys = (*identity.uuids, identity.serial, *identity.macs)
        found = (
            each
            for key in keys
            for each in self._machines.get(key, ())
            if is_server(
                target, identity, Identity(uuid=each.uuid, serial=each.serial, macs=each.macs)
            )
        )
        ranked = sorted(found, key=lambda x: (x.state in ("seen", "approved"), x.id))
        return ranked[0] if ranked else None


def allow_installation(db: sqlite3.Connection, number: int) -> Machine:
    """Let a machine install at its next boot. This never permits erasing data."""
    machine = machines.read_machine(db, number)
    for command in list_allowed_commands(machine):
        if command in ("approve", "retry"):
            return machines.apply_transition(db, machine, command, "its BMC was told to boot it")
    return machine


def list_network_parameters(
    db: sqlite3.Connection, loaded: LoadedSite, machine: Machine, facts: MachineFacts
) -> Iterator[str]:
    """Yield the kernel parameters for the answer file's static address. Raises SlipwayError."""
    matched = match.find_matching_site_entries(loaded.site, facts)
    try:
        network = answers.render_network_table(db, loaded, matched, machine, facts)
        own, gateway = (_find_ipv4(network.get(key, ())) for key in ("cidr", "gateway"))
        if own:
            address = ip_interface(own)
            yield f"ip={address.ip}::{gateway and ip_address(gateway)}:{address.netmask}:::none"
            yield f"BOOTIF=01-{facts.macs[0].replace(':', '-')}"
    except (TemplateProblem, ValueError):
        raise SlipwayError(
            "the answer file's address is invalid, or is not known before the installer runs",
            hint="Run `slipway serve validate`, or set the BMC's kernel-parameters.",
        ) from None


def _find_ipv4(value: object) -> str:
    texts = map(str, value if isinstance(value, list | tuple) else [value])
    return next((each for each in texts if ":" not in each), "")
