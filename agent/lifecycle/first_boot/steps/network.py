"""The network step: verifies the management interface, which NetworkManager configures."""

from __future__ import annotations

import logging

from agent.core.command_plan import run_plan
from agent.core.errors import TransientError
from agent.core.wait import poll_until
from agent.lifecycle.first_boot.step import Step
from agent.node import nics
from agent.node.address import read_interface_address

WAIT_SECONDS = 60.0
log = logging.getLogger(__name__)


class HostNetworkStep(Step):
    """Waits for an address. On an adopted node, the host's own tools configure the interface."""

    name = "network"

    def __init__(self, interface: str) -> None:
        self.interface = interface

    def desired(self) -> object:
        return {"interface": self.interface}

    def observe(self) -> tuple[str, ...]:
        return ()

    def act(self) -> None:
        """Change nothing."""

    def prove(self) -> str:
        if not poll_until(bool, lambda: read_interface_address(self.interface), WAIT_SECONDS):
            raise TransientError(
                f"{self.interface} has no IP address",
                hint="check the cable and the settings in Cockpit, nmtui or nmcli",
            )
        return ""


class NetworkStep(HostNetworkStep):
    """Waits for an address and a link, and assigns a replaced NIC's profile to its successor."""

    def observe(self) -> tuple[str, ...]:
        return tuple(map(str, nics.read_pending_reassignments()))

    def act(self) -> None:
        """Update the installer's NetworkManager profiles for replaced NICs."""
        for each in nics.read_pending_reassignments():
            log.info("network: %s", each)
            run_plan(each.commands, undo=False)

    def prove(self) -> str:
        super().prove()
        if not poll_until(bool, lambda: nics.has_connected_nic(self.interface), WAIT_SECONDS):
            raise TransientError(_format_no_link(self.interface), hint=_format_hint(self.interface))
        nics.record_slots()
        return ""


def _format_no_link(interface: str) -> str:
    names = ", ".join(sorted(nics.list_lower_nics(interface)))
    return f"{names} has no link" if names else f"no NIC is a port of {interface}"


def _format_hint(interface: str) -> str:
    free = [card.name for card in nics.list_nics() if not card.profile]
    if nics.list_lower_nics(interface) or not free:
        return "check the cable and the switch"
    join = f"nmcli connection add type bridge-slave ifname {free[0]} master {interface}"
    return f"on the node's console: {join}; NICs without a profile: {', '.join(free)}"
