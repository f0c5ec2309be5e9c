"""Converts between a rule's options and Slipway's rules. An empty option counts as missing."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network

from agent.api.errors import ApiError, invalid
from agent.api.firewall.places import naming_parameter
from agent.network.firewall.macros import MACROS
from agent.network.firewall.model import (
    MAX_COMMENT_CHARACTERS,
    Rule,
    expand_address_range,
    parse_port_range,
)

# The option for each field of a rule.
OPTIONS = {
    "action": "action",
    "group": "action",
    "direction": "type",
    "protocol": "proto",
    "ports": "dport",
    "source_ports": "sport",
    "source": "source",
    "destination": "dest",
    "interface": "iface",
    "comment": "comment",
}


def parse_rule(options: Mapping[str, str]) -> Rule:
    """Return the rule, which remembers how the options were written. Raises ApiError."""
    rule = _translate(options)
    plain = _format_plainly(rule)
    spellings = {
        key: options.get(key, "")
        for key in sorted({*options, *plain})
        if options.get(key, "") != plain.get(key, "")
        if len(options.get(key, "")) <= MAX_COMMENT_CHARACTERS
    }
    return rule.model_copy(update={"spellings": spellings})


def format_rule(rule: Rule) -> dict[str, str]:
    """Return a rule's options, as they were written unless the rule has been edited since."""
    plain = _format_plainly(rule)
    written = {key: text for key, text in (plain | rule.spellings).items() if text}
    with suppress(ApiError):
        if _translate(written) == rule.model_copy(update={"spellings": {}}):
            return written
    return plain


def _translate(options: Mapping[str, str]) -> Rule:
    protocol, ports = options.get("proto", ""), options.get("dport", "")
    if macro := options.get("macro"):
        if macro not in MACROS:
            raise invalid("macro", f"use proto and dport, or one of {', '.join(MACROS)}")
        if protocol or ports:
            raise invalid("macro", "it cannot be combined with proto or dport")
        protocol, ports = MACROS[macro]
    action, kind = options.get("action", ""), options.get("type", "")
    if not action or not kind:
        raise invalid("type" if action else "action", "it is required")
    values = {"group": action} if kind == "group" else {"action": action.lower(), "direction": kind}
    with naming_parameter(OPTIONS, "action" if kind == "group" else "proto"):
        return Rule.model_validate(
            {
                **values,
                "protocol": protocol.lower() or None,
                "ports": _parse_ports("dport", ports),
                "source_ports": _parse_ports("sport", options.get("sport", "")),
                "source": tuple(_parse_addresses("source", options.get("source", ""))),
                "destination": tuple(_parse_addresses("dest", options.get("dest", ""))),
                "interface": options.get("iface") or None,
                "log": options.get("log", "") not in ("", "nolog"),
                "enabled": options.get("enable") == "1",
                "comment": options.get("comment", ""),
            }
        )


def _parse_ports(option: str, text: str) -> tuple[str, ...]:
    try:
        return tuple(map(parse_port_range, _split(text)))
    except ValueError:
        raise invalid(option, "use ports, service names, or ranges such as 80:85") from None


def _parse_addresses(option: str, text: str) -> Iterator[str]:
    for word in _split(text):
        try:
            if name := re.fullmatch(r"\+(?:dc/|guest/)?(.+)", word):
                yield f"@{name[1]}"
            elif "-" in word:
                yield from expand_address_range(word)
            else:
                yield str(ip_network(word, strict=False) if "/" in word else ip_address(word))
        except ValueError:
            reason = "use addresses, networks, ranges or +IPSET; aliases are not supported"
            raise invalid(option, reason) from None


def _split(text: str) -> list[str]:
    return re.findall("[^, ]+", text)


def _format_plainly(rule: Rule) -> dict[str, str]:
    options = {
        "type": "group" if rule.group else rule.direction,
        "action": rule.group or str(rule.action).upper(),
        "enable": str(int(rule.enabled)),
        "proto": rule.protocol or "",
        "dport": ",".join(rule.ports).replace("-", ":"),
        "sport": ",".join(rule.source_ports).replace("-", ":"),
        "source": ",".join(rule.source).replace("@", "+"),
        "dest": ",".join(rule.destination).replace("@", "+"),
        "iface": rule.interface or "",
        "log": "info" if rule.log else "",
        "comment": rule.comment,
    }
    return {key: text for key, text in options.items() if text}
