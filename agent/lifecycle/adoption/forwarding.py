"""Find the host's firewall chains that would drop the packets of guests behind NAT.

A packet that one nftables table drops cannot be accepted by another, so only the host's own
firewall can let the guests through.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import run

LEGACY_TABLES = Path("/proc/thread-self/net/ip_tables_names")


@dataclass(frozen=True)
class Chain:
    """A base chain of nftables."""

    family: str
    table: str
    name: str


# The chain of iptables, through which Docker and ufw filter.
IPTABLES_CHAIN = Chain("ip", "filter", "FORWARD")


def read_dropping_chains() -> tuple[Chain, ...]:
    """Return the chains for forwarded IPv4 packets whose policy is to drop them."""
    listed = run(["nft", "--json", "list", "chains"], check=False).stdout
    chains = (
        each["chain"] for each in json.loads(listed or "{}").get("nftables", ()) if "chain" in each
    )
    found = [
        Chain(each["family"], each["table"], each["name"])
        for each in chains
        if (each.get("hook"), each.get("policy")) == ("forward", "drop")
        and each["family"] in ("ip", "inet")
    ]
    is_legacy = LEGACY_TABLES.exists() and "filter" in LEGACY_TABLES.read_text().split()
    if is_legacy and shutil.which("iptables-legacy"):
        rules = run(["iptables-legacy", "--list-rules", "FORWARD"], check=False).stdout
        found += [IPTABLES_CHAIN] if "-P FORWARD DROP" in rules else []
    return tuple(dict.fromkeys(found))


def format_accepting_rules(chain: Chain, bridge: str) -> str:
    """Return the commands that let the bridge's guests, and the replies to them, pass. Pure."""
    if chain == IPTABLES_CHAIN:
        replies = "-m conntrack --ctstate ESTABLISHED,RELATED"
        insert = "iptables -I FORWARD"
        return f"{insert} -i {bridge} -j ACCEPT; {insert} -o {bridge} {replies} -j ACCEPT"
    insert = f"nft insert rule {chain.family} {chain.table} {chain.name}"
    replies = "ct state established,related"
    return f"{insert} iifname {bridge} accept; {insert} oifname {bridge} {replies} accept"
