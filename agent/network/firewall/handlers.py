"""A guest's firewall in its life cycle."""

from __future__ import annotations

from typing import Any

from agent.configuration import change_section, read_section
from agent.network.firewall import plan
from agent.network.firewall.model import FirewallConfig, GuestFirewall
from agent.network.firewall.section import SECTION
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId


def _dump(entry: GuestFirewall | None) -> dict[str, Any] | None:
    return entry.model_dump(mode="json", by_alias=True, exclude_defaults=True) if entry else None


def _attach(guest: GuestId, value: dict[str, Any]) -> None:
    def edit(config: FirewallConfig) -> FirewallConfig:
        entry = config.guest.get(guest.name) or GuestFirewall.model_validate(value)
        return plan.update(config, "guest", guest.name, dict(entry))

    if guest.name not in read_section(SECTION).guest:
        change_section(SECTION, edit, summary=f"give the guest {guest.name} its firewall")


def _detach(guest: GuestId) -> None:
    summary = f"remove the firewall of the former guest {guest.name}"
    change_section(SECTION, lambda x: plan.remove(x, "guest", guest.name), summary=summary)


HANDLERS = (
    Handler(
        "firewall",
        "firewall rules",
        (SECTION.name,),
        lambda guest, cluster: _dump(read_section(SECTION, cluster).guest.get(guest.name)),
        _attach,
        _detach,
        protects=True,
        is_exclusive=True,
        for_pool=lambda pool, cluster: _dump(read_section(SECTION, cluster).pool.get(pool)),
    ),
)
