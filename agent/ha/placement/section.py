"""The section [placement], and a guest's rules in its life cycle."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from agent.access.references import list_existing_keys, list_possible_keys
from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import Section, change_section, read_section
from agent.core.files import write_if_changed
from agent.core.hints import request_run
from agent.ha.placement.rules import PlacementConfig, Rule, find_contradictions
from agent.ha.placement.state import read_state
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId

# It exists while the automatic mode is on.
BALANCING = Path("/run/slipway/balancing")


def _check(old: PlacementConfig, new: PlacementConfig) -> Iterator[str]:
    """A change that only loosens rules is always possible, also after nodes were removed."""
    before, rules = old.active, new.active
    bound = {x for name, rule in rules.items() for x in _list_newly_bound(before.get(name), rule)}
    allowed = (
        read_state({}, ClusterSnapshot()).allowed
        if bound and local_daemons.is_cluster_configured()
        else {}
    )
    yield from (text for guests, text in find_contradictions(rules, allowed) if guests & bound)


def _list_newly_bound(old: Rule | None, new: Rule) -> set[str]:
    if old and old.keep == new.keep and old.strict >= new.strict:
        return set(new.guests).difference(old.guests)
    return set(new.guests)


def _apply(config: PlacementConfig, _node: str) -> None:
    if config.balance:
        write_if_changed(BALANCING, "")
    else:
        BALANCING.unlink(missing_ok=True)
    request_run("guests")


SECTION = Section(
    name="placement", type=PlacementConfig, default=PlacementConfig(), apply=_apply, check=_check
)


def read_rules(cluster: ClusterSnapshot) -> dict[str, Rule]:
    """Return the enabled rules. A standalone node has none. Raises SlipwayError."""
    return read_section(SECTION, cluster).active if local_daemons.is_cluster_configured() else {}


def _read(guest: GuestId, cluster: ClusterSnapshot) -> dict[str, Any] | None:
    rules = read_section(SECTION, cluster).rules
    names = [name for name, x in rules.items() if guest.name in x.guests]
    return {"guest": guest.name, "rules": names} if names else None


def _attach(guest: GuestId, value: dict[str, Any]) -> None:
    """The new name replaces the former one, because both together could exceed a limit."""
    existing = list_existing_keys()
    former = "" if existing.intersection(list_possible_keys(value["guest"])) else value["guest"]

    def edit(name: str, guests: tuple[str, ...]) -> list[str]:
        is_missing = name in value["rules"] and guest.name not in guests
        return [*(x for x in guests if x != former), guest.name] if is_missing else list(guests)

    if guest.key in existing:
        _change_guests(edit, f"give {guest.name} its placement rules")


def _detach(guest: GuestId) -> None:
    summary = f"remove the former guest {guest.name} from the placement rules"
    _change_guests(lambda _name, guests: [x for x in guests if x != guest.name], summary)


def _change_guests(edit: Callable[[str, tuple[str, ...]], list[str]], summary: str) -> None:
    def change(config: PlacementConfig) -> PlacementConfig:
        rules = {
            name: rule.model_copy(update={"guests": tuple(edit(name, rule.guests))})
            for name, rule in config.rules.items()
        }
        return config.model_copy(update={"rules": rules})

    change_section(SECTION, change, summary=summary)


HANDLERS = (
    Handler(
        "placement", "placement rules", (SECTION.name,), _read, _attach, _detach, protects=True
    ),
)
