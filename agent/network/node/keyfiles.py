"""NetworkManager's keyfiles, as Slipway, Cockpit and nmcli write them. Pure."""

from __future__ import annotations

import re
from itertools import groupby

# The values by section and key.
Keyfile = dict[tuple[str, str], str]
UUID, TYPE = ("connection", "uuid"), ("connection", "type")
NAME, CONTROLLER = ("connection", "interface-name"), ("connection", "controller")
MTU, CLONED_MAC = ("ethernet", "mtu"), ("ethernet", "cloned-mac-address")
PARENT = ("vlan", "parent")
FAMILIES = ("ipv4", "ipv6")
_SYNONYMS = {"802-3-ethernet": "ethernet", "master": "controller", "slave-type": "port-type"}


def parse_keyfile(text: str) -> Keyfile:
    """Return the values under the names that the planner uses."""
    values: Keyfile = {}
    section = ""
    for line in map(str.strip, text.splitlines()):
        key, equals, value = map(str.strip, line.partition("="))
        if line.startswith("["):
            section = _SYNONYMS.get(line[1:-1], line[1:-1])
        elif equals and not line.startswith("#"):
            if section in FAMILIES and re.fullmatch(r"address(es)?[0-9]*", key) and "," in value:
                value, _, values[section, "gateway"] = value.partition(",")
            values[section, _SYNONYMS.get(key, key)] = value
    return values | ({TYPE: "ethernet"} if values.get(TYPE) == "802-3-ethernet" else {})


def format_keyfile(values: Keyfile) -> str:
    """Return the text of a keyfile."""
    keys = sorted(values, key=lambda key: (key[0] != "connection", key[0]))
    return "\n".join(
        f"[{section}]\n" + "".join(f"{key[1]}={values[key]}\n" for key in own)
        for section, own in groupby(keys, lambda key: key[0])
    )


def select_list(values: Keyfile, family: str, name: str) -> Keyfile:
    """Return the numbered keys of a list: "address" or "route"."""
    pattern = re.compile(f"{name}(e?s)?[0-9]*")
    return {key: x for key, x in values.items() if key[0] == family and pattern.fullmatch(key[1])}


def merge_keyfile(stored: Keyfile, before: Keyfile, after: Keyfile) -> Keyfile:
    """Apply the difference between two planned profiles to a stored one, and keep the rest."""
    changed = {key for key in (*before, *after) if before.get(key) != after.get(key)}
    sections = set()
    options: Keyfile = {}
    for family in FAMILIES:
        method = (family, "method")
        if method in changed and after.get(method) not in ("auto", "manual"):
            sections.add(family)
        for name in ("address", "route"):
            old, new = select_list(stored, family, name), select_list(after, family, name)
            if select_list(before, family, name) != new:
                # A route's options follow it to its new number.
                known = {x: (family, f"{key[1]}_options") for key, x in old.items()}
                changed |= {*old, *new, *known.values()}
                kept = ((key[1], known[x]) for key, x in new.items() if known.get(x) in stored)
                options |= {(family, f"{key}_options"): stored[x] for key, x in kept}
    # NetworkManager refuses the options of another kind of port, and those of another mode.
    sections |= {"bridge-port", "bond-port"} if CONTROLLER in changed else set()
    sections |= {"bond"} if ("bond", "mode") in changed else set()
    changed |= {key for key in (*stored, *after) if key[0] in sections}
    for key in changed & after.keys() & {("bridge", "vlans"), ("bridge-port", "vlans")}:
        # The planner knows only tagged VLANs, and no entry such as "5 pvid untagged".
        flagged = [x for x in stored.get(key, "").split(",") if " " in x.strip()]
        options[key] = ",".join([*(() if key[0] in sections else flagged), after[key]])
    merged = stored | {key: value for key, value in after.items() if key in changed}
    return {key: x for key, x in merged.items() if key in after or key not in changed} | options
