"""The IP addresses that the site file mentions, which pools never allocate."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Address, ip_address, ip_interface
from typing import Any
from urllib.parse import urlsplit

from image.serve.site import Site


@dataclass(frozen=True)
class ReservedAddresses:
    """Reserved IP addresses: single ones, and the first and last of the DHCP range."""

    single: frozenset[str]
    leased: tuple[IPv4Address, IPv4Address] | None

    def __contains__(self, text: object) -> bool:
        if text in self.single:
            return True
        address = ip_address(str(text))
        if not self.leased or not isinstance(address, IPv4Address):
            return False
        return self.leased[0] <= address <= self.leased[1]


def collect_reserved_addresses(site: Site) -> ReservedAddresses:
    """Collect the addresses of servers, routers and machines from anywhere in the site file.

    The addresses of a cluster's nodes are not reserved, because they may come from a pool.
    """
    named = site.model_dump(mode="json", exclude={"groups": {"__all__": {"nodes"}}})
    leased = site.dhcp.range if site.dhcp else None
    return ReservedAddresses(frozenset(_addresses(named)), leased)


def _addresses(value: Any) -> Iterator[str]:
    if isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from _addresses(item)
    elif isinstance(value, str):
        for word in re.split(r"[\s,]+", value):
            try:
                yield str(ip_interface(urlsplit(word).hostname or word).ip)
            except ValueError:
                # It is a name, or a template whose result is unknown until its machine boots.
                continue
