"""The keys for cloud-init's settings, except for the password, which is never read back."""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_interface
from urllib.parse import quote, unquote

from agent.api.parameters import split_words
from agent.api.properties import format_properties, parse_properties
from agent.api.qemu.keys import Facts, Fields, Key, make_flag, make_neutral
from agent.api.qemu.options import MAX_NICS
from agent.api.volume_ids import to_image_reference
from agent.guest_model.cloud_init import OWN_FILES
from agent.guests.vm.cloud_init import PASSWORD_HASH

MASKED_PASSWORD = "**********"
# For each version of IP: the keys of the address and the gateway, and the automatic methods.
FAMILIES = {
    4: ("ip", "gw", {"dhcp": "dhcp"}),
    6: ("ip6", "gw6", {"dhcp": "dhcp6", "auto": "slaac"}),
}


def parse_password(text: str) -> Fields:
    """Return the values for `cipassword`. Clients send back the mask that they have read."""
    if text == MASKED_PASSWORD:
        return {}
    return {f"cloud_init.password{'_hash' if re.fullmatch(PASSWORD_HASH, text) else ''}": text}


def _parse_ssh_keys(text: str) -> Fields:
    lines = (" ".join(line.split()) for line in unquote(text).splitlines())
    return {"cloud_init.ssh_keys": tuple(x for x in lines if x and not x.startswith("#"))}


def _show_ssh_keys(facts: Facts) -> str:
    return quote("".join(f"{key}\n" for key in facts["cloud_init.ssh_keys"]), safe="")


def _make_ip_config(number: int) -> Key:
    field = f"networks.net{number}"

    def parse(text: str) -> Fields:
        values = parse_properties(f"ipconfig{number}", text, allowed=("ip", "gw", "ip6", "gw6"))
        addresses, gateways = set(), set()
        for version, (key, gateway_key, methods) in FAMILIES.items():
            address, gateway = values.get(key) or "manual", values.get(gateway_key)
            if address in methods:
                addresses.add(methods[address])
            elif address != "manual":
                if "/" not in address or ip_interface(address).version != version:
                    raise ValueError(f"{key} must be an IPv{version} address with a prefix length")
                addresses.add(str(ip_interface(address)))
            if gateway:
                gateways.add(str(ip_address(gateway)))
        return {field: (frozenset(addresses), frozenset(gateways))}

    def show(facts: Facts) -> str:
        addresses, gateways = map(sorted, facts[field])
        values = {}
        for version, (key, gateway_key, methods) in FAMILIES.items():
            static = (x for x in addresses if "/" in x and ip_interface(x).version == version)
            automatic = (word for word, method in methods.items() if method in addresses)
            values[key] = next(static, None) or next(automatic, None)
            values[gateway_key] = next((x for x in gateways if (":" in x) == (version == 6)), None)
        return format_properties(values)

    return Key(parse, show)


def _parse_snippets(text: str) -> Fields:
    values = parse_properties("cicustom", text, allowed=OWN_FILES)
    return {
        "cloud_init.snippets": {x: to_image_reference(y, "snippets") for x, y in values.items()}
    }


def _show_snippets(facts: Facts) -> str:
    snippets = facts["cloud_init.snippets"].items()
    return format_properties({part: name.replace(":", ":snippets/") for part, name in snippets})


KEYS = {
    "cicustom": Key(_parse_snippets, _show_snippets),
    "ciuser": Key(lambda text: {"cloud_init.user": text}, lambda facts: facts["cloud_init.user"]),
    "sshkeys": Key(_parse_ssh_keys, _show_ssh_keys),
    "nameserver": Key(
        lambda text: {
            "cloud_init.nameservers": tuple(str(ip_address(x)) for x in split_words(text))
        },
        lambda facts: " ".join(facts["cloud_init.nameservers"]),
    ),
    "searchdomain": Key(
        lambda text: {"cloud_init.search_domains": split_words(text.lower())},
        lambda facts: " ".join(facts["cloud_init.search_domains"]),
    ),
    "ciupgrade": make_flag("cloud_init.upgrade"),
    "citype": make_neutral("nocloud"),
    **{f"ipconfig{number}": _make_ip_config(number) for number in range(MAX_NICS)},
}
