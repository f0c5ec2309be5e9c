"""The table `[firewall]` of the cluster's configuration."""

from __future__ import annotations

import re
import socket
import unicodedata
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_address, ip_network, summarize_address_range
from typing import Annotated, Any, Literal, Self

from pydantic import (
    AfterValidator,
    BeforeValidator,
    ConfigDict,
    Field,
    field_validator,
    model_validator,
)

from agent.access.model import PoolName
from agent.core.field_types import PLAIN_NAME, Name, NodeName
from agent.core.model import Model

MAX_RULES = 256
MAX_ADDRESSES = 1024
MAX_GUEST_SETS = 8
MAX_COMMENT_CHARACTERS = 200
NIC_NAME = "net(0|[1-9][0-9]{0,3})"
ANYWHERE = ("0.0.0.0/0", "::/0")

Action = Literal["accept", "drop", "reject"]
Policy = Literal["accept", "drop"]
Direction = Literal["in", "out"]
Protocol = Literal["tcp", "udp", "sctp", "icmp", "gre", "esp", "ah", "vrrp", "ospf"]


def _check_network(text: str) -> str:
    try:
        if re.fullmatch(r"[0-9A-Fa-f:.]+(/[0-9]{1,3})?", text):
            ip_network(text)
            return text
    except ValueError:
        pass
    raise ValueError(
        f"{text[:64]!r} is neither an IP address nor a network without host bits, such as "
        "192.0.2.7 or 192.0.2.0/24"
    )


def _check_address(text: str) -> str:
    return text if re.fullmatch(f"@{PLAIN_NAME}", text) else _check_network(text)


def expand_address_range(word: str) -> list[str]:
    """Return the networks of a range such as 192.0.2.10-192.0.2.20. Raises ValueError."""
    try:
        first, last = map(ip_address, word.split("-"))
        return list(map(str, summarize_address_range(first, last)))
    except (ValueError, TypeError):
        raise ValueError(f"{word[:64]!r} is not a range such as 192.0.2.10-192.0.2.20") from None


def _expand_ranges(words: object) -> object:
    def expand(word: object) -> list[Any]:
        if isinstance(word, str) and re.fullmatch(r"[0-9A-Fa-f:.]+-[0-9A-Fa-f:.]+", word):
            return expand_address_range(word)
        return [word]

    return [x for word in words for x in expand(word)] if isinstance(words, list | tuple) else words


def parse_port_range(value: object) -> str:
    """Return FIRST or FIRST-LAST, also for Proxmox VE's 80:90 and ssh. Raises ValueError."""
    text = "-".join(map(_look_up_service, str(value).split(":")))
    match = re.fullmatch(r"([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?", text)
    if not match or not int(match[1]) <= int(match[2] or match[1]) <= 65535:
        raise ValueError("use a port from 1 to 65535, a service name, or a range such as 8000-8080")
    return match[0]


def _look_up_service(word: str) -> str:
    with suppress(OSError, ValueError):
        return str(socket.getservbyname(word.lower())) if word[:1].isalpha() else word
    return word


def _lower(value: object) -> object:
    return value.lower() if isinstance(value, str) else value


def _check_comment(text: str) -> str:
    # Word processors and web pages substitute other spaces, such as the no-break space.
    text = "".join(" " if unicodedata.category(each) == "Zs" else each for each in text)
    if not text.isprintable():
        raise ValueError("a comment cannot contain line breaks or control characters")
    return text


def _check_nic_name(name: str) -> str:
    if not re.fullmatch(NIC_NAME, name):
        raise ValueError(f"{name[:64]!r} is not the name of a guest's NIC, such as net0")
    return name


def _check_guest_name(name: str) -> str:
    if not name.isprintable() or "/" in name or not 0 < len(name.encode()) <= 255:
        raise ValueError(f"invalid guest name: {name[:64]!r}")
    return name


