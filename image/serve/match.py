"""Match a machine with the site file's tables. The most specific wins, and a tie is an error.

Each condition is true, false or still unknown, because boot loaders report less than installers.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import partial
from itertools import islice
from typing import Any, Generic, TypeVar

from agent.core.errors import SlipwayError
from agent.core.server_identity import list_uuid_byte_order_variants
from image.serve.facts import MachineFacts
from image.serve.index import MatchPatternIndex, merge_sorted_unique
from image.serve.site import Group, Machine, Match, Scope, Site

# The numbers of exact conditions, identity conditions, wildcard conditions, and their literals.
Specificity = tuple[int, int, int, int]
AnyScope = TypeVar("AnyScope", bound=Scope)
WILDCARD = re.compile(r"[*?\[]")
# The number of cached indexes. A server needs two.
MAXIMUM_CACHED_INDEXES = 8


class AmbiguousMatchError(SlipwayError):
    """Two tables of the site file are equally specific for one machine."""


@dataclass(frozen=True)
class MatchedSiteEntries:
    """The tables that match a machine. `open` is true if more facts could change the result."""

    group: Group | None
    machine: Machine | None
    open: bool


class SiteEntryIndex(Generic[AnyScope]):
    """The groups or the machine tables of a site, indexed and ranked by specificity."""

    def __init__(self, scopes: Sequence[AnyScope]) -> None:
        self.scopes = scopes
        self.positions = {scope.name: number for number, scope in enumerate(scopes)}
        self._ranked = sorted(scopes, key=lambda scope: specificity(scope.match), reverse=True)
        alike: dict[object, dict[int, dict[str, str]]] = {}
        for rank, scope in enumerate(self._ranked):
            patterns = _patterns(scope.match)
            policy = scope.approve if isinstance(scope, Group) else None
            alike.setdefault((policy, *sorted(patterns)), {})[rank] = patterns
        self._indexes = [MatchPatternIndex(tables) for tables in alike.values()]

    def find_best(self, facts: MachineFacts) -> AnyScope | None:
        """The most specific table that matches. Raises AmbiguousMatchError."""
        values = partial(_values, facts)
        decided = (x.find_candidates(values) for x in self._indexes if x.is_decided(values))
        candidates = (self._ranked[rank] for rank in merge_sorted_unique(decided))
        matching = (scope for scope in candidates if evaluate_match(scope.match, facts))
        first, second = next(matching, None), next(matching, None)
        if first and second and specificity(first.match) == specificity(second.match):
            raise AmbiguousMatchError(
                f"{first.name} and {second.name} match this machine equally well",
                where="site file",
                hint="Make the match of one of them more exact.",
            )
        return first

    def find_open(self, facts: MachineFacts) -> list[AnyScope]:
        """Tables that more facts may make match: at least one for each approval policy."""
        values = partial(_values, facts)
        found: list[AnyScope] = []
        for index in self._indexes:
            if not index.is_decided(values):
                candidates = (self._ranked[rank] for rank in index.find_candidates(values))
                found += islice(
                    (x for x in candidates if evaluate_match(x.match, facts) is None), 1
                )
        return found


_indexed: deque[SiteEntryIndex[Any]] = deque(maxlen=MAXIMUM_CACHED_INDEXES)


def build_site_entry_index(scopes: Sequence[AnyScope]) -> SiteEntryIndex[AnyScope]:
    """The index of a site's groups or machine tables. It is built once, as sites are immutable."""
    for tables in tuple(_indexed):
        if tables.scopes is scopes:
            return tables
    tables = SiteEntryIndex(scopes)
    _indexed.append(tables)
    return tables


def find_matching_site_entries(site: Site, facts: MachineFacts) -> MatchedSiteEntries:
    """The most specific group and the most specific machine table. Raises AmbiguousMatchError."""
    groups, machines = build_site_entry_index(site.groups), build_site_entry_index(site.machines)
    is_open = bool(groups.find_open(facts) or machines.find_open(facts))
    return MatchedSiteEntries(groups.find_best(facts), machines.find_best(facts), is_open)


def evaluate_match(match: Match, facts: MachineFacts) -> bool | None:
    """Whether all conditions hold; None if that is not known yet."""
    results = [_holds(kind, pattern, facts) for kind, pattern in _patterns(match).items()]
    if False in results:
        return False
    return None if None in results else True


def specificity(match: Match) -> Specificity:
    """Rank how precisely the conditions identify a machine. The larger value wins."""
    exact = pointers = wild = letters = 0
    for kind, pattern in _patterns(match).items():
        if WILDCARD.search(pattern):
            wild += 1
            letters += len(re.sub(r"[*?]", "", pattern))
        elif kind.startswith("/"):
            pointers += 1
        else:
            exact += 1
    return exact, pointers, wild, letters


def _patterns(match: Match) -> dict[str, str]:
    """The pattern of each condition by its kind: "mac", "serial", "uuid" or a JSON pointer."""
    given = {
        "mac": (match.mac or "").lower().replace("-", ":"),
        "serial": match.serial or "",
        "uuid": (match.uuid or "").lower(),
    }
    return {kind: pattern for kind, pattern in (given | match.identity).items() if pattern}


def _values(facts: MachineFacts, kind: str) -> tuple[str, ...] | None:
    """The machine's values for a kind of condition; None if they are not known yet."""
    known = facts.identity is not None
    if kind == "mac":
        return facts.macs
    if kind == "serial":
        return (facts.serial,) if facts.serial or known else None
    if kind == "uuid":
        return list_uuid_byte_order_variants(facts.uuid) if facts.uuid or known else None
    return _values_at(facts.identity, kind)


def _holds(kind: str, pattern: str, facts: MachineFacts) -> bool | None:
    values = _values(facts, kind)
    if values is None:
        return None
    if not WILDCARD.search(pattern):
        return pattern in values
    # A wildcard could match the UUID's other byte order by chance.
    return any(fnmatchcase(value, pattern) for value in (values[:1] if kind == "uuid" else values))


def _values_at(identity: Mapping[str, Any] | None, pointer: str) -> tuple[str, ...] | None:
    """Return the values at a JSON pointer (RFC 6901) as text. `*` matches every list item."""
    if identity is None:
        return None
    found: list[Any] = [identity]
    for step in pointer.split("/")[1:]:
        key = step.replace("~1", "/").replace("~0", "~")
        found = [child for value in found for child in _children(value, key)]
    return tuple(_text(value) for value in found if not isinstance(value, (dict, list)))


def _children(value: object, key: str) -> list[Any]:
    if isinstance(value, dict):
        return [value[key]] if key in value else []
    if isinstance(value, list):
        if key == "*":
            return value
        return [value[int(key)]] if key.isdecimal() and int(key) < len(value) else []
    return []


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
