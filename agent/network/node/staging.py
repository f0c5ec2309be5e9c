"""The pending changes of this node's interfaces. A reboot discards them."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from uuid import uuid4

from agent.configuration.document import format_difference
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.network.node import manager, query
from agent.network.node.dependents import check_dependents
from agent.network.node.description import Description, StoredNetwork, describe_network
from agent.network.node.model import Interface, Interfaces, Kind, make_tables
from agent.network.node.plan import NetworkChange, plan_change
from agent.network.node.tables.links import BOND_OPTION_MODES
from agent.network.node.trial import FOLDER
from agent.node import config

PATH = FOLDER / "pending.json"


@dataclass(frozen=True)
class Draft:
    """The stored configuration, and the interfaces with the pending changes."""

    stored: StoredNetwork
    found: Description
    wanted: dict[str, Interface]

    @property
    def changed(self) -> list[str]:
        """The names of the interfaces that change."""
        old = self.found.interfaces
        return sorted(x for x in {*old, *self.wanted} if old.get(x) != self.wanted.get(x))

    @property
    def difference(self) -> tuple[str, ...]:
        """The changes as lines of text."""

        def dump(interfaces: Interfaces, name: str) -> dict[str, Any]:
            return {name: interfaces[name].values} if name in interfaces else {}

        sides = ((dump(self.found.interfaces, x), dump(self.wanted, x)) for x in self.changed)
        lines = (line for pair in sides for line in format_difference("interface", *pair))
        return tuple(line for line in lines if line[2:] != "[interface]")

    @property
    def digest(self) -> str:
        """Identifies the difference."""
        return hashlib.sha256("\n".join(self.difference).encode()).hexdigest()

    def find(self, name: str) -> Interface:
        """Return an interface. Raises SlipwayError."""
        if name not in self.wanted:
            hint = f"These exist: {', '.join(self.wanted)}"
            raise SlipwayError(
                f"interface {name} does not exist", hint=hint, code=ErrorCode.NOT_FOUND
            )
        return self.wanted[name]

    def save(self) -> None:
        """Keep the changes for a later command."""
        values = {x: self.wanted[x].values if x in self.wanted else None for x in self.changed}
        write_atomically(PATH, json.dumps(values))

    def plan(self) -> NetworkChange:
        """Plan the changes, and try whatever can be tried beforehand. Raises SlipwayError."""
        management = config.load(config.PATH).management_interface
        change = plan_change(self.stored, self.found, self.wanted, management, str(uuid4()))
        check_dependents(self.found.interfaces, self.wanted)
        for name, file in change.new.changed.items():
            manager.check_profile(name, change.new.stored.files[file])
        return change


def read_draft() -> Draft:
    """Read the configuration and its pending changes. Raises SlipwayError."""
    stored = query.read_stored()
    found = describe_network(stored, query.read_nics())
    pending = json.loads(PATH.read_text()) if PATH.exists() else {}
    wanted = found.interfaces | {name: x and Interface(**x) for name, x in pending.items()}
    return Draft(stored, found, {name: each for name, each in sorted(wanted.items()) if each})


def make_interface(name: str, kind: Kind | None, values: Mapping[str, Any]) -> Interface:
    """Return a new interface. Names such as bond0, vlan20 and vmbr0.20 imply settings. Pure."""
    tagged = re.fullmatch(r"(?:(.+)\.|vlan)([0-9]{1,4})", name)
    if kind == "vlan" or (not kind and (tagged or "vlan" in values)):
        implied = {"parent": tagged[1], "vlan": int(tagged[2])} if tagged else {}
        return change_interface(name, Interface(kind="vlan"), {**implied, **values})
    if kind == "bond" or (not kind and (name.startswith("bond") or "mode" in values)):
        return change_interface(name, Interface(kind="bond", mode="active-backup"), values)
    return change_interface(name, Interface(kind=kind or "bridge"), values)


def change_interface(name: str, old: Interface, values: Mapping[str, Any]) -> Interface:
    """Set values, and remove the settings that they make void. Raises SlipwayError. Pure."""
    new = old.change(**values)
    void = {key for key, modes in BOND_OPTION_MODES.items() if new.mode not in modes}
    void |= set() if new.primary in new.lower else {"primary"}
    void |= set() if new.vlan_aware else {"vlans"}
    void |= {"addresses", "gateways"} if values.get("dhcp") and "addresses" not in values else set()
    void |= set() if new.addresses else {"gateways"}
    void |= set() if new.addresses or new.dhcp else {"routes", "dns", "search"}
    new = new.change(**dict.fromkeys(void - values.keys()))
    make_tables(name, new)
    return new
