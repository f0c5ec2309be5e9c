"""Discover answer servers through DHCP options and DNS TXT records."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

import dns.exception
import dns.resolver
from dns.rdtypes.txtbase import TXTBase

# NetworkManager's names for options 250 and 251. It does not request them, so the DHCP server must
# always send them (dnsmasq: dhcp-option-force, Kea: always-send).
URL_DHCP_OPTION, FINGERPRINT_OPTION = "private_250", "private_251"
# NetworkManager shows private options as bytes: "68:74:74:70".
HEX_BYTES_PATTERN = re.compile(r"[0-9a-fA-F]{2}(?::[0-9a-fA-F]{2})*")
# The second name is that of the Proxmox installer, so that an existing record serves both.
DNS_RECORD_NAMES = ("slipway-answer", "proxmox-auto-installer")
FINGERPRINT_SUFFIX = "-cert-fingerprint"
DNS_TIMEOUT_SECONDS = 10.0


@dataclass(frozen=True)
class DiscoveredServer:
    """The URL of an answer server, and its certificate fingerprint if the source has one."""

    url: str
    fingerprint: str = ""


def parse_dhcp_options(nmcli: str) -> DiscoveredServer | None:
    """Return the first answer server in the output of `nmcli --terse --fields DHCP4 device
    show`.
    """
    for record in nmcli.strip().split("\n\n"):
        options: dict[str, str] = {}
        for line in record.splitlines():
            name, _, value = line.partition(":")[2].partition(" = ")
            options[name] = _decode(value)
        if options.get(URL_DHCP_OPTION):
            return DiscoveredServer(options[URL_DHCP_OPTION], options.get(FINGERPRINT_OPTION, ""))
    return None


def _decode(value: str) -> str:
    if not HEX_BYTES_PATTERN.fullmatch(value):
        return value
    text = bytes.fromhex(value.replace(":", "")).decode("ascii", errors="replace")
    return text.strip("\0 \n")


def discover_answer_server_by_dns(
    resolver: dns.resolver.Resolver | None = None,
) -> DiscoveredServer | None:
    """Query the TXT records in each search domain. A failed query counts as a missing record.

    Args:
        resolver: The default is configured by /etc/resolv.conf.
    """
    try:
        resolver = resolver or dns.resolver.Resolver()
    except dns.exception.DNSException:
        return None
    for name, domain in _record_names(resolver):
        if url := _query_txt(resolver, f"{name}.{domain}"):
            return DiscoveredServer(
                url, _query_txt(resolver, f"{name}{FINGERPRINT_SUFFIX}.{domain}")
            )
    return None


def _record_names(resolver: dns.resolver.Resolver) -> Iterator[tuple[str, str]]:
    for domain in resolver.search or [resolver.domain]:
        if domain.labels not in ((), (b"",)):
            yield from ((name, domain.to_text()) for name in DNS_RECORD_NAMES)


def _query_txt(resolver: dns.resolver.Resolver, name: str) -> str:
    try:
        records = resolver.resolve(name, "TXT", lifetime=DNS_TIMEOUT_SECONDS)
    except dns.exception.DNSException:
        return ""
    texts = sorted(
        b"".join(record.strings).decode("utf-8", errors="replace")
        for record in records
        if isinstance(record, TXTBase)
    )
    return texts[0].strip() if texts else ""
