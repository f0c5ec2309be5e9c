"""Translates a guest's firewall file of Proxmox VE. Pure.

What cannot be translated never opens a port: such a rule is left out if it accepts, and otherwise
loses its conditions.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any

from agent.importing.model import ForeignGuest, SourceError
from agent.importing.settings import Settings, decode_configuration, keep_one_line, split_lines
from agent.network.firewall.macros import MACROS
from agent.network.firewall.model import (
    MAX_COMMENT_CHARACTERS,
    MAX_GUEST_SETS,
    MAX_RULES,
    AddressSet,
    FirewallConfig,
    GuestFirewall,
    Rule,
)

RULE = re.compile(
    r"(?P<off>\|?)\s*(?P<type>\w+)\s+(?:(?P<macro>[^\s(]+)\()?(?P<action>[\w-]+)\)?(.*)"
)
FIELDS = {
    "i": "interface",
    "p": "protocol",
    "dport": "ports",
    "sport": "source_ports",
    "source": "source",
    "dest": "destination",
    "log": "log",
}
POLICIES = {"accept": "accept", "drop": "drop", "reject": "drop"}


def translate_firewall(
    data: bytes, guest: ForeignGuest, nics: Mapping[str, str], cluster: FirewallConfig
) -> GuestFirewall:
    """Return the firewall, and add to the guest what is left out. Raises SourceError.

    Args:
        nics: The name that each of the source's NICs gets.
        cluster: Has the security groups and address sets that the rules can use.
    """
    sections, title = defaultdict[str, list[str]](list), ""
    for line in split_lines(decode_configuration(data)):
        if header := re.match(r"\[(.*?)\]", line):
            title = " ".join(header[1].lower().split())
            sections[title] = []
        elif not line.startswith("#"):
            sections[title].append(line)
    pairs = (line.partition("#")[0].partition(":") for line in sections["options"])
    options = Settings({key.strip(): value.strip() for key, _, value in pairs}, "firewall.")
    names = _Names(sections, nics, cluster)
    if len(sections["rules"]) > MAX_RULES:
        raise SourceError(f"the firewall has more than {MAX_RULES} rules")
    rules = (_read_rule(n, line, names, guest) for n, line in enumerate(sections["rules"], 1))
    values = {
        "enabled": options.take_flag("enable") and any(nic.is_filtered for nic in guest.nics),
        "policy_in": options.take_choice("policy_in", POLICIES, "drop"),
        "policy_out": options.take_choice("policy_out", POLICIES, "accept"),
        "mac_filter": options.take_flag("macfilter", True),
        "router": options.take_flag("radv"),
        "rule": tuple(filter(None, rules)),
        "address_set": names.sets,
    }
    for key, harmless in {"dhcp": "1", "ndp": "1", "ipfilter": "0"}.items():
        options.take_match(key, harmless)
    for key in ("log_level_in", "log_level_out"):
        options.take_match(key, "nolog")
    guest.left_out += (*options.list_left_out(), *names.left_out)
    return GuestFirewall.model_validate(values)


class _Names:
    """What the names in rules stand for. Methods raise ValueError or KeyError for unknown ones."""

    def __init__(
        self, sections: Mapping[str, list[str]], nics: Mapping[str, str], cluster: FirewallConfig
    ) -> None:
        self.nics, self.groups = nics, {name.lower(): name for name in cluster.group}
        self._shared = {name.lower(): name for name in cluster.address_set}
        aliases = (line.lower().split() for line in sections["aliases"])
        self._aliases = {words[0]: words[1] for words in aliases if words[1:]}
        own = {x.removeprefix("ipset "): y for x, y in sections.items() if x.startswith("ipset ")}
        self._own, self.sets = set(own), dict[str, AddressSet]()
        for name, lines in own.items():
            # The sets ipfilter-netN limit the guest's own addresses.
            if len(self.sets) < MAX_GUEST_SETS and not name.startswith("ipfilter-"):
                with suppress(ValueError):
                    addresses = [self._find_network(re.split(r"[\s#]", x)[0]) for x in lines]
                    found = GuestFirewall.model_validate(
                        {"address_set": {name: {"addresses": addresses}}}
                    )
                    self.sets |= found.address_set
        lost = (keep_one_line(name)[:100] for name in own if name not in self.sets)
        self.left_out = [f"the firewall's IP set {name}" for name in lost]

    def list_addresses(self, text: str) -> Iterator[str]:
        for word in text.lower().split(","):
            if not (match := re.fullmatch(r"\+(dc/|guest/)?(.+)", word)):
                yield self._find_network(word)
            elif match[1] != "dc/" and match[2] in self.sets:
                yield f"@{match[2]}"
            elif match[1] == "guest/" or match[2] in self._own:
                raise KeyError(word)
            else:
                yield f"@{self._shared[match[2]]}"

    def _find_network(self, word: str) -> str:
        word = self._aliases.get(word.lower().removeprefix("guest/"), word)
        if "-" in word:
            return "-".join(str(ip_address(each)) for each in word.split("-"))
        return str(ip_network(word, strict=False) if "/" in word else ip_address(word))


def _read_rule(number: int, line: str, names: _Names, guest: ForeignGuest) -> Rule | None:
    text, _, comment = line.partition("#")
    match = RULE.fullmatch(text.strip())
    with suppress(ValueError, KeyError):
        if match:
            comment = keep_one_line(comment.strip())[:MAX_COMMENT_CHARACTERS]
            values = {"enabled": not match["off"], "comment": comment, **_translate(match, names)}
            return Rule.model_validate(values)
    direction = match["type"].lower() if match else ""
    if match and not match["off"] and direction in ("in", "out"):
        if match["action"].lower() in ("drop", "reject"):
            guest.warnings.append(
                f"The conditions of firewall rule {number} cannot be translated, so it drops all "
                f"{direction}bound traffic that earlier rules do not accept."
            )
            comment = f"Replaces rule {number} of Proxmox VE, which cannot be translated"
            return Rule.model_validate(
                {"action": "drop", "direction": direction, "comment": comment}
            )
    guest.left_out.append(f"firewall rule {number}")
    return None


def _translate(match: re.Match[str], names: _Names) -> dict[str, Any]:
    words = match[5].split()
    given = {FIELDS[x.removeprefix("-")]: y for x, y in zip(words[::2], words[1::2], strict=True)}
    if match["macro"]:
        protocol, ports = {x.lower(): y for x, y in MACROS.items()}[match["macro"].lower()]
        given = {"protocol": protocol, **({"ports": ports} if ports else {}), **given}
    values: dict[str, Any] = dict(given, log=given.get("log", "nolog") != "nolog")
    values |= {x: given[x].split(",") for x in given.keys() & {"ports", "source_ports"}}
    for field in given.keys() & {"source", "destination"}:
        values[field] = list(names.list_addresses(given[field]))
    if "interface" in given:
        values["interface"] = names.nics[given["interface"]]
    if match["type"].lower() == "group":
        return values | {"group": names.groups[match["action"].lower()]}
    return values | {"action": match["action"], "direction": match["type"]}
