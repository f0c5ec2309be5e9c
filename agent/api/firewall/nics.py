"""The property `firewall` of a guest's NICs.

The guest's firewall has the exceptions, so only the cluster's administrators can make one. A NIC
without the property is filtered. A guest without a firewall only records it, until it gets one.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from contextlib import suppress

from agent.api.errors import ApiError
from agent.api.inventory import call_as_reader
from agent.api.notices import notify, report_no_effect
from agent.api.properties import OptionTexts, parse_flag_property, parse_properties
from agent.api.steps import Step
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.operations import SetGuestRequest, change_guest_firewall, read_firewall
from agent.network.firewall.section import can_have_exceptions

NIC_KEY = "net[0-9]+"
NOT_UPGRADED = "all members must be online and upgraded, and their week for a rollback over"


def read_flags(texts: OptionTexts) -> dict[str, bool]:
    """Return the property of the NICs that have it. Raises ApiError."""
    nics = {key: text for key, text in texts.items() if re.fullmatch(NIC_KEY, key)}
    values = {key: parse_properties(key, text, implied="model") for key, text in nics.items()}
    return {
        key: parse_flag_property(key, each, "firewall", False)
        for key, each in values.items()
        if each.get("firewall")
    }


def plan_filtering(name: str, texts: OptionTexts, pool: str | None = None) -> list[Step]:
    """Return the step that makes a guest's firewall agree with its changed NICs.

    `pool` is that of a new guest, which gets the pool's firewall. Raises ApiError.
    """
    flags = read_flags(texts)
    deleted = {key for key, text in texts.items() if re.fullmatch(NIC_KEY, key) and not text}
    if not flags and not deleted:
        return []
    config = call_as_reader(read_firewall, Request()).settings
    own = config.guest.get(name) or config.pool.get(pool or "")
    for key in () if own and own.enabled and config.enabled else filter(flags.get, flags):
        notify(f"{key} is filtered only once the cluster's and the guest's firewall are enabled")
    if own is None:
        return []
    kept = [key for key in own.unfiltered_nics if key not in deleted]
    nics = choose_unfiltered(config, kept, flags)
    if set(nics) == set(own.unfiltered_nics) or current_caller().role < Role.ADMINISTRATOR:
        return []
    return [(change_guest_firewall, SetGuestRequest(name=name, unfiltered_nics=nics))]


def choose_unfiltered(
    config: FirewallConfig, before: Collection[str], flags: Mapping[str, bool]
) -> tuple[str, ...]:
    """Return the NICs that are not filtered after a change, and report what it does."""
    nics = set(before)
    for key in (key for key, is_filtered in flags.items() if is_filtered == (key in before)):
        option = f"firewall={flags[key]:d} of {key}"
        if current_caller().role < Role.ADMINISTRATOR:
            report_no_effect(option, "only the cluster's administrators can change a firewall")
        elif flags[key]:
            nics.remove(key)
        elif can_have_exceptions(config):
            nics.add(key)
            notify(f"{key} has firewall=0, so the guest's firewall does not filter it")
        else:
            report_no_effect(option, NOT_UPGRADED)
    return tuple(sorted(nics))


def correct_flag(key: str, text: str, *, is_filtered: bool, unfiltered: Collection[str]) -> str:
    """Return a NIC's text with the property's real value. `is_filtered` concerns the guest."""
    with suppress(ApiError):
        written, real = read_flags({key: text}).get(key), key not in unfiltered
        if written not in (None, real) and (is_filtered or not real):
            return re.sub(r"(^|,)firewall=[^,]*", rf"\1firewall={real:d}", text)
    return text
