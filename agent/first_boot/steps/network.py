"""The network step: verifies the management interface, which NetworkManager configures."""

from __future__ import annotations

import logging

from agent.core.commands import perform
from agent.core.errors import Retry
from agent.core.wait import look_until
from agent.first_boot.step import Step
from agent.node import cards
from agent.node.address import address_of

WAIT_SECONDS = 60.0
log = logging.getLogger(__name__)


class Network(Step):
    """Waits for an address and a link, and assigns a replaced NIC's profile to its successor."""

    name = "network"

    def __init__(self, interface: str) -> None:
        self.interface = interface

    def desired(self) -> object:
        return {"interface": self.interface}

    def observe(self) -> tuple[str, ...]:
        return tuple(map(str, cards.due()))

    def act(self) -> None:
        """Update the installer's NetworkManager profiles for replaced NICs."""
        for each in cards.due():
            log.info("network: %s", each)
            perform(each.commands, undo=False)

    def prove(self) -> str:
        if not look_until(bool, lambda: address_of(self.interface), WAIT_SECONDS):
            raise Retry(
                f"{self.interface} has no IP address",
                hint="check the cable and the settings in Cockpit, nmtui or nmcli",
            )
        if not look_until(bool, lambda: cards.connected(self.interface), WAIT_SECONDS):
            raise Retry(_format_no_link(self.interface), hint=_format_hint(self.interface))
        cards.remember()
        return ""


def _format_no_link(interface: str) -> str:
    names = ", ".join(sorted(cards.below(interface)))
    return f"{names} has no link" if names else f"no NIC is a port of {interface}"


def _format_hint(interface: str) -> str:
    free = [card.name for card in cards.read() if not card.profile]
    if cards.below(interface) or not free:
        return "check the cable and the switch"
    join = f"nmcli connection add type bridge-slave ifname {free[0]} master {interface}"
    return f"on the node's console: {join}; NICs without a profile: {', '.join(free)}"