Network = Annotated[str, AfterValidator(_check_network)]
Networks = Annotated[
    tuple[Network, ...], Field(max_length=MAX_ADDRESSES), BeforeValidator(_expand_ranges)
]
# IP addresses, networks, and the names of address sets in the form @NAME.
Addresses = Annotated[
    tuple[Annotated[str, AfterValidator(_check_address)], ...],
    Field(max_length=MAX_ADDRESSES),
    BeforeValidator(_expand_ranges),
]
Ports = Annotated[
    tuple[Annotated[str, BeforeValidator(parse_port_range)], ...], Field(max_length=64)
]
Comment = Annotated[str, Field(max_length=MAX_COMMENT_CHARACTERS), AfterValidator(_check_comment)]
GuestName = Annotated[str, AfterValidator(_check_guest_name)]
NicNames = Annotated[
    tuple[Annotated[str, AfterValidator(_check_nic_name)], ...], Field(max_length=64)
]
# How a client of the REST API has written settings, by its names for them. It has no effect.
Spellings = Annotated[dict[Name, Comment], Field(max_length=16)]


class Table(Model):
    """A TOML table, whose keys have hyphens."""

    model_config = ConfigDict(
        alias_generator=lambda name: name.replace("_", "-"), populate_by_name=True
    )


class Rule(Table):
    """An action for the packets that match all given conditions, or the use of a security group.

    Attributes:
        ports: The destination ports.
        interface: One of a node's interfaces, or one of a guest's NICs, such as net0.
    """

    action: Action | None = None
    group: Name | None = None
    direction: Direction = "in"
    protocol: Protocol | None = None
    ports: Ports = ()
    source_ports: Ports = ()
    source: Addresses = ()
    destination: Addresses = ()
    interface: Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")] | None = None
    log: bool = False
    enabled: bool = True
    comment: Comment = ""
    spellings: Spellings = {}

    _ignore_case = field_validator("action", "direction", "protocol", mode="before")(_lower)

    @model_validator(mode="after")
    def _check(self) -> Self:
        if (self.action is None) == (self.group is None):
            raise ValueError("a rule needs either an action or a group")
        given = self.model_dump(exclude_defaults=True).keys()
        if self.group and given - {"group", "interface", "enabled", "comment", "spellings"}:
            raise ValueError("a rule that uses a group can have no condition except the interface")
        if (self.ports or self.source_ports) and self.protocol not in ("tcp", "udp", "sctp"):
            raise ValueError("a rule with ports needs the protocol tcp, udp or sctp")
        return self


def _check_node_rule(rule: Rule) -> Rule:
    if rule.direction == "out":
        raise ValueError(
            "a node's outgoing connections cannot be filtered, because fencing and storage "
            "depend on them"
        )
    return rule


def _check_guest_rule(rule: Rule) -> Rule:
    if rule.interface and not re.fullmatch(NIC_NAME, rule.interface):
        raise ValueError("the interface of a guest's rule is one of its NICs, such as net0")
    return rule


def _check_group_rule(rule: Rule) -> Rule:
    if rule.group or rule.interface:
        raise ValueError("a group's rule can name neither another group nor an interface")
    return rule


_LIMIT = Field(max_length=MAX_RULES)
NodeRules = Annotated[tuple[Annotated[Rule, AfterValidator(_check_node_rule)], ...], _LIMIT]


class AddressSet(Table):
    """Addresses and networks with a name. `comments` describes single addresses."""

    addresses: Networks = ()
    comment: Comment = ""
    comments: Annotated[dict[Network, Comment], Field(max_length=MAX_ADDRESSES)] = {}


class SecurityGroup(Table):
    """Rules with a name, which nodes and guests can use."""

    rule: Annotated[tuple[Annotated[Rule, AfterValidator(_check_group_rule)], ...], _LIMIT] = ()
    comment: Comment = ""


class NodeFirewall(Table):
    """One node's rules, which precede the cluster's. Its policy replaces the cluster's."""

    policy: Policy | None = None
    rule: NodeRules = ()


class GuestFirewall(Table):
    """The firewall of a VM or container.

    Attributes:
        policy_in: Its default here is that of stored entries; see `incoming_policy` for new ones.
        mac_filter: Each NIC may send only from its own MAC address.
        addresses: The only IP addresses from which the guest may send; empty for all.
        router: The guest may send DHCP replies and router advertisements.
        dhcp: The guest's DHCP client needs no rules.
        unfiltered_nics: The NICs to which none of this applies.
        stateful: Connections are tracked, so replies need no rules.
        address_set: Sets that only its own rules can use. They hide the cluster's of that name.
    """

    enabled: bool = True
    policy_in: Policy = "drop"
    policy_out: Policy = "accept"
    mac_filter: bool = True
    addresses: Addresses = ()
    router: bool = False
    dhcp: bool = True
    unfiltered_nics: NicNames = ()
    stateful: bool = True
    rule: Annotated[tuple[Annotated[Rule, AfterValidator(_check_guest_rule)], ...], _LIMIT] = ()
    address_set: Annotated[dict[Name, AddressSet], Field(max_length=MAX_GUEST_SETS)] = {}
    spellings: Spellings = {}


class FirewallConfig(Table):
    """The firewall of the nodes and the guests.

    Attributes:
        policy: What happens to a connection to a node that no rule matches.
        management: The addresses that may use SSH, the web UI and the API.
        rule: The rules of all nodes.
        pool: The firewall of which a guest gets a copy when it is created in each pool.
    """

    enabled: bool = False
    policy: Policy = "drop"
    management: Addresses = ANYWHERE
    rule: NodeRules = ()
    node: dict[NodeName, NodeFirewall] = {}
    group: dict[Name, SecurityGroup] = {}
    address_set: dict[Name, AddressSet] = {}
    guest: dict[GuestName, GuestFirewall] = {}
    pool: dict[PoolName, GuestFirewall] = {}
    spellings: Spellings = {}

    @model_validator(mode="after")
    def _check_references(self) -> Self:
        addresses = [("management", self.management)]
        addresses += [(owner, x.addresses) for owner, x in self._list_guest_firewalls()]
        own_sets = {owner: x.address_set for owner, x in self._list_guest_firewalls()}
        for owner, rules in self.list_rule_lists():
            for number, rule in enumerate(rules, 1):
                where = f"rule {number} of {owner}"
                if rule.group and rule.group not in self.group:
                    raise ValueError(f"{where} needs the security group {rule.group}")
                own = {f"@{name}" for name in own_sets.get(owner, ())}
                words = (*rule.source, *rule.destination)
                addresses.append((where, tuple(word for word in words if word not in own)))
        for where, words in addresses:
            for word in words:
                if word.startswith("@") and word[1:] not in self.address_set:
                    raise ValueError(f"{where} needs the address set {word[1:]}")
        return self

    def list_rule_lists(self) -> Iterator[tuple[str, tuple[Rule, ...]]]:
        """Yield each list of rules, with its owner as messages name it."""
        yield "the cluster", self.rule
        yield from ((f"the node {name}", each.rule) for name, each in self.node.items())
        yield from ((f"the group {name}", each.rule) for name, each in self.group.items())
        yield from ((owner, each.rule) for owner, each in self._list_guest_firewalls())

    def _list_guest_firewalls(self) -> Iterator[tuple[str, GuestFirewall]]:
        yield from ((f"the guest {name}", each) for name, each in self.guest.items())
        yield from ((f"the pool {name}", each) for name, each in self.pool.items())

    def list_unfiltered_nics(self, guest: str) -> tuple[str, ...]:
        """Return the NICs that a guest's firewall leaves alone, also while it is disabled."""
        return self.guest[guest].unfiltered_nics if guest in self.guest else ()

    @property
    def has_exceptions(self) -> bool:
        """Whether a guest or a pool has a setting that the previous release lacks."""
        return any(x.unfiltered_nics or not x.dhcp for _, x in self._list_guest_firewalls())

    @property
    def filtered_guests(self) -> dict[str, GuestFirewall]:
        """The guests whose firewall is in force."""
        return {name: each for name, each in self.guest.items() if each.enabled and self.enabled}
